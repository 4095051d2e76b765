/**
 * The typed boundary to the C++ core. The declarations in this folder are the source of native/addon/bindings/generated.h
 * and native/core/state/events.h: run `npm run bindings` after changing them.
 */

import type { AclBinding } from './acl.js';
import type { AofBinding } from './aof.js';
import type { BenchmarkBinding } from './benchmark.js';
import type { BusBinding } from './bus.js';
import type { ClusterBinding } from './cluster.js';
import type { CommandlogBinding } from './commandlog.js';
import type { CommandsBinding } from './commands.js';
import type { CompressionBinding } from './compression.js';
import type { DebugBinding } from './debug.js';
import type { DebuggerBinding } from './debugger.js';
import type { DirectMethods, ReplyFactories, ReplyQueue } from './direct.js';
import type { DurableBinding } from './durable.js';
import type { NativeEvent } from './events.js';
import type { FilesBinding } from './files.js';
import type { ImportBinding } from './import.js';
import type { InfoBinding } from './info.js';
import type { JournalBinding } from './journal.js';
import type { LatencyBinding } from './latency.js';
import type { LinksBinding } from './links.js';
import { loadAddon } from './load.js';
import type { LuaBinding } from './lua.js';
import type { MemoryBinding } from './memory.js';
import type { MigrationBinding } from './migration.js';
import type { ProcessBinding } from './process.js';
import type { RdbBinding } from './rdb.js';
import type { ReactorBinding } from './reactor.js';
import type { ReplicationBinding } from './replication.js';
import type { RoomBinding } from './room.js';
import type { ScriptsBinding } from './scripts.js';
import type { ParametersBinding, SettingsBinding } from './settings.js';
import type { StatsBinding } from './stats.js';
import type { TestingBinding } from './testing.js';
import type { TierBinding } from './tier.js';
import type { TlsBinding } from './tls.js';

export interface NativeOptions {
  databases: number;
  clustered: boolean;
  /** No application shares the thread: see native/addon/epoll_poller.h. */
  ownsThread: boolean;
  /** An application may end the process at any time, without a shutdown. */
  embedded?: boolean;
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
    tls: boolean,
    ipv6: boolean,
    argc: number,
    joined: string,
  ): string | undefined;
  /**
   * Runs a script or function. Its keys, and then its other arguments, are in `joined` and `offsets`.
   * `number` is the ID given to `scripts.declare`, or -1 for EVAL, whose source and key count precede the keys.
   * Returns an integer, a bulk string, or the text of an EncodedReply. For the last it sets `offsets[0]` to 1, otherwise to 0,
   * which costs less than reading a property.
   */
  program(
    number: number,
    clientId: number,
    resp: 2 | 3,
    keys: number,
    count: number,
    joined: string,
  ): string | Buffer | number;
  /** Follows an upcall that returned undefined: the client waits for `answerTask`. */
  task(clientId: number, taskId: number): void;
  /** 0 debug, 1 verbose, 2 notice, 3 warning. */
  log(level: number, message: string): void;
  event(event: NativeEvent): void;
  /** The end offset of each argument in `joined`. Filled before each call of `upcall` or `program`. */
  offsets: Int32Array;
}

/** One object per subsystem. Every method throws after stop(). */
export interface ServerBindings {
  readonly acl: AclBinding;
  readonly aof: AofBinding;
  readonly bus: BusBinding;
  readonly cluster: ClusterBinding;
  readonly commandlog: CommandlogBinding;
  readonly commands: CommandsBinding;
  readonly debug: DebugBinding;
  readonly debugger: DebuggerBinding;
  readonly durable: DurableBinding;
  readonly tier: TierBinding;
  readonly compression: CompressionBinding;
  readonly info: InfoBinding;
  readonly journal: JournalBinding;
  readonly latency: LatencyBinding;
  readonly links: LinksBinding;
  readonly memory: MemoryBinding;
  readonly migration: MigrationBinding;
  readonly room: RoomBinding;
  readonly parameters: ParametersBinding;
  readonly rdb: RdbBinding;
  readonly reactor: ReactorBinding;
  readonly replication: ReplicationBinding;
  readonly scripts: ScriptsBinding;
  readonly settings: SettingsBinding;
  readonly stats: StatsBinding;
  readonly testing: TestingBinding;
  readonly tls: TlsBinding;
}

export interface NativeServer extends ServerBindings, DirectMethods {
  /** Closes all sockets and frees the data. A second call does nothing. */
  stop(): void;
}

export interface Addon extends BenchmarkBinding, FilesBinding, ImportBinding, LuaBinding, ProcessBinding {
  NativeServer: new (options: NativeOptions, callbacks: NativeCallbacks) => NativeServer;
  /** Converts between latin1 byte strings and text (native/core/base/strings/text.h). */
  textOf(bytes: string): string;
  bytesOf(text: string): string;
  createReplyQueue(factories: ReplyFactories): ReplyQueue;
}

let addon: Addon | undefined;

/** @throws AddonError when the addon cannot be loaded. */
export function openAddon(): Addon {
  addon ??= loadAddon() as Addon;
  return addon;
}
