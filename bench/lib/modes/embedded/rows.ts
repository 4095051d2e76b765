/** What `--embedded` measures. */

export type Way = 'sync' | 'awaited' | 'worker';
export type Peer = 'lmdb-js' | 'better-sqlite3' | 'ioredis';

export interface Row {
  /** For --only. */
  readonly name: string;
  readonly way: Way;
  readonly command: 'GET' | 'SET' | 'LRANGE' | 'HGETALL';
  /** The bytes of a string, or the elements of a collection. */
  readonly size: number;
  readonly values: 'ascii' | 'accents' | 'cjk' | 'buffers';
  /** The calls that are issued before the first is awaited. */
  readonly batch: number;
  readonly hasAof: boolean;
  readonly peer: Peer;
}

const KB = 1024;
const PLAIN = { values: 'ascii', batch: 1, hasAof: false, peer: 'ioredis' } as const;

function row(way: Way, command: Row['command'], size: number, rest: Partial<Row> = {}): Row {
  const all = { ...PLAIN, way, command, size, ...rest };
  const words = [way, command.toLowerCase(), size >= KB ? `${size / KB}k` : size];
  if (all.values !== 'ascii') words.push(all.values);
  if (all.batch > 1) words.push(`x${all.batch}`);
  if (all.hasAof) words.push('aof');
  return { ...all, name: words.join('-') };
}

export const ROWS: readonly Row[] = [
  row('sync', 'GET', 200, { peer: 'lmdb-js' }),
  row('sync', 'GET', 50 * KB, { peer: 'lmdb-js' }),
  row('sync', 'GET', 200, { peer: 'lmdb-js', values: 'accents' }),
  row('sync', 'GET', 50 * KB, { peer: 'lmdb-js', values: 'accents' }),
  row('sync', 'GET', 50 * KB, { peer: 'lmdb-js', values: 'cjk' }),
  row('sync', 'GET', 200, { peer: 'lmdb-js', values: 'buffers' }),
  row('sync', 'GET', 50 * KB, { peer: 'lmdb-js', values: 'buffers' }),
  row('sync', 'SET', 200, { peer: 'better-sqlite3' }),
  row('sync', 'SET', 50 * KB, { peer: 'better-sqlite3' }),
  row('sync', 'SET', 200, { peer: 'better-sqlite3', hasAof: true }),
  row('sync', 'LRANGE', 1000),
  row('sync', 'LRANGE', 1000, { values: 'buffers' }),
  row('sync', 'HGETALL', 20),
  ...(['awaited', 'worker'] as const).flatMap((way) => [
    row(way, 'GET', 200),
    row(way, 'SET', 200),
    row(way, 'GET', 200, { batch: 100 }),
    row(way, 'SET', 200, { batch: 100 }),
    row(way, 'GET', 50 * KB),
    row(way, 'GET', 50 * KB, { values: 'accents' }),
    row(way, 'GET', 50 * KB, { values: 'buffers' }),
    row(way, 'SET', 50 * KB),
    row(way, 'SET', 50 * KB, { values: 'buffers' }),
    row(way, 'SET', 200, { hasAof: true }),
    row(way, 'LRANGE', 1000),
    row(way, 'LRANGE', 1000, { values: 'buffers' }),
  ]),
];

export const isCollection = ({ command }: Row): boolean => command === 'LRANGE' || command === 'HGETALL';

export function titleOf(row: Row): string {
  const { command, size, values, batch, hasAof } = row;
  const amount = isCollection(row) ? size.toLocaleString('en') : size >= KB ? `${size / KB} KB` : `${size} B`;
  const kinds = { ascii: '', accents: 'French text', cjk: 'Japanese text', buffers: 'Buffers' };
  const details = [kinds[values], batch > 1 ? `${batch} at once` : '', hasAof ? 'AOF' : ''];
  return [`${command} of ${amount}`, ...details.filter(Boolean)].join(', ');
}
