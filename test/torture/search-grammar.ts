/** Random changes to search indexes, so that the other writes run beside their observers. No query is compared. */
import { type Entry, entry, type Group, oneOf, type Part } from '../interop/differential/grammar/pattern.js';

const valid = (weight: number, ...parts: Part[]): Entry => entry(weight, parts, { damage: false });

const index = oneOf('idx0', 'idx1');
const alias = oneOf('alias0', 'alias1');

export const searchIndexes: Group = {
  name: 'search indexes',
  weight: 1,
  entries: [
    valid(
      2,
      oneOf('FT.CREATE', 'FT._CREATEIFNX'),
      index,
      'ON',
      'HASH',
      'SCHEMA',
      'f0',
      'TAG',
      'f1',
      'NUMERIC',
    ),
    valid(1, oneOf('FT.ALTER', 'FT._ALTERIFNX'), index, 'SCHEMA', 'ADD', oneOf('f2', 'f3'), 'TAG'),
    valid(2, oneOf('FT.ALIASADD', 'FT._ALIASADDIFNX', 'FT.ALIASUPDATE'), alias, index),
    valid(1, oneOf('FT.ALIASDEL', 'FT._ALIASDELIFX'), alias),
    valid(2, oneOf('FT.DROPINDEX', 'FT._DROPINDEXIFX'), index),
  ],
};
