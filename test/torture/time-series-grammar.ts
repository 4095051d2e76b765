/** Random commands on time series. Their chunks are small, and their rules meet renames, copies and expiry. */
import {
  type Entry,
  entry,
  type Group,
  maybe,
  oneOf,
  type Part,
  repeat,
} from '../interop/differential/grammar/pattern.js';
import { span } from '../interop/differential/grammar/values.js';

const valid = (weight: number, ...parts: Part[]): Entry => entry(weight, parts, { damage: false });

const key = oneOf('ts0', 'ts1', 'ts2');
const time: Part = ({ random }, out) => {
  out.push(String(random.int(0, 300)));
};
const value = oneOf(time, time, oneOf('0.1', '-7.25', '1e308', 'nan'));
const policy = oneOf('BLOCK', 'LAST', 'MIN', 'SUM');
const aggregation = [
  'AGGREGATION',
  oneOf('avg', 'first', 'range', 'std.s', 'twa', 'countall'),
  oneOf('7', '50'),
];
const options = [
  maybe(0.2, 'RETENTION', time),
  maybe(0.8, 'CHUNK_SIZE', '48'),
  maybe(0.3, 'ENCODING', 'UNCOMPRESSED'),
  maybe(0.5, 'DUPLICATE_POLICY', policy),
  maybe(0.2, 'IGNORE', '20', '100'),
  maybe(0.5, 'LABELS', 'room', oneOf('a', 'b')),
];

export const timeSeries: Group = {
  name: 'time-series',
  weight: 5,
  entries: [
    valid(3, oneOf('TS.CREATE', 'TS.ALTER'), key, ...options),
    valid(8, 'TS.ADD', key, time, value, maybe(0.3, 'ON_DUPLICATE', policy), ...options),
    valid(6, 'TS.MADD', repeat(1, 12, key, time, value)),
    valid(2, oneOf('TS.INCRBY', 'TS.DECRBY'), key, value, 'TIMESTAMP', time),
    valid(2, 'TS.DEL', key, time, oneOf(time, '+')),
    valid(5, 'TS.CREATERULE', key, key, ...aggregation, maybe(0.3, '3')),
    valid(1, 'TS.DELETERULE', key, key),
    valid(
      4,
      oneOf('TS.RANGE', 'TS.REVRANGE'),
      key,
      '-',
      '+',
      maybe(0.5, ...aggregation, maybe(0.5, 'EMPTY')),
    ),
    valid(1, 'TS.GET', key),
    valid(
      3,
      oneOf(['UNLINK', key], ['EXPIRE', key, span], ['RENAME', key, key], ['COPY', key, key, 'REPLACE']),
    ),
  ],
};
