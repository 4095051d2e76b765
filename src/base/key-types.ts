/** The control plane's descriptor of each type of value. The command table, the console and the tools derive from it. */

export interface KeyTypeInfo {
  /** The title of a list of such keys. */
  readonly title: string;
  /** A short name, for a type that a module has named. */
  readonly alias?: string;
  /** The command that counts a value's elements, and what it counts. Absent if the count says little about the size. */
  readonly elements?: { readonly command: string; readonly unit: string };
  /** For a type that cannot list its items: the command that gives its properties, and the property that counts items. */
  readonly summary?: { readonly command: string; readonly count: string };
  /** The groups of its commands. */
  readonly groups: readonly string[];
  /** The features that a Valkey or Redis replica needs to repeat those commands. */
  readonly replicaNeeds: readonly string[];
}

const BLOOM = {
  alias: 'bloom',
  summary: { command: 'BF.INFO', count: 'Number of items inserted' },
  groups: ['bloom'],
  replicaNeeds: ['bloom'],
} as const;

const TABLE = {
  string: {
    title: 'Strings',
    elements: { command: 'STRLEN', unit: 'bytes' },
    groups: ['string', 'bitmap', 'hyperloglog'],
    replicaNeeds: [],
  },
  hash: {
    title: 'Hashes',
    elements: { command: 'HLEN', unit: 'fields' },
    groups: ['hash'],
    replicaNeeds: [],
  },
  list: { title: 'Lists', elements: { command: 'LLEN', unit: 'items' }, groups: ['list'], replicaNeeds: [] },
  set: { title: 'Sets', elements: { command: 'SCARD', unit: 'members' }, groups: ['set'], replicaNeeds: [] },
  zset: {
    title: 'Sorted sets',
    elements: { command: 'ZCARD', unit: 'members' },
    groups: ['sorted-set', 'geo'],
    replicaNeeds: [],
  },
  stream: {
    title: 'Streams',
    elements: { command: 'XLEN', unit: 'entries' },
    groups: ['stream'],
    replicaNeeds: [],
  },
  pathhash: {
    title: 'Path hashes',
    elements: { command: 'PHPATHCOUNT', unit: 'paths' },
    groups: ['pathhash'],
    replicaNeeds: ['valkey-9.2'],
  },
  vectorset: {
    title: 'Vector sets',
    elements: { command: 'VCARD', unit: 'elements' },
    groups: ['vector-sets'],
    replicaNeeds: ['vector-sets'],
  },
  'ReJSON-RL': { title: 'JSON', alias: 'json', groups: ['json'], replicaNeeds: ['json'] },
  bloomfltr: { title: 'Bloom filters', ...BLOOM },
  'MBbloom--': { title: 'Bloom filters from Redis', ...BLOOM },
  MBbloomCF: {
    title: 'Cuckoo filters',
    alias: 'cuckoo',
    summary: { command: 'CF.INFO', count: 'Number of items inserted' },
    groups: ['cuckoo'],
    replicaNeeds: ['sketches'],
  },
  'CMSk-TYPE': {
    title: 'Count-min sketches',
    alias: 'cms',
    summary: { command: 'CMS.INFO', count: 'count' },
    groups: ['cms'],
    replicaNeeds: ['sketches'],
  },
  'TopK-TYPE': {
    title: 'Top-k lists',
    alias: 'topk',
    summary: { command: 'TOPK.INFO', count: 'k' },
    groups: ['topk'],
    replicaNeeds: ['sketches'],
  },
  'TDIS-TYPE': {
    title: 'T-digests',
    alias: 'tdigest',
    summary: { command: 'TDIGEST.INFO', count: 'Observations' },
    groups: ['tdigest'],
    replicaNeeds: ['sketches'],
  },
  'TSDB-TYPE': {
    title: 'Time series',
    alias: 'timeseries',
    summary: { command: 'TS.INFO', count: 'totalSamples' },
    groups: ['time-series'],
    replicaNeeds: ['time-series'],
  },
} as const satisfies Record<string, KeyTypeInfo>;

/** A reply to TYPE. Code that differs by type is a Record of these, so that the compiler finds a missing type. */
export type KeyType = keyof typeof TABLE;

type Descriptor = (typeof TABLE)[KeyType];

/** The types whose items can be listed. */
export type ListedType = {
  [T in KeyType]: (typeof TABLE)[T] extends { summary: object } ? never : T;
}[KeyType];

export type KeyTypeGroup = Descriptor['groups'][number];

export const KEY_TYPES: ReadonlyMap<string, KeyTypeInfo> = new Map(Object.entries(TABLE));

export const TYPE_OF_GROUP: ReadonlyMap<string, Descriptor> = new Map(
  Object.values(TABLE).flatMap((type) => type.groups.map((group) => [group, type] as const)),
);

/** Whether the commands of this group work on a type other than strings. */
export const isCollectionGroup = (group: string): boolean =>
  (TYPE_OF_GROUP.get(group) ?? TABLE.string) !== TABLE.string;

export const isListedType = (type: string): type is ListedType =>
  isKeyType(type) && !('summary' in TABLE[type]);

/** Another server may have types that Kvasir lacks. */
export const isKeyType = (type: string): type is KeyType => KEY_TYPES.has(type);
