/** Random commands on path hashes (the PH* commands), with paths that are prefixes of each other. */
import {
  type Entry,
  entry,
  type Group,
  maybe,
  oneOf,
  type Part,
  repeat,
} from '../interop/differential/grammar/pattern.js';
import { span, value } from '../interop/differential/grammar/values.js';

const valid = (weight: number, ...parts: Part[]): Entry => entry(weight, parts, { damage: false });

const key = oneOf('ph0', 'ph1', 'ph2');
const path: Part = ({ random }, out) => {
  out.push(Array.from({ length: random.int(0, 5) }, () => '\0a\xff'[random.int(0, 2)]).join(''));
};
const field = oneOf('a', 'b', '7', '');
const assignments = oneOf(['1', field, value], ['2', field, value, field, value]);
/** Appends enough paths that a snapshot serializes the value in several pieces. */
const manyPaths: Part = ({ random }, out) => {
  const text = 'v'.repeat(random.int(500, 1500));
  for (let i = 0; i < 200; i++) out.push(`a${random.int(0, 400)}`, 'FIELDS', '1', 'a', text);
};

export const pathHashes: Group = {
  name: 'path hashes',
  weight: 6,
  entries: [
    valid(8, 'PHSET', key, path, maybe(0.3, oneOf('FNX', 'FXX')), 'FIELDS', assignments),
    valid(4, 'PHMSET', key, repeat(1, 8, path, 'FIELDS', assignments)),
    valid(1, 'PHMSET', key, manyPaths),
    valid(4, 'PHDEL', key, path, repeat(0, 3, field)),
    valid(3, 'PHPATHDEL', key, oneOf(path, 'a1', 'a22'), maybe(0.5, 'WITHSUBPATHS')),
    valid(1, 'PHGET', key, path, repeat(1, 3, field)),
    valid(1, 'PHMGET', key, repeat(1, 3, path, 'FIELDS', '1', field)),
    valid(1, 'PHPATHEXISTS', key, path),
    valid(1, 'PHPATHCOUNT', key, maybe(0.5, 'PREFIX', path)),
    valid(1, 'PHPATHSCAN', key, '0', maybe(0.5, 'PREFIX', path), maybe(0.5, 'COUNT', '500')),
    valid(2, 'PHPREFIXES', key, path, maybe(0.5, 'FIELDS', '1', field), maybe(0.5, 'COUNT', '1')),
    // The order of several fields may differ between servers.
    valid(1, 'PHGETALL', key, 'a17'),
    valid(1, 'PHSCAN', key, 'a17', '0'),
    valid(2, oneOf(['UNLINK', key], ['EXPIRE', key, span], ['COPY', key, key, 'REPLACE'])),
  ],
};
