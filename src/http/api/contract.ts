/** The API between the console and the server: `POST /api/NAME` with JSON in both directions. */
import type { DatabaseStats } from '../../base/database-stats.js';
import type { Fields } from '../../base/info-text.js';
import type { DatabaseLayout } from '../../base/whole-databases.js';

/** A byte string in latin1. */
export type Bytes = string;

/** A node id, or '' for the server that the console is connected to. */
export type NodeId = string;

export type SlotRange = readonly [first: number, last: number];

type None = Record<never, never>;

export type CreatableType = 'string' | 'hash' | 'list' | 'set' | 'zset' | 'stream' | 'ReJSON-RL';

/** An element to add, or the first one of a new key. */
export interface NewElement {
  readonly db: number;
  readonly key: Bytes;
  readonly type: CreatableType;
  /** The field of a hash or stream, or the score of a sorted set. */
  readonly label?: Bytes;
  /** In base64. */
  readonly value: string;
}

export interface Api {
  session(input: None): SessionInfo;
  stats(input: { node: NodeId; latency: boolean }): Stats;
  /** Leaves out the clients that match any one of `excluded`. All filters are arguments of CLIENT LIST. */
  clients(input: {
    node: NodeId;
    filters: readonly Bytes[];
    excluded?: readonly { filter: readonly Bytes[] }[];
  }): { total: number; clients: Fields[] };
  commandlog(input: { node: NodeId; log: CommandLog }): LogPage;
  /** `isProtected` is there if `noeviction-databases` names the database on every node that has keys. */
  databases(input: None): { db: number; keys: number; isProtected?: true }[];
  /** `source` changes when the counters become those of other processes, as after a switchover. */
  'database-stats'(input: None): { source: string; databases: DatabaseStats[] };
  /** In ascending order. Null if the user may use all, or if the server does not tell. */
  'allowed-databases'(input: None): number[] | null;
  /** Null if the user may not run CONFIG GET. */
  'database-count'(input: None): number | null;
  keys(input: { db: number; pattern: Bytes; type: string; cursor: string }): KeyPage;
  /**
   * Returns the first page if the key's type is no longer `cursorType`. `pattern` filters the elements of the
   * FILTERED_TYPES.
   */
  value(input: { db: number; key: Bytes; cursor: string; cursorType?: string; pattern?: Bytes }): ValuePage;
  element(input: ElementName): WholeElement;
  /** `value` is in base64, which keeps a binary value within the limit of a body. */
  replace(input: ElementName & { digest: string; value: string }): null;
  add(input: NewElement): null;
  remove(input: ElementName): null;
  create(input: NewElement): null;
  rename(input: { db: number; key: Bytes; to: Bytes }): null;
  delete(input: { db: number; key: Bytes }): null;
  /** With `field`, the TTL of that field of a hash. */
  expire(input: { db: number; key: Bytes; field?: Bytes; seconds?: number; persist?: boolean }): null;
  /**
   * To confirm a command, pass the `node` of its warning as `confirmedNode`. Any other node refuses the
   * command.
   */
  command(input: {
    node: NodeId;
    db: number;
    args: readonly Bytes[];
    confirmed: boolean;
    confirmedNode: string | null;
  }): CommandResult;
  /** `indexes` lacks those that the user may not read, and those beyond a limit. */
  indexes(input: { db: number }): { total: number; indexes: SearchIndex[] };
  /** Checks the keys in `known` again, and goes on with the scan unless `cursor` is null. */
  'left-out'(input: {
    db: number;
    index: Bytes;
    known: readonly Bytes[];
    cursor: string | null;
  }): LeftOutPage;
  /** With `similarTo`, the matches that are nearest to the vector of that key in `field`. */
  search(input: {
    db: number;
    index: Bytes;
    query: Bytes;
    cursor: string;
    similarTo?: Bytes;
    field?: Bytes;
  }): SearchPage;
  'sample-sources'(input: { db: number }): SampleSource[];
  /** With `random`, keys are drawn with RANDOMKEY instead of SCAN, and may repeat. */
  sample(input: { node: NodeId; db: number; lfu: boolean; random: boolean; cursor: string }): SamplePage;
  /** Null outside a group. */
  group(input: None): GroupStatus | null;
  /** Returns once `to` is the group's primary. */
  'switch-over'(input: { to: NodeId }): null;
  /** One sentence for each user, library or setting that differs between the nodes. */
  differences(input: None): Bytes[];
  nodes(input: None): ClusterNode[];
  cluster(input: { migrations: boolean }): ClusterStatus;
  'slot-load'(input: None): SlotLoad;
  'plan-move'(input: { slots: readonly SlotRange[]; to: NodeId }): SlotMove[];
  'plan-rebalance'(input: { weights: readonly { node: NodeId; weight: number }[] }): SlotMove[];
  /** What the moves would do to the targets' memory and databases. `migrate` refuses them if there are obstacles. */
  'check-moves'(input: { moves: readonly SlotMove[] }): MoveFindings;
  migrate(input: { moves: readonly SlotMove[] }): null;
  'cancel-migrations'(input: { node: NodeId }): null;
}

/** The endpoints that change nothing. Every other one is refused unless writes from the console are turned on. */
export const READING: ReadonlySet<string> = new Set<keyof Api>([
  'session',
  'stats',
  'clients',
  'commandlog',
  'databases',
  'database-stats',
  'database-count',
  'allowed-databases',
  'keys',
  'value',
  'element',
  'indexes',
  'left-out',
  'search',
  'sample-sources',
  'sample',
  'group',
  'differences',
  'nodes',
  'cluster',
  'slot-load',
  'plan-move',
  'plan-rebalance',
  'check-moves',
]);

export type InputOf<Name extends keyof Api> = Parameters<Api[Name]>[0];
export type OutputOf<Name extends keyof Api> = ReturnType<Api[Name]>;

export interface SessionInfo {
  readonly user: Bytes;
  readonly address: string;
  readonly clustered: boolean;
  /** Why this user cannot edit keys or run commands here; null if only the ACL decides. */
  readonly readOnlyReason: string | null;
}

/**
 * The client name of the HTTP service's connections. native/core/commands/connection/connection.cc uses it
 * too.
 */
export const CLIENT_NAME = 'kvasir-http';

/** The header with a random ID for each write, by which the server recognises a request that was sent again. */
export const WRITE_ID_HEADER = 'kvasir-write-id';

/** The commands with which the console and scrapes poll. The charts and the command log leave them out. */
export const MONITORING_COMMAND =
  /^(reset|hello|info|config\|get|client\|list|latency\|(histogram|latest)|(slowlog|commandlog)\|(get|len)|cluster\|(info|nodes|slot-stats|getslotmigrations))$/;

export interface Stats {
  /** The text of INFO. */
  readonly info: Bytes;
  /** Calls in each latency bucket, by its upper bound in microseconds. Null if not asked for or refused. */
  readonly latency: Readonly<Record<number, number>> | null;
}

export type CommandLog = 'slow' | 'large-request' | 'large-reply';

export interface LogEntry {
  readonly id: number;
  /** Unix seconds. */
  readonly time: number;
  /** Microseconds in the slow log, else bytes. */
  readonly amount: number;
  readonly args: Bytes[];
  readonly client: string;
  readonly clientName: Bytes;
}

export interface LogPage {
  readonly threshold: number | null;
  readonly entries: LogEntry[];
  /**
   * The number of entries that were left out because they are the console's own polling. Valkey logs such
   * commands; Kvasir does not.
   */
  readonly hidden: number;
}

/** The start of a string, and its whole length. */
export interface Excerpt {
  readonly bytes: Bytes;
  readonly length: number;
}

export interface KeySummary {
  readonly name: Excerpt;
  /** Null if the user may not read the key, or it has moved. */
  readonly type: string | null;
  readonly ttlMs: number | null;
}

/** The cursor of a first page is '', and `next` is null on the last page. */
export interface KeyPage {
  readonly keys: KeySummary[];
  readonly next: string | null;
}

export const FILTERED_TYPES: readonly string[] = ['hash', 'set', 'zset'];

export interface ValueRow {
  /** The offset in a string, index in a list, field of a hash, score of a member or id of a stream entry. */
  readonly label: Excerpt | null;
  /** One value, or the fields and values of a stream entry in turn. */
  readonly values: Excerpt[];
  readonly ttlMs?: number | null;
  /** Of the whole value, if it is truncated and the label is only its position. */
  readonly digest?: string;
}

export interface SeriesPlot {
  /** 1 if the points are the samples themselves. */
  readonly bucketMs: number;
  readonly points: [timeMs: number, value: number][];
}

export interface ValuePage {
  /** 'none' if the key does not exist. */
  readonly type: string;
  readonly ttlMs: number | null;
  readonly memory: number | null;
  readonly encoding: string | null;
  /** Bytes of a string, else elements. */
  readonly length: number;
  readonly rows: ValueRow[];
  readonly next: string | null;
  /** On the first page, the whole text of a JSON document, or of a string that starts like one, unless it is too long. */
  readonly json?: Bytes | null;
  /** Only for a stream. Null if the user may not list them. */
  readonly groups?: StreamGroups | null;
  /** Only for a time series: its samples, or the averages of buckets if there are many. */
  readonly plot?: SeriesPlot;
  /** Only for a top-k list or a t-digest. */
  readonly estimates?: SketchEstimates;
}

export interface TopItem {
  readonly item: Excerpt;
  readonly count: number;
}

export interface Quantile {
  readonly name: string;
  readonly value: string;
}

export type SketchEstimates =
  | { readonly kind: 'items'; readonly shown: TopItem[]; readonly total: number }
  | { readonly kind: 'quantiles'; readonly shown: Quantile[] }
  | { readonly kind: 'refused'; readonly command: string }
  | { readonly kind: 'too-large'; readonly command: string };

/** The first consumer groups of a stream, and the total number of groups. */
export interface StreamGroups {
  readonly shown: StreamGroup[];
  readonly total: number;
}

export interface StreamGroup {
  readonly name: Excerpt;
  readonly consumers: number;
  /** Entries that were delivered and not acknowledged. */
  readonly pending: number;
  /** Entries that were not delivered yet. Null if the server cannot count them because of deletions. */
  readonly lag: number | null;
  readonly lastDeliveredId: string;
}

/** The longest value that is edited, or formatted as JSON. */
export const MAX_WHOLE_BYTES = 128 * 1024;

export interface ElementName {
  readonly db: number;
  readonly key: Bytes;
  readonly type: string;
  /** A field, index or member; null for a whole string or JSON document. */
  readonly element: Bytes | null;
  /** The excerpt of the element that the user has chosen. An index alone can be neither read nor removed. */
  readonly shown?: Bytes;
  /** The digest of its row, if that has one. */
  readonly shownDigest?: string | undefined;
}

export interface WholeElement {
  /** Never cut. For a member of a sorted set, its score. */
  readonly bytes: Bytes;
  /** `replace` writes only while the element still has this digest. */
  readonly digest: string;
  /** It is addressed by an index. Any other value there may be another element, so none can be overwritten. */
  readonly isPosition: boolean;
}

/**
 * A reply for display. A long array is cut to its first items, but reports its whole length. An integer
 * beyond 2^53 is a string.
 */
export type CommandReply =
  | null
  | number
  | Excerpt
  | { readonly error: Bytes }
  | { readonly items: CommandReply[]; readonly length: number };

/**
 * With a warning, the command has not run and needs `confirmed`.
 * `node` is the address that answered or would run it; null if that depends on the keys.
 */
export type CommandResult =
  | { readonly warning: string; readonly node: string | null }
  | { readonly node: string; readonly reply: CommandReply };

export interface HotKey {
  readonly name: Excerpt;
  readonly perSecond: number;
}

/** One database on one primary. */
export interface SampleSource {
  readonly node: NodeId;
  readonly keys: number;
  /** Whether the node tracks access frequencies instead of idle times. */
  readonly lfu: boolean;
  /** Empty unless `hotkeys-top-k` is set and the user may run HOTKEYS GET. */
  readonly hotKeys: HotKey[];
}

export interface SampledKey {
  readonly name: Excerpt;
  readonly memory: number;
  /** OBJECT FREQ with `lfu`, else OBJECT IDLETIME. Null if it was refused. */
  readonly use: number | null;
}

export interface SamplePage {
  readonly keys: SampledKey[];
  readonly next: string | null;
}

export interface SearchIndex {
  readonly name: Bytes;
  readonly keyType: string;
  readonly prefixes: Bytes[];
  readonly fields: { readonly name: Bytes; readonly type: string }[];
  readonly documents: number | null;
  /** How often a document was refused, including those that have been corrected since. */
  readonly failures: number | null;
  readonly memory: number;
  /** Below 1 while the index is being built. */
  readonly progress: number;
}

/** A key that an index covers, but has left out because of an invalid value. */
export interface LeftOutKey {
  readonly key: Excerpt;
  /** The field with the invalid value, or without a `reason` all fields that may have one. */
  readonly fields: Bytes[];
  /** The invalid value, if the user may read it. */
  readonly value: Excerpt | null;
  /** In the server's words only for the last failure of each field. */
  readonly reason: Bytes | null;
}

export const MAX_LEFT_OUT_KEYS = 20;

export interface LeftOutPage {
  readonly keys: LeftOutKey[];
  readonly next: string | null;
}

export interface VectorPreview {
  readonly field: Bytes;
  readonly dimensions: number;
  /** Its first components. */
  readonly start: number[];
}

export interface SearchHit {
  readonly key: Excerpt;
  readonly fields: { readonly name: Excerpt; readonly value: Excerpt; readonly isVector: boolean }[];
  readonly moreFields: number;
  readonly vectors: VectorPreview[];
  /** Null without `similarTo`. */
  readonly distance: number | null;
}

export interface SearchPage {
  readonly total: number;
  readonly hits: SearchHit[];
  readonly next: string | null;
}

export interface Problem {
  readonly label: string;
  readonly detail: string;
  /** False for a node that runs, or may run. */
  readonly isDown: boolean;
}

export interface NodeHealth {
  readonly id: NodeId;
  readonly name: string;
  /** It is the server that the console is connected to. */
  readonly myself: boolean;
  /** primary, replica, witness, or former primary for one that is down and has no slots */
  readonly role: string;
  /** Null for a healthy node. */
  readonly problem: Problem | null;
}

/** The judgement of health.ts. The console shows it, and makes none of its own. */
export interface Health<Node extends NodeHealth = NodeHealth> {
  /** Which data is not served, and why. Null if all is served. */
  readonly outage: string | null;
  readonly nodes: readonly Node[];
}

export interface GroupMember extends NodeHealth {
  readonly isVoter: boolean;
  readonly isServingPrimary: boolean;
  /** A replica that is up and in sync. */
  readonly canTakeOver: boolean;
}

export interface GroupStatus extends Health<GroupMember> {
  readonly name: string;
  /** Why failover is manual. */
  readonly manual: string | null;
}

export interface ClusterNode {
  readonly id: NodeId;
  readonly name: string;
  readonly myself: boolean;
  /** Null for a primary. */
  readonly primaryId: NodeId | null;
  readonly slots: readonly SlotRange[];
}

export interface NodeStatus extends ClusterNode, NodeHealth {
  readonly usage: { readonly keys: number; readonly memory: number; readonly requests: number } | null;
  /** Null if the node does not answer. The fields are those of `DurableState` in src/client/cluster/durable.ts. */
  readonly durable: {
    readonly mode: string;
    readonly reason: string | null;
    readonly inSyncReplicas: number | null;
    readonly inSync: boolean | null;
    readonly addedLatencyUs: number;
    readonly controller: ControllerStatus | null;
  } | null;
}

export interface ControllerStatus {
  readonly voters: readonly NodeId[];
  /** Null while no majority of the voters is reachable. */
  readonly leader: NodeId | null;
  readonly generation: number;
}

export interface SlotMove {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly slots: readonly SlotRange[];
}

export interface MoveFindings {
  readonly warnings: readonly string[];
  readonly obstacles: readonly string[];
}

export interface MigrationStatus extends SlotMove {
  readonly name: string;
  /** Unix seconds. */
  readonly createdAt: number;
  readonly state: string;
  readonly running: boolean;
  readonly message: string;
  readonly queuedBytes: number;
}

export interface ClusterStatus extends Health<NodeStatus> {
  /** As the best informed node reports it. Null unless a controller runs the cluster. */
  readonly controller: ControllerStatus | null;
  /** Null if not asked for or refused. */
  readonly migrations: MigrationStatus[] | null;
  /** Absent if the cluster has no whole databases. */
  readonly databases?: DatabaseLayout;
}

/** Totals by slot. CPU time and traffic need `cluster-slot-stats-enabled`. */
export interface SlotLoad {
  /** It changes when another node's counters take the place of a primary's. */
  readonly source: string;
  readonly keys: number[];
  readonly cpuUsec: number[] | null;
  readonly networkBytes: number[] | null;
}
