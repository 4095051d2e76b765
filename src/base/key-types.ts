/** The types of values, for the console, its API and the tools. */

export interface KeyTypeInfo {
  /** The title of a list of such keys. */
  readonly title: string;
  /** A short name, for a type that a module has named. */
  readonly alias?: string;
  /** The command that counts a value's elements, and what it counts. Absent if the count says little about the size. */
  readonly elements?: { readonly command: string; readonly unit: string };
}

const TABLE = {
  string: { title: 'Strings', elements: { command: 'STRLEN', unit: 'bytes' } },
  hash: { title: 'Hashes', elements: { command: 'HLEN', unit: 'fields' } },
  list: { title: 'Lists', elements: { command: 'LLEN', unit: 'items' } },
  set: { title: 'Sets', elements: { command: 'SCARD', unit: 'members' } },
  zset: { title: 'Sorted sets', elements: { command: 'ZCARD', unit: 'members' } },
  stream: { title: 'Streams', elements: { command: 'XLEN', unit: 'entries' } },
  pathhash: { title: 'Path hashes', elements: { command: 'PHPATHCOUNT', unit: 'paths' } },
  vectorset: { title: 'Vector sets', elements: { command: 'VCARD', unit: 'elements' } },
  'ReJSON-RL': { title: 'JSON', alias: 'json' },
  bloomfltr: { title: 'Bloom filters', alias: 'bloom' },
  'MBbloom--': { title: 'Bloom filters from Redis', alias: 'bloom' },
} satisfies Record<string, KeyTypeInfo>;

/** A reply to TYPE. Code that differs by type is a Record of these, so that the compiler finds a missing type. */
export type KeyType = keyof typeof TABLE;

export const KEY_TYPES: ReadonlyMap<string, KeyTypeInfo> = new Map(Object.entries(TABLE));

/** Another server may have types that Kvasir lacks. */
export const isKeyType = (type: string): type is KeyType => KEY_TYPES.has(type);
