/** Collects a sample of one database's keys from all primaries, a few at a time. */
import type { Bytes, Excerpt, SampledKey, SamplePage, SampleSource } from '../../http/api/contract.js';
import { call } from '../api.js';

export const MAX_WHOLE_KEYS = 100_000;
const AUTO_SAMPLE_KEYS = 10_000;

/** The keys measured so far on one primary. */
export interface NodeSample extends SampleSource {
  readonly found: Map<string, SampledKey>;
  /** Whether a scan has reached its end. */
  complete: boolean;
}

export interface Sample {
  readonly nodes: readonly NodeSample[];
  readonly running: boolean;
}

interface SampleOptions {
  readonly db: number;
  /** With 'auto', a database of up to MAX_WHOLE_KEYS is measured whole. */
  readonly size: number | 'auto';
  readonly clustered: boolean;
}

/** By database and node, where the last partial scan has ended. The next one goes on there, so it finds other keys. */
const lastCursors = new Map<string, string>();

const idOf = ({ length, bytes }: Excerpt): string => `${length}:${bytes}`;

/** Measures one page for each call of next(). */
async function* sampleNode(
  sample: NodeSample,
  quota: number,
  { db, clustered }: SampleOptions,
): AsyncGenerator<void> {
  const partial = sample.keys > quota;
  // A partial SCAN is a fair sample of one hash table, but in a cluster it would see only the first slots.
  const random = clustered && partial;
  const source = `${db} ${sample.node}`;
  let cursor: string | null = partial && !random ? (lastCursors.get(source) ?? '') : '';
  let isFromStart = cursor === '';
  // A scan that should be complete still has a limit, because keys can be added meanwhile.
  const limit = partial ? quota : 2 * quota;
  for (let measured = 0; cursor !== null && measured < limit;) {
    const { keys, next }: SamplePage = await call('sample', {
      node: sample.node,
      db,
      lfu: sample.lfu,
      random,
      cursor,
    });
    for (const key of keys) sample.found.set(idOf(key.name), key);
    measured += keys.length;
    sample.complete = !random && next === null && isFromStart;
    cursor = next ?? (isFromStart ? null : '');
    isFromStart ||= next === null;
    if (!random) lastCursors.set(source, next ?? '');
    yield;
  }
}

/** Yields the sample after each request. To stop, stop iterating. */
export async function* takeSample(options: SampleOptions): AsyncGenerator<Sample> {
  const sources = await call('sample-sources', { db: options.db });
  const total = sources.reduce((sum, { keys }) => sum + keys, 0);
  const auto = total <= MAX_WHOLE_KEYS ? MAX_WHOLE_KEYS : AUTO_SAMPLE_KEYS;
  const size = options.size === 'auto' ? auto : options.size;
  const nodes = sources.map(
    (source): NodeSample => ({ ...source, found: new Map(), complete: source.keys === 0 }),
  );
  // The nodes take turns, so that a sample that is stopped early still covers all of them.
  const queue = nodes
    .filter(({ keys }) => keys > 0)
    .map((node) => sampleNode(node, Math.ceil((size * node.keys) / total), options));
  for (let pages = queue.shift(); pages !== undefined; pages = queue.shift()) {
    const start = performance.now();
    if ((await pages.next()).done) continue;
    queue.push(pages);
    const elapsedMs = performance.now() - start;
    yield { nodes, running: true };
    // Sleep as long as the request took, so that sampling uses at most half of a busy server's time.
    await new Promise((resolve) => setTimeout(resolve, elapsedMs));
  }
  yield { nodes, running: false };
}

/** What has become of a key since it was sampled: its name and memory now, or null if it is gone. */
export type KeyChange = { readonly name: Bytes; readonly memory: number | null } | null;
/** In the order in which they happened. */
export type KeyChanges = readonly (readonly [key: Bytes, now: KeyChange])[];

export function withChanges(node: NodeSample, changes: KeyChanges): NodeSample {
  if (changes.length === 0) return node;
  const excerptOf = (bytes: Bytes): Excerpt => ({ bytes, length: bytes.length });
  const found = new Map(node.found);
  let { keys } = node;
  for (const [sampled, now] of changes) {
    const key = found.get(idOf(excerptOf(sampled)));
    if (key === undefined) continue;
    found.delete(idOf(key.name));
    if (now === null) keys--;
    else {
      const name = excerptOf(now.name);
      found.set(idOf(name), { ...key, name, memory: now.memory ?? key.memory });
    }
  }
  const gone = changes.flatMap(([key, now]) => (now?.name === key ? [] : key));
  const hotKeys = node.hotKeys.filter(({ name }) => !gone.includes(name.bytes));
  return { ...node, found, keys, hotKeys };
}
