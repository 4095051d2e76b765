/**
 * The typed door to the C++ core. Nothing else loads the addon.
 *
 * Bytes cross as latin1 strings: one character is one byte.
 */
import type { NativeCommand } from '../commands/registry.js';
import type { CommandArgument } from '../scripting/js/realm.js';
import type { ProgramKind, ProgramReply } from '../scripting/program.js';
import type { ReplyValue } from '../scripting/reply-value.js';
import { loadAddon } from './load.js';

export interface NativeOptions {
  databases: number;
  clustered: boolean;
  /** No application shares the thread: see native/addon/epoll_poller.h. */
  ownsThread: boolean;
}

export interface NativeCallbacks {
  /**
   * Runs a command that is implemented in TypeScript and returns its encoded reply. Its arguments are in `joined` and `offsets`
   * (joined.ts).
   */
  upcall(
    commandId: number,
    clientId: number,
    resp: 2 | 3,
    db: number,
    local: boolean,
    mayBlock: boolean,
    argc: number,
    joined: string,
  ): string | undefined;
  /**
   * Runs a program that a client has called. Its keys, and then its other arguments, are in `joined` and `offsets`.
   * number: as it was declared; -1: EVAL's, whose source and number of keys come before the first key.
   */
  program(
    number: number,
    clientId: number,
    resp: 2 | 3,
    keys: number,
    count: number,
    joined: string,
  ): ProgramReply;
  /** Follows an upcall that returned undefined: the client waits for `answerTask`. */
  task(clientId: number, taskId: number): void;
  /** 0 debug, 1 verbose, 2 notice, 3 warning. */
  log(level: number, message: string): void;
  /** Something the control plane has to act on. */
  control(event: string, detail: string): void;
  /** Filled before every upcall and program. */
  offsets: Int32Array;
}

export interface ListenResult {
  /** The bound port. */
  port: number;
  /** '' on success, else the text of errno. */
  error: string;
  /** Negated, as in Node. */
  errno: number;
  /** The address family, or Multipath TCP, does not exist on this machine. */
  familyMissing: boolean;
  /** The address belongs to no interface of this machine. */
  addressMissing: boolean;
}

/** Who has paused clients most strictly, what, and for how much longer. */
export interface PausedClients {
  reason:
    | 'none'
    | 'client_pause'
    | 'shutdown_in_progress'
    | 'failover_in_progress'
    | 'slot_migration_in_progress';
  actions: 'none' | 'write' | 'all';
  timeoutMs: number;
}

export interface SaveFailure {
  /** What could not be done, by the name it has in Valkey's log; `open` for opening the file. */
  operation: string;
  /** The text of errno. */
  error: string;
}

export interface LoadOptions {
  /** Remove all data once the file's version is accepted, on the background thread if `emptyLazily`. */
  empty: boolean;
  emptyLazily: boolean;
  /** Keys of the file replace those of the same name; otherwise there must be none. */
  merge: boolean;
  /** What is past its deadline is loaded: commands follow that reckon with it. */
  aofBase: boolean;
  /** Who follows the stream is told of what is past its deadline and not loaded. */
  propagate: boolean;
  /** It came from our primary. */
  fromPrimary: boolean;
  /** Do not return before it is done. */
  now: boolean;
}

/**
 * `incompatible`: nothing was changed. `failed`: part of it is loaded. `unreadable`: the same, and the process has to
 * end; `exit`: at once.
 */
export type LoadResult = 'ok' | 'incompatible' | 'failed' | 'unreadable' | 'exit';

/** Why the file cannot be opened ('': there is none of that name), or how loading ended ('': it goes on). */
export type LoadAnswer =
  | { error: string; result?: undefined }
  | { error?: undefined; result: LoadResult | '' };

/** Of the load that is going on, or was last. */
export interface LoadFigures {
  active: boolean;
  /** Unix time. */
  startTime: number;
  /** 0: not known. */
  totalBytes: number;
  loadedBytes: number;
  /** Memory that the writer of the file had in use; 0: not known. */
  usedMemory: number;
  keysLoaded: number;
  keysExpired: number;
  /** What is loaded is not what clients see: they are served. */
  aside: boolean;
  /** Where in a history the file's data stand; '' and -1: it does not say. */
  replicationId: string;
  replicationOffset: number;
  streamDb: number;
}

/** native/core/net/outbound_link.h */
export interface LinkTarget {
  /** Numeric; tried in this order. */
  addresses: readonly string[];
  port: number;
  /** Numeric address to come from; '': any. */
  source: string;
  mptcp: boolean;
  /** Seconds; 0: none. */
  keepalive: number;
  /** Encrypted, with what tls('configure') was given. */
  tls: boolean;
}

/** Files by name, latin1 bytes; '': none. */
export interface TlsIdentity {
  certificate: string;
  key: string;
  password: string;
}

/** native/addon/tls_contexts.h */
export interface TlsOptions {
  server: TlsIdentity;
  client: TlsIdentity;
  caFile: string;
  caDirectory: string;
  dhParameters: string;
  protocols: string;
  ciphers: string;
  ciphersuites: string;
  preferServerCiphers: boolean;
  sessionCaching: boolean;
  sessionCacheSize: number;
  /** Seconds. */
  sessionCacheTimeout: number;
}

export interface PushedLoadOptions {
  empty: boolean;
  emptyLazily: boolean;
  /** Into other data than those which clients see, who are served meanwhile if `serving`. */
  aside: boolean;
  serving: boolean;
}

/** Counters by their INFO names. */
export type NativeStats = Record<string, number> & {
  /** [code word, count] in the order of the words. */
  errors: [string, number][];
  paused: PausedClients;
  /** How long each of the I/O threads beside the loop's has been awake. */
  io_threads_active_us: number[];
};

/** [full name, calls, µs, rejected, failed] */
export type CommandStatsRow = [string, number, number, number, number];

/** [full name, values, [µs, values not above][] by powers of two, ns at each percentile asked for] */
export type HistogramRow = [string, number, [number, number][], number[]];

/** Bytes, where it says nothing else. */
export interface NativeMemory {
  used: number;
  peak: number;
  startup: number;
  /** These four were sampled together. */
  sampledUsed: number;
  sampledRss: number;
  active: number;
  resident: number;
  /** Arrays of the hash tables and what leads to them. */
  tables: number;
  tablesRehashing: number;
  /** Number of tables being resized. */
  rehashing: number;
  entryHeader: number;
  /** [db, keys, table of keys, table of deadlines] of databases that have tables, and of database 0. */
  databases: [number, number, number, number][];
}

/** [id, unix time s, µs or bytes, arguments, peer address, client name] */
export type CommandLogRow = [number, number, number, string[], string, string];

/** [event, max ms, sum, count, [unix time s, ms][] oldest first] */
export type LatencyRow = [string, number, number, number, [number, number][]];

export interface AofWriterState {
  /** Bytes in the file being written. */
  size: number;
  /** Bytes that are not in it yet. */
  waiting: number;
  pendingSyncs: number;
  /** Writes that waited in vain for a sync to end. */
  delayedSyncs: number;
  /** errno of what failed last; 0: nothing did. */
  error: number;
  /** The end of the propagation stream, and what of it is on disk. */
  offset: number;
  synced: number;
  /** The running command is part of a transaction or a script. */
  nested: boolean;
}

export interface AofLoadStep {
  status: 'more' | 'done' | 'torn' | 'bad-format' | 'read-error' | 'bad-command';
  /** How much of the file has been read. */
  offset: number;
  /** With any status but `more`: what of the file is whole commands and transactions. */
  validUpTo: number;
  /** The file ends within MULTI. */
  inTransaction: boolean;
  error: string;
}

/** A line of the log that is written from inside a signal handler; `logfile` is empty for standard output. */
export interface SignalLine {
  logfile: string;
  before: string;
  after: string;
}

/** Slots that another node is sending here (native/core/persist/load_types.h). */
export interface SlotImportRecord {
  name: string;
  /** The first and the last of each range. */
  slots: readonly number[];
}

export interface SaveFileOptions {
  /** It is the base of an append-only file. */
  aofBase: boolean;
  /** It will be read again soon: it may stay in the page cache. */
  keepCache: boolean;
  /** It is brought to disk as it grows. */
  incrementalFsync: boolean;
  /** The path (latin1) of the file whose place it takes when it is complete and on disk. */
  installAs?: string;
  /** Where the thread that writes it runs; undefined: where the main thread does. */
  cpus?: number[] | undefined;
  /** As the commands that make the data set, not as an RDB file. */
  commands: boolean;
  /** Of saveNow: SIGINT meanwhile removes the file, writes this line (Latin1, the time in between) and ends the process. */
  interrupt?: SignalLine | undefined;
  /** Of RDB. */
  version?: number;
  /** Even with rdbchecksum. */
  skipChecksum?: boolean;
  withoutData?: boolean;
  withoutFunctions?: boolean;
  replicationId?: string;
  replicationOffset?: number;
  streamDb?: number;
  /** Of RDB and of commands. */
  slotImports?: readonly SlotImportRecord[];
  /** Of RDB: slots that are moved by hand (native/core/persist/load_types.h). */
  openSlots?: string;
}

/** What a file of data says of slots that are changing hands. */
export type SlotFields = Pick<SaveFileOptions, 'slotImports' | 'openSlots'>;

/** Where in a history of changes a file's data are. */
export type ReplicationFields = Required<
  Pick<SaveFileOptions, 'replicationId' | 'replicationOffset' | 'streamDb'>
>;

/** native/core/state/replica_link.h says what these are. */
export type ReplicaStage =
  | 'none'
  | 'wait-save'
  | 'saving'
  | 'sending'
  | 'online'
  | 'transmitted'
  | 'loads-apart';

export interface ReplicaFigures {
  id: number;
  stage: ReplicaStage;
  /** Of its own listening; 0: it did not say. */
  port: number;
  address: string;
  /** In the cluster; '': it did not say. */
  nodeId: string;
  /** 0xMMmmpp; 0: it did not say. */
  version: number;
  rdbClientId: number;
  ackOffset: number;
  /** Seconds since its last ACK. */
  ackAge: number;
  /** Seconds for which the transfer of the data set has made no progress. */
  stuckFor: number;
  /** Bytes of the stream that wait for it. */
  behind: number;
  initialOffset: number;
  eof: boolean;
  psync2: boolean;
  dualChannel: boolean;
  /** Its connection checks integrity: the data set that is sent there needs no checksum. */
  skipChecksum: boolean;
  rdbOnly: boolean;
  rdbChannel: boolean;
  withoutData: boolean;
  withoutFunctions: boolean;
  oldProtocol: boolean;
  /** It has replies that are not sent. */
  pendingOutput: boolean;
}

/** Of the history of changes: native/core/state/replication.h. */
export interface HistoryFigures {
  recording: boolean;
  offset: number;
  /** The backlog has the `length` bytes behind this offset. */
  firstOffset: number;
  length: number;
  /** Bytes of the stream that somebody still needs. */
  held: number;
  /** -1: the stream names it before the next command. */
  streamDb: number;
}

/** native/core/state/cluster_map.h. Nodes are numbers; four endpoints each, plain and TLS, over IPv4 and IPv6. */
export interface ClusterMapState {
  myself: number;
  /** Ours; we, if we are one; -1: we know none. */
  primary: number;
  up: boolean;
  /** By slot; -1: nobody. */
  owners: Int16Array;
  /** Slot and node, in turns. */
  migrating: readonly number[];
  importing: readonly number[];
  endpoints: readonly string[];
}

/** native/core/state/acl.h; names of users and patterns are latin1 bytes. */
export interface CompiledSelector {
  allCommands: boolean;
  allKeys: boolean;
  allChannels: boolean;
  allDatabases: boolean;
  /** By Command.id: 1 if it is allowed. */
  commands: Uint8Array;
  /** Command.id with the first arguments that it is allowed with. */
  firstArguments: readonly [number, readonly string[]][];
  /** access: 1 read, 2 write, 3 both. */
  keys: readonly { pattern: string; access: number }[];
  channels: readonly string[];
  databases: readonly number[];
}

export interface CompiledUser {
  name: string;
  enabled: boolean;
  /** Any password is right. */
  nopass: boolean;
  /** SHA-256 in hexadecimal. */
  passwords: readonly string[];
  /** The root selector first. */
  selectors: readonly CompiledSelector[];
}

export interface NativeServer {
  /** Returns what is wrong with the table: handlers missing or surplus on either side. */
  loadCommands(commands: NativeCommand[]): string[];
  renameCommand(from: string, to: string): boolean;
  /** False: the data plane has no such setting. */
  setting(name: string, value: unknown): boolean;
  /** Has SORT ... ALPHA follow a locale; '' is that of the environment. False: there is none of that name. */
  collate(locale: string): boolean;
  listenTcp(
    host: string,
    port: number,
    backlog: number,
    mptcp: boolean,
    mark: number,
    tls: boolean,
  ): ListenResult;
  listenUnix(path: string, mode: number, group: string, backlog: number): ListenResult;
  closeListeners(kind: 'tcp' | 'tls'): void;
  /** Reads the files anew. '' or why nothing has changed. */
  tls(what: 'configure', options: TlsOptions): string;
  /** What is asked of the certificates of those who connect from now on: tls-auth-clients, tls-auth-clients-user. */
  tls(what: 'clients', certificate: 'yes' | 'no' | 'optional', names: 'CN' | 'URI' | 'off'): void;
  /** Periodic work on data and connections: one round now, and from then on `hz` a second. */
  cron(hz: number): void;
  /**
   * The number of changes since the last save, null while data are loaded. Undefined: DEBUG PAUSE-CRON holds up all
   * periodic work.
   */
  changes(): number | null | undefined;
  /** Writes all databases to a file while everything else waits. undefined: it is written and synced. */
  saveNow(path: string, options: SaveFileOptions): SaveFailure | undefined;
  /** Loads a file. '' as the result: it takes more than a moment, and the control event `loaded` tells how it ended. */
  loadRdb(path: string, options: LoadOptions): LoadAnswer;
  loading(): LoadFigures;
  /** So many changes, or all that there are, are on disk. */
  saved(changes: number): void;
  /**
   * Begins to write what all databases hold now while the loop goes on. Returns a number, with which the control event
   * `saved` begins: "<number> ok", "<number> <operation> <why>" or "<number> unstorable <db> <key>".
   */
  beginSave(path: string, options: SaveFileOptions): number | SaveFailure;
  cancelSave(save: number): void;
  /** How many keys are to be written, and how many have been. */
  saveProgress(save: number): { keys: number; delivered: number };
  /** As beginSave, into the connections of replicas. `dataset-read` tells when all of it has been read. */
  beginSync(clients: readonly number[], options: SaveFileOptions): number | SaveFailure;
  // native/addon/server_replication.cc
  replication(what: 'state'): HistoryFigures;
  replication(what: 'replicas'): ReplicaFigures[];
  /** What a client said with REPLCONF. undefined: it has gone. */
  replication(what: 'link', client: number): ReplicaFigures | undefined;
  /** shift: what is recorded follows so many bytes more of the history. */
  replication(what: 'record-from' | 'set-offset' | 'shift', offset: number): void;
  replication(what: 'stop-recording' | 'close-pipe' | 'ping' | 'forget-db'): void;
  /** It is a replica from now on. */
  replication(what: 'attach', client: number, oldProtocol: boolean): void;
  /** held: the stream waits for its first ACK. */
  replication(what: 'stage', client: number, stage: ReplicaStage, held: boolean): void;
  /** Its stream begins behind so many bytes. How many follow; -1: they are not kept. */
  replication(what: 'stream', client: number, offset: number): number;
  /** What a client that brought a data set and is gone had left of the stream: bytes, or -1; it is kept until released. */
  replication(what: 'place', client: number): number;
  replication(what: 'release', client: number): void;
  /** It begins where that of another replica does, which waits for the same save. */
  replication(what: 'stream-like', client: number, other: number): void;
  /** Besides the stream. */
  replication(what: 'send', client: number, bytes: string): void;
  /** undefined, or why the file cannot be sent. */
  replication(what: 'send-file', client: number, path: string): string | undefined;
  replication(what: 'close' | 'close-after-reply', client: number): void;
  /** So many replicas are good enough for min-replicas-to-write. */
  replication(what: 'good', count: number): void;
  replication(what: 'role', replica: boolean, address: string): void;
  /** Writes, or as CLIENT PAUSE everything. */
  replication(what: 'pause' | 'unpause', why: 'failover' | 'shutdown' | 'client'): void;
  /** Blocked clients have to look elsewhere: the server becomes a replica. */
  replication(what: 'turn-away-blocked'): void;
  /** Replicas are to tell their offsets. */
  replication(what: 'ask'): void;
  /** A command for replicas. */
  replication(what: 'append', argv: readonly string[]): void;
  /** The event replica-acked comes with every acknowledgement. */
  replication(what: 'tell-acks', all: boolean): void;
  // native/addon/server_link.cc: connections that we open. The control event `link` tells what becomes of one: its number,
  // then `connected`, `line`, `received`, `unwritable`, `full` or `failed`, then a text.
  /** Its number, or why it cannot be. */
  link(what: 'open', target: LinkTarget): number | string;
  /** line: the next one is wanted; otherwise what arrives waits. */
  link(what: 'close' | 'line', link: number): void;
  link(what: 'write', link: number, bytes: string): void;
  /** Takes the descriptor. A data set of so many bytes, or up to a mark. */
  link(what: 'receive-file', link: number, fd: number, length: number, mark: string): void;
  /** The same to the loader: `loaded` tells how it ended. False: it cannot begin. */
  link(what: 'receive-load', link: number, options: PushedLoadOptions, length: number, mark: string): boolean;
  link(what: 'cancel-load' | 'take-aside' | 'drop-aside' | 'acknowledge'): void;
  /** What arrives is kept here, up to so many bytes. */
  link(what: 'buffer', link: number, limit: number): void;
  /** Bytes read, those that are kept, and seconds since the last read. undefined: it is closed. */
  link(what: 'progress', link: number): { received: number; buffered: number; idle: number } | undefined;
  /** Who is there is our primary from now on. The client that it is; 0: it has gone. */
  link(what: 'obey', link: number, db: number): number;
  /** That client; idle: seconds; ahead: bytes that it has sent and that are not executed. undefined: it is not connected. */
  link(what: 'primary'): { id: number; idle: number; ahead: number } | undefined;
  link(what: 'empty', lazily: boolean): void;
  // native/addon/server_cluster.cc
  cluster(what: 'map', state: ClusterMapState): void;
  /** Of a slot in all databases. */
  cluster(what: 'keys', slot: number): number;
  /** Pairs of a first and a last slot. */
  cluster(what: 'with-keys', ranges: readonly number[]): number[];
  cluster(what: 'has-keys'): boolean;
  /** Over what a client speaks with us. */
  cluster(what: 'asker', client: number): { tls: boolean; ipv6: boolean };
  /** The running command goes to replicas as it is. */
  cluster(what: 'replicate-command'): void;
  /** Their keys are deleted between turns, and replicas told so. */
  cluster(what: 'sweep', slots: readonly number[]): void;
  /** Keys of these slots are hidden from all who do not name them (native/core/keyspace/database.h), or not any more. */
  cluster(what: 'hide', slots: readonly number[], hidden: boolean): void;
  /** What is left to be swept goes at once. */
  cluster(what: 'finish-sweeps'): void;
  /** What the file that was loaded last says of slots that are changing hands. */
  cluster(what: 'loaded'): { imports: SlotImportRecord[]; open: string };
  /** The running command, or one of our own, goes to replicas and the AOF. */
  cluster(what: 'propagate-command'): void;
  cluster(what: 'propagate', argv: readonly string[]): void;
  /** The client brings slots from now on. */
  cluster(what: 'import', client: number): void;
  // native/core/engine/slot_export.h; a client that is gone is none of an export.
  /** What the link is from now on; 0: it is gone. */
  cluster(what: 'export-client', link: number): number;
  /** '' or the text of errno. The control event `slot-export` tells "<client> snapshot" and "<client> low <bytes>". */
  cluster(what: 'export', client: number, slots: readonly number[], mark: string): string;
  cluster(what: 'export-send', client: number, bytes: string): void;
  cluster(what: 'export-await', client: number, bytes: number): void;
  cluster(what: 'export-applied', client: number, place: number): void;
  cluster(what: 'export-gate' | 'export-end' | 'close-client', client: number): void;
  cluster(what: 'export-rest', client: number): number;
  cluster(what: 'select-zero', client: number): void;
  cluster(what: 'bytes-received', client: number): number;
  /** To the clients of this server. */
  cluster(what: 'publish', channel: Buffer, message: Buffer, sharded: boolean): void;
  /** '': the file is this server's alone until it stops; 'busy': it is another's; or the text of errno. */
  cluster(what: 'lock', path: string): string;
  // native/addon/server_script.cc: programs inside the server (src/scripting)
  /** Makes a function that runs a command for the program that runs; text: see FunctionEngine in src/scripting/program.ts. */
  scriptCaller(text: false): (...argv: string[]) => ReplyValue;
  scriptCaller(text: true): (...argv: CommandArgument[]) => ReplyValue;
  /** Must be called once, before the first command. */
  script(what: 'supervise', supervisor: ScriptSupervisor): void;
  /** Calls `work` with the watchdog's interrupts on. Returns undefined if it was terminated. */
  script<T extends NonNullable<unknown>>(what: 'watch', work: () => T): T | undefined;
  /** From now on a full heap raises V8's limit instead of aborting the process. */
  script(what: 'grow-heap'): void;
  /** Sets the bytes of JavaScript heap that count in used_memory. */
  script(what: 'retained', bytes: number): void;
  /** Whether the running command comes from our primary or from a file. */
  script(what: 'replaying'): boolean;
  /** For CommandArgument. */
  script(what: 'words'): string[];
  /** Clients can call it: a script by its digest, a function by its name in any case. flags: those of src/scripting/flags.ts. */
  script(what: 'declare', kind: ProgramKind, name: string, number: number, flags: number): void;
  script(what: 'forget', kind: ProgramKind, name: string): void;
  /** Of the replies that the running program gets. */
  script(what: 'resp', version: 2 | 3): void;
  /** Who gets what the running program changes: 1 the append-only file, 2 replicas, 3 both. */
  script(what: 'replicate', whom: number): void;
  /** Whether its caller may run a command; undefined: there is none of that name. */
  script(what: 'may-run', argv: readonly string[]): boolean | undefined;
  /** written: it has changed data for good. */
  script(what: 'state'): { written: boolean; fromPrimary: boolean };
  /** The command that called the program that runs; undefined: none does. */
  script(what: 'called-by'): string[] | undefined;
  /** Answers everybody else that a script, or a function, runs too long; '': not any more. */
  script(what: 'busy', kind: 'script' | 'function' | ''): void;
  /** Sources of function libraries, as files have them. */
  script(what: 'libraries'): string[];
  script(what: 'libraries', sources: readonly string[]): void;
  script(what: 'add-library' | 'remove-library', source: string): void;
  /** FUNCTION DUMP, and back: the sources, or what is wrong with the payload. */
  script(what: 'dump'): string;
  script(what: 'undump', payload: string): string[] | string;
  /** Also commands that are not for programs. */
  script(what: 'allow-all', whether: boolean): void;
  // native/addon/server_debugger.cc
  /** What the client of the running command sends, after at most so many ms: '' nothing yet; null: it has gone. */
  debugger(what: 'read', clientId: number, waitMs: number): string | null;
  /** Sends bytes at once. What the command replies comes behind them. */
  debugger(what: 'write', clientId: number, bytes: string): void;
  /** Whether its next script is to be debugged: it may not call one by its digest. */
  debugger(what: 'expect', clientId: number, whether: boolean): void;
  /** Its connection ends with the reply. */
  debugger(what: 'close', clientId: number): void;
  /** From now on nobody hears of changes, and 'undo' takes them back. False: it cannot be done now. */
  debugger(what: 'rehearse'): boolean;
  debugger(what: 'undo'): void;
  // native/addon/server_acl.cc
  /** Closes subscribers that could not subscribe any more. */
  acl(what: 'set', user: CompiledUser): void;
  /** Closes the clients that are this user. */
  acl(what: 'remove', name: string): void;
  /** Hides argument i of the running command from logs. */
  redact(argument: number): void;
  /** Gives a waiting client its encoded reply. Nothing happens if the client has gone. */
  answerTask(clientId: number, taskId: number, reply: string): void;
  /** Stops accepting, reading and executing, beginning with the request after the running one. */
  halt(): void;
  /** halt(), and closes every connection without sending its pending replies. */
  dropConnections(): void;
  /** Connects a client that may run every command. Returns its end of a socket pair, or a negated errno. */
  connectLocal(): number;
  stop(): void;
  stats(): NativeStats;
  resetStats(): void;
  commandStats(): CommandStatsRow[];
  /** Of the commands whose latency was recorded. */
  histograms(percentiles: readonly number[]): HistogramRow[];
  /** Figures for which every client is asked, by their INFO names. */
  clientStats(): Record<string, number>;
  memory(): NativeMemory;
  /** Gives memory that is not in use back to the system; returns the bytes. */
  purge(): number;
  /** Who a client is, for the log; '' if it has gone. */
  identity(clientId: number): string;
  /** [db, keys, expires, avg ttl ms, hashes that have fields with a deadline] of databases that have keys. */
  keyspace(): [number, number, number, number, number][];
  commandlog(what: 'get', type: number, count: number): CommandLogRow[];
  commandlog(what: 'len', type: number): number;
  commandlog(what: 'reset', type: number): void;
  commandlog(what: 'trim', type: number, length: number): void;
  latency(what: 'all'): LatencyRow[];
  latency(what: 'reset', event?: string): number;
  latency(what: 'add', event: string, ms: number): void;
  // The append-only file: native/core/persist/aof_writer.h, native/core/engine/aof_loader.h
  /** Takes a descriptor that is open for appending. False: the last command of the present file is torn. */
  aof(what: 'open', fd: number): boolean;
  /** False: it failed, and the fsync policy allows no going on. */
  aof(what: 'flush' | 'sync'): boolean;
  aof(what: 'stop' | 'discard' | 'forget-errors' | 'empty'): void;
  aof(what: 'saving', whether: boolean): void;
  aof(what: 'flush-sleep', us: number): void;
  /** Clients get -LOADING, and nothing expires. */
  aof(what: 'loading', whether: boolean, totalBytes: number): void;
  aof(what: 'state'): AofWriterState;
  /** The file is read from the descriptor's position, which is `offset`; the descriptor is given away. */
  loadAofBegin(fd: number, offset: number): void;
  loadAofRun(us: number): AofLoadStep;
  // DEBUG
  /** Hexadecimal digest of the dataset, or of one key's value. */
  debug(what: 'digest', db?: number, key?: string): string;
  debug(what: 'object', db: number, key: string, fast?: boolean): string | undefined;
  debug(what: 'populate', db: number, count: number, prefix: string, size: number): void;
  debug(what: 'htstats', db: number, full: boolean): string;
  /** False: the value is not kept in a hash table. */
  debug(what: 'htstats-key', db: number, key: string, full: boolean): string | false | undefined;
  /** The set of SIMD kernels in use, then all that run here; with a name (or `auto`) that one is chosen before. */
  debug(what: 'simd', name?: string): string[] | undefined;
  /** Stops the loop for so many microseconds. */
  debug(what: 'sleep', us: number): void;
  debug(what: 'quicklist-packed-threshold', bytes: number): void;
  debug(what: 'glob-test'): void;
  /** Does not return. how: segfault, panic, assert, oom. */
  debug(what: 'crash', how: string): void;
  /** A switch: active-expire, pause-cron, reply-buffer-resizing, dict-resizing, skip-checksum-validation. */
  debug(what: string, on: boolean): void;
}

/** Figures of the values of one type in one database; sizes in bytes. */
export interface RdbProfile {
  readonly keys: number;
  readonly expires: number;
  readonly expired: number;
  readonly keyBytes: number;
  readonly elements: number;
  readonly elementBytes: number;
  readonly mostElements: number;
  readonly longestElement: number;
  readonly elementsP99: number;
  readonly elementsP90: number;
  readonly elementsP50: number;
  readonly sizeP99: number;
  readonly sizeP90: number;
  readonly sizeP50: number;
}

/** What the check of an RDB file has found: native/core/persist/rdb_check.h. */
export interface RdbFindings {
  readonly verdict: 'sound' | 'bad' | 'broken';
  /** Lines, one character per byte. */
  readonly text: string;
  readonly offset: number;
  readonly strangeVersion: boolean;
  readonly keys: number;
  readonly expires: number;
  readonly expired: number;
  readonly functions: number;
  readonly scripts: number;
  /** By database, then by type: string, list, set, zset, hash, module, stream. */
  readonly profiles: readonly (readonly RdbProfile[])[];
}

/** What only native code can do to the process. */
export interface ProcessCalls {
  /**
   * Sends one datagram to a Unix socket; a path that begins with `@` is in the abstract namespace.
   * False when it could not be delivered.
   */
  unixDatagramSend(path: string, data: string): boolean;
  /** setrlimit(RLIMIT_NOFILE) of both limits; '' or the text of errno. */
  setOpenFilesLimit(limit: number): string;
  /** What ps shows as the command line; bytes. False: there is no room for it. */
  setTitle(title: string): boolean;
  /** Where reports of signals go ('' is standard output); fatal: whether signals that end the process are reported. */
  installCrashReport(logfile: string, version: string, fatal: boolean): void;
  /** Has the stack logged after so many ms unless it is set again before; 0: no longer. */
  setWatchdog(ms: number): void;
  /** prctl(PR_SET_THP_DISABLE); true on success. */
  disableTransparentHugePages(): boolean;
  /** Large objects of the whole process from malloc's heap rather than from mappings of their own. */
  keepLargeObjectsInHeap(): void;
  /** JavaScript may use most of this thread's stack, not just the 984 KB that V8 takes. */
  deepenStack(): void;
  /** Where a thread may run; '' or the text of errno. */
  setThreadCpus(thread: 'main' | 'background', cpus: number[]): string;
}

export interface Addon extends ProcessCalls {
  NativeServer: new (options: NativeOptions, callbacks: NativeCallbacks) => NativeServer;
  /** Replaces this process by another program; returns the text of errno if that failed. */
  execute(path: string, argv: readonly string[]): string;
  /** 16 latin1 bytes, or '' for any seed. The first call in the process decides. False: a different seed is in use. */
  claimHashSeed(bytes: string): boolean;
  /** See descriptors.ts. Returns a descriptor, or a negated errno. */
  openDescriptor(path: string, flags: number): number;
  closeDescriptor(fd: number): void;
  /** µs of system and user time: of the process, of its ended children, of this thread. */
  cpuUsage(): [number, number, number, number, number, number];
  /** The clock that measures durations, as Valkey names it. */
  clockName(): string;
  compilerVersion: string;
  /** Bytes (latin1) as text, and back (native/core/base/text.h). */
  textOf(bytes: string): string;
  bytesOf(text: string): string;
  /** Reads an RDB file to its end; undefined when it cannot be opened. profiled: figures of values are kept. */
  checkRdb(path: string, profiled: boolean): RdbFindings | undefined;
}

let addon: Addon | undefined;

/** @throws AddonError when the addon cannot be loaded. */
export function openAddon(): Addon {
  addon ??= loadAddon() as Addon;
  return addon;
}

/** The decisions that native/addon/script_watchdog.h leaves to TypeScript. */
export interface ScriptSupervisor {
  /** Called every 10 ms at an arbitrary point of a script. Returns true to terminate it. */
  interrupt(): boolean;
  /** The script was terminated, and none of its `finally` blocks has run. Returns the reply. */
  terminated(): ProgramReply;
  /** Whether the heap can take this many more bytes. */
  hasRoom(bytes: number): boolean;
}
