/** Reads the estimates that the console shows beside a sketch's properties. */
import type { Connection } from '../../client/connection.js';
import { pairsOf } from '../replies.js';
import type { Bytes, SketchEstimates, ValuePage } from './contract.js';
import { excerpt } from './keys.js';

const MAX_ITEMS = 100;
/** TOPK.LIST has no pages, so a larger key could exceed the limit of a reply. */
const MAX_LISTED_MB = 16;
const QUANTILES = {
  Minimum: 0,
  p25: 0.25,
  p50: 0.5,
  p75: 0.75,
  p90: 0.9,
  p95: 0.95,
  p99: 0.99,
  'p99.9': 0.999,
  Maximum: 1,
};

async function readTopItems(node: Connection, key: Bytes, memory: number | null): Promise<SketchEstimates> {
  if (memory !== null && memory > MAX_LISTED_MB * 2 ** 20) return { kind: 'too-large', command: 'TOPK.LIST' };
  const reply = await node.request(['TOPK.LIST', key, 'WITHCOUNT']);
  if (!Array.isArray(reply)) return { kind: 'refused', command: 'TOPK.LIST' };
  const items = pairsOf(reply);
  const shown = items
    .slice(0, MAX_ITEMS)
    .map(([item, count]) => ({ item: excerpt(item), count: Number(count) }));
  return { kind: 'items', shown, total: items.length };
}

async function readQuantiles(node: Connection, key: Bytes): Promise<SketchEstimates> {
  const reply = await node.request(['TDIGEST.QUANTILE', key, ...Object.values(QUANTILES)]);
  if (!Array.isArray(reply)) return { kind: 'refused', command: 'TDIGEST.QUANTILE' };
  const quantiles = Object.keys(QUANTILES).map((name, i) => ({ name, value: String(reply[i]) }));
  // An empty digest answers with nan.
  return { kind: 'quantiles', shown: quantiles.filter(({ value }) => value !== 'nan') };
}

export async function readEstimates(
  node: Connection,
  key: Bytes,
  { type, memory }: Pick<ValuePage, 'type' | 'memory'>,
): Promise<Pick<ValuePage, 'estimates'>> {
  if (type === 'TopK-TYPE') return { estimates: await readTopItems(node, key, memory) };
  if (type === 'TDIS-TYPE') return { estimates: await readQuantiles(node, key) };
  return {};
}
