/**
 * The context of a command handler written in TypeScript: its server, and the client that sent the command.
 */

import type { Acl } from '../acl/acl.js';
import type { Log } from '../base/log.js';
import type { Reply, RespVersion } from '../base/reply.js';
import type { Cluster } from '../cluster/cluster.js';
import type { CommandTable } from '../commands/registry.js';
import type { ShutdownFlags } from '../config/shutdown-flags.js';
import type { Group } from '../group/group.js';
import type { ShardNode } from '../node/shard-node.js';
import type { SharedUsers } from '../node/shared-users.js';
import type { ObservedServer } from '../observability/source.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import type { Journal } from '../persistence/journal/journal.js';
import type { Rdb } from '../persistence/rdb.js';
import type { Replication } from '../replication/replication.js';
import type { Programs } from '../scripting/programs.js';
import type { ClusterSearch } from '../search/cluster-search.js';

/** The part of the server that the COMMAND handlers need. */
export interface CommandTableContext {
  readonly commands: CommandTable;
}

/** The interface for requesting and aborting a shutdown. */
export interface ShutdownControl {
  /** `client`: describes the requesting client for the log; null for a signal. */
  request(flags: ShutdownFlags, client: string | null): ShutdownOutcome;
  /** Resolves if the draining shutdown fails or is aborted. */
  failure(): Promise<void>;
  /** False: there was nothing to abort. */
  abort(): boolean;
  /** The longest that the current shutdown will still wait for replicas; null if none is in progress. */
  readonly remainingMs: number | null;
}

/** The state and subsystems of a running server that handlers can use. */
export interface ServerContext extends CommandTableContext, ObservedServer {
  readonly log: Log;
  readonly shutdown: ShutdownControl;
  /** Stops the server, gracefully or as in a crash, and restarts it after a delay. False: it failed, and the server keeps running. */
  readonly restart: (gracefully: boolean, delayMs: number) => boolean;
  readonly acl: Acl;
  readonly users: SharedUsers;
  readonly aof: AppendOnlyFile;
  readonly backup: NonNullable<ObservedServer['backup']> & { request(): number | null };
  readonly journal: Journal;
  readonly rdb: Rdb;
  readonly replication: Replication;
  readonly programs: Programs;
  /** null: cluster mode is off. */
  readonly cluster: Cluster | null;
  readonly search: ClusterSearch | null;
  /** null: this server is not a node of a failover group. */
  readonly group: Group | null;
  /** Either of the two. */
  readonly node: ShardNode | null;
}

export interface ClientContext {
  readonly id: number;
  readonly resp: RespVersion;
  readonly db: number;
  /** Connected through a Unix socket or the loopback interface. */
  readonly local: boolean;
  /**
   * The client can wait for a deferred reply, because the command is not part of a transaction or a script.
   */
  readonly mayBlock: boolean;
  /**
   * Whether the connection uses TLS. In a script, this and `ipv6` describe the client that called the script.
   */
  readonly tls: boolean;
  readonly ipv6: boolean;
}

export interface CommandCall<S extends CommandTableContext = ServerContext> {
  readonly server: S;
  readonly client: ClientContext;
}

/**
 * Runs a command and returns its reply. `args` is the whole argument vector including the command's name, as latin1 byte strings;
 * its length has been checked against the command's arity. Returning a promise blocks only this client, and requires
 * `client.mayBlock`.
 */
export type TsHandler = (call: CommandCall, args: string[]) => Reply | Promise<Reply>;

/** `exited`: the server ends. `draining`: it waits for lagging replicas first. `failed`: it keeps serving. */
export type ShutdownOutcome = 'exited' | 'draining' | 'failed';
