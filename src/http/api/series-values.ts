/** Reads the properties of a time series, and the points of its plot. */
import type { Connection } from '../../client/connection.js';
import { listOf, pairsOf } from '../replies.js';
import type { Bytes, ValuePage } from './contract.js';
import { excerpt } from './keys.js';

const PLOT_POINTS = 500;

/** Labels and rules are lists of lists. */
function describe(value: unknown): string {
  return (
    (Array.isArray(value) ? value.map((item) => listOf(item).join(' ')).join(', ') : String(value ?? '')) ||
    'none'
  );
}

export async function readSeries(
  node: Connection,
  key: Bytes,
): Promise<Pick<ValuePage, 'length' | 'rows' | 'next' | 'plot'>> {
  const properties = pairsOf(await node.ask(['TS.INFO', key]));
  const number = (wanted: string): number => Number(properties.find(([name]) => name === wanted)?.[1]);
  const length = number('totalSamples');
  const bucketMs =
    length <= PLOT_POINTS
      ? 1
      : Math.ceil((number('lastTimestamp') - number('firstTimestamp') + 1) / PLOT_POINTS);
  const buckets = await node.ask([
    'TS.RANGE',
    key,
    '-',
    '+',
    'COUNT',
    2 * PLOT_POINTS,
    'AGGREGATION',
    'avg',
    bucketMs,
  ]);
  const points = listOf(buckets)
    .map((row) => listOf(row).map(Number) as [number, number])
    .filter(([, value]) => Number.isFinite(value));
  const rows = properties.map(([name, value]) => ({
    label: excerpt(name),
    values: [excerpt(describe(value))],
  }));
  return { length, rows, next: null, plot: { bucketMs, points } };
}
