/**
 * Random commands on Bloom filters of both hash schemes. Servers must use the fixed seed, so that a replay
 * gives the same bits.
 */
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
import { REDIS_HEADER, VALKEY_BLOB } from '../support/bloom.js';

const valid = (weight: number, ...parts: Part[]): Entry => entry(weight, parts, { damage: false });

const key = oneOf('bf0', 'bf1', 'bf2');
const item: Part = ({ random }, out) => {
  out.push(`item${random.int(0, 500)}`);
};
const error = oneOf('0.5', '0.01', '1e-9');
const capacity = oneOf('1', '5', '100', '20000');
const growth = maybe(0.6, oneOf('NONSCALING', ['EXPANSION', oneOf('1', '3')]));

export const bloom: Group = {
  name: 'bloom',
  weight: 6,
  entries: [
    valid(4, 'BF.ADD', key, item),
    valid(4, 'BF.MADD', key, repeat(1, 20, item)),
    valid(2, 'BF.RESERVE', key, error, capacity, growth),
    valid(
      4,
      'BF.INSERT',
      key,
      maybe(0.5, 'CAPACITY', capacity),
      maybe(0.5, 'ERROR', error),
      maybe(0.3, 'TIGHTENING', '0.9'),
      maybe(0.5, 'SEED', oneOf('\0'.repeat(32), '\r\n\xff '.repeat(8))),
      maybe(0.1, 'NOCREATE'),
      growth,
      maybe(0.9, 'ITEMS', repeat(1, 8, item)),
    ),
    valid(1, 'BF.LOAD', key, VALKEY_BLOB),
    valid(2, 'BF.LOADCHUNK', key, oneOf(['1', REDIS_HEADER], ['3', '\x11\x80'])),
    valid(3, oneOf('BF.EXISTS', 'BF.MEXISTS'), key, item),
    valid(2, oneOf('BF.CARD', 'BF.INFO', 'BF.DEBUG'), key),
    valid(1, 'BF.SCANDUMP', key, oneOf('0', '1')),
    valid(3, oneOf(['DEL', key], ['UNLINK', key], ['EXPIRE', key, span], ['COPY', key, key, 'REPLACE'])),
  ],
};
