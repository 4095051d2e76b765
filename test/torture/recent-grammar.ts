/**
 * Random uses of the options of Valkey 9.2 and the commands of Redis 8.10. The installed Valkey and Redis are
 * too old to have them.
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
import { counterKey, database, key, span, value } from '../interop/differential/grammar/values.js';

const valid = (weight: number, ...parts: Part[]): Entry => entry(weight, parts, { damage: false });

const list = oneOf('lm0', 'lm1', 'lm2');
const end = oneOf('LEFT', 'RIGHT');
const size = oneOf('1', '2', '3', '7', '200');
const howMany = maybe(0.9, oneOf('COUNT', 'EXACTLY'), size, oneOf('OBO', 'BULK'));
const set = oneOf('sc0', 'sc1', 'sc2');

export const recentAdditions: Group = {
  name: 'recent',
  weight: 6,
  entries: [
    valid(3, 'RPUSH', list, repeat(1, 9, value)),
    valid(1, 'EXPIRE', list, span),
    valid(6, 'LMOVEM', list, list, end, end, howMany),
    valid(2, 'BLMOVEM', list, list, end, end, '0.001', howMany),
    valid(1, 'SADD', set, repeat(1, 5, value)),
    valid(1, 'SUNIONCARD', '2', set, set, maybe(0.5, 'APPROX'), maybe(0.5, 'LIMIT', size)),
    valid(1, 'SDIFFCARD', '2', set, set, maybe(0.5, 'LIMIT', size)),
    valid(1, 'SISMEMBER', set, value, 'XX'),
    valid(1, 'ZRANGE', key, '0', '3', 'XX'),
    valid(4, 'MOVE', oneOf(key, list), database, 'REPLACE'),
    valid(3, 'INCREX', counterKey, oneOf('NX', 'XX'), maybe(0.5, 'EX', span)),
  ],
};
