/** Random changes to search indexes. indexes.ts compares them with the keys. */
import { type Entry, entry, type Group, oneOf, type Part } from '../interop/differential/grammar/pattern.js';
import { ALIASES, INDEXES, SCHEMA } from './indexes.js';

const valid = (weight: number, ...parts: Part[]): Entry => entry(weight, parts, { damage: false });

const index = oneOf(...INDEXES);
const alias = oneOf(...ALIASES);

export const searchIndexes: Group = {
  name: 'search indexes',
  weight: 1,
  entries: [
    valid(4, oneOf('FT.CREATE', 'FT._CREATEIFNX'), index, 'ON', 'HASH', ...SCHEMA),
    valid(1, oneOf('FT.ALTER', 'FT._ALTERIFNX'), index, 'SCHEMA', 'ADD', oneOf('f2', 'f3'), 'TAG'),
    valid(2, oneOf('FT.ALIASADD', 'FT._ALIASADDIFNX', 'FT.ALIASUPDATE'), alias, index),
    valid(1, oneOf('FT.ALIASDEL', 'FT._ALIASDELIFX'), alias),
    valid(1, oneOf('FT.DROPINDEX', 'FT._DROPINDEXIFX'), index),
  ],
};
