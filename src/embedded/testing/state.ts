/** Captures and restores everything about a server that commands can change, apart from the state of each connection. */
import { ServerError } from '../../base/server-error.js';
import { IMMUTABLE, type Parameter } from '../../config/parameter.js';
import { parameters } from '../../config/parameters.js';
import { formatValue, type Value } from '../../config/values.js';
import { resetStatistics } from '../../handlers/config.js';
import type { Subscription } from '../../native/testing.js';
import type { Server } from '../../server/server.js';

const COMMAND_LOGS = [0, 1, 2];

/** Plain data, so that it can be sent from a worker. */
export interface ServerState {
  /** Keys, search indexes and function libraries. Null: none. */
  readonly rdb: Uint8Array | null;
  /** The parameters that differ from those at the start. */
  readonly config: ReadonlyMap<string, string>;
  /** Users and roles, as in an ACL file. */
  readonly acl: string;
  readonly scripts: readonly string[];
  readonly subscriptions: readonly Subscription[];
  /** The run that the clients of `subscriptions` belong to. */
  readonly runId: string;
}

/**
 * A reset restores everything. A rewind keeps what clients that stay connected remember, and would not set up again: their
 * subscriptions, the scripts that they have sent, and their positions in streams.
 */
export type Restoration = 'reset' | 'rewind';

function refusal(reason: string): ServerError {
  return new ServerError('ERR_KVASIR_SNAPSHOT', reason);
}

export class StateKeeper {
  readonly #server: Server;
  #initialValues = new Map<Parameter, Value>();
  #initialAcl = '';
  #startedAsReplica = false;

  constructor(server: Server) {
    this.#server = server;
  }

  /** Notes the state that a reset without a snapshot returns to. */
  started(): void {
    const { acl, config, replication } = this.#server;
    const changeable = (parameters as readonly Parameter[]).filter(({ flags }) => (flags & IMMUTABLE) === 0);
    this.#initialValues = new Map(changeable.map((parameter) => [parameter, config.raw(parameter)]));
    this.#initialAcl = acl.fileText();
    this.#startedAsReplica = replication.following;
  }

  capture(): ServerState {
    const { acl, native, programs, replication, runId } = this.#server;
    this.#checkSupported();
    if (replication.following)
      throw refusal('A replica has no data of its own. Take the snapshot on its primary.');
    this.#checkIdle();
    const rdb = native.rdb.saveToMemory();
    if ('operation' in rdb) throw refusal(`The snapshot failed in ${rdb.operation}: ${rdb.error}`);
    return {
      rdb,
      config: this.#changedParameters(),
      acl: acl.fileText(),
      scripts: programs.scripts.sources(),
      subscriptions: native.testing.subscriptions(),
      runId,
    };
  }

  /** `setClock` is called once nothing can be refused, and before the data are replaced. */
  restore(wanted: ServerState | null, how: Restoration, setClock: () => void): void {
    const server = this.#server;
    const { acl, native, programs, replication } = server;
    const state = wanted ?? this.#empty();
    this.#checkSupported();
    if (replication.following) replication.replicaSide.unfollow();
    this.#checkIdle();
    // The settings come first, because they decide the encodings of the loaded values.
    this.#restoreConfig(state.config);
    if (how === 'reset')
      native.testing.setSubscriptions(state.runId === server.runId ? state.subscriptions : []);
    if (acl.fileText() !== state.acl) {
      const error = acl.replace(state.acl, 'the snapshot');
      if (error !== null) throw refusal(error);
      server.users.autosave();
    }
    native.testing.unpause();
    setClock();
    this.#replaceData(state.rdb);
    programs.scripts.replace(
      how === 'reset' ? state.scripts : [...state.scripts, ...programs.scripts.sources()],
    );
    native.testing.rewindStreamFollowers(how === 'rewind');
    resetStatistics(server);
    for (const type of COMMAND_LOGS) native.commandlog.reset(type);
    native.latency.reset();
    acl.log.reset();
  }

  #empty(): ServerState {
    return { rdb: null, config: new Map(), acl: this.#initialAcl, scripts: [], subscriptions: [], runId: '' };
  }

  #checkSupported(): void {
    const { cluster, config } = this.#server;
    if (cluster === null && !this.#startedAsReplica && !config.bool('durable-replication')) return;
    throw refusal(
      'snapshot() and reset() need a standalone primary without durable-replication. Empty other servers with FLUSHALL.',
    );
  }

  #checkIdle(): void {
    const { loading, native, replication } = this.#server;
    if (loading || native.rdb.loading().aside) throw refusal('The server is loading data.');
    if (replication.failingOver) throw refusal('The server is failing over.');
  }

  #changedParameters(): Map<string, string> {
    const changed = new Map<string, string>();
    for (const [parameter, initial] of this.#initialValues) {
      const value = this.#server.config.raw(parameter);
      if (value === initial) continue;
      const text = formatValue(parameter, value);
      if (text !== formatValue(parameter, initial)) changed.set(parameter.name, text);
    }
    return changed;
  }

  #restoreConfig(wanted: ReadonlyMap<string, string>): void {
    const present = this.#changedParameters();
    const pairs: [string, string][] = [];
    for (const [parameter, initial] of this.#initialValues) {
      const text = wanted.get(parameter.name);
      if (text !== present.get(parameter.name))
        pairs.push([parameter.name, text ?? formatValue(parameter, initial)]);
    }
    const error = pairs.length === 0 ? null : this.#server.config.set(pairs, { loading: false, local: true });
    if (error !== null) throw refusal(`The settings cannot be restored: ${error}`);
  }

  /** Takes the steps of a replica's full sync, so that the AOF, running saves and our own replicas follow. */
  #replaceData(bytes: Uint8Array | null): void {
    const { aof, boundary, journal, native, programs, rdb, replication } = this.#server;
    if (
      bytes !== null &&
      !native.rdb.stageFromMemory(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length))
    ) {
      native.links.discardLoaded();
      throw refusal('The snapshot cannot be loaded. The log has the reason.');
    }
    aof.stopForSync();
    rdb.cancelForFullSync();
    replication.primarySide.dropReplicas();
    replication.history.renew();
    // An unchanged library is compiled again too, which resets its variables.
    programs.functions.flush();
    if (bytes === null) native.links.clearDataset(false);
    else native.links.swapInLoaded();
    rdb.loader.swappedIn();
    if (journal.isOn && !rdb.save()) journal.synced(false);
    boundary.watch('the AOF restart', 'stop', aof.restartAfterSync(null));
  }
}
