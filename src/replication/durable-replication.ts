/** Switches `durable-replication`, reports it in INFO, and keeps the in-sync set of a server that no controller runs. */
import { check } from '../base/check.js';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { InfoField } from '../base/info-field.js';
import type { Log } from '../base/log.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { ReplicaInfo } from '../native/replication.js';
import { ackTimeout, alarmInterval, InSyncSet } from './in-sync-set.js';
import { replicaName } from './primary-side.js';

/** How long replies may be held in addition to two node timeouts, in ms. */
const EXTRA_HOLD_TIME = 2000;
/** How long a cluster node that runs gossip waits for a disconnected replica, in ms. */
const GOSSIP_RECONNECT_TIMEOUT = 2000;

export interface DurableStatus {
  readonly mode: 'pending' | 'in-force' | 'not-in-force' | 'standalone';
  /** Why durability is not guaranteed, or not yet. */
  readonly reason: string | null;
  /** The size of the in-sync set (in-sync-set.ts). Applies only to a primary. */
  readonly inSyncReplicas: number;
  /** Whether this server is in its primary's in-sync set. Applies only to a replica under the controller. */
  readonly inSync: boolean | null;
  isInSync(replica: ReplicaInfo): boolean;
  /** Null unless a controller runs the cluster. `leader` is null while no majority of the voters is reachable. */
  readonly controller: {
    readonly voters: readonly string[];
    readonly wantedVoters: number;
    /** What holds this node or its shard up, and the safest way to end that. */
    readonly wait: { readonly reason: string; readonly advice: string } | null;
    readonly leader: string | null;
    readonly generation: number;
    /** Null except on a primary. `lags`: how far each replica is behind the quickest, in ms by node ID. */
    readonly replicas: { readonly removals: number; readonly lags: ReadonlyMap<string, number> } | null;
    /** What an election knows of this node's data. */
    readonly copy: { readonly term: number; readonly offset: number };
  } | null;
}

export interface ClusterStatus extends Pick<DurableStatus, 'mode' | 'reason' | 'inSync' | 'controller'> {
  /** Node IDs. Null unless a controller keeps the in-sync set. */
  readonly inSyncReplicas: readonly string[] | null;
}

const STANDALONE: ClusterStatus = {
  mode: 'standalone',
  reason: null,
  inSync: null,
  inSyncReplicas: null,
  controller: null,
};

interface DurableDependencies {
  boundary: ErrorBoundary;
  config: Config;
  log: Log;
  native: NativeServer;
  /** Null outside a cluster. */
  clusterStatus: () => ClusterStatus | null;
  /** A controller runs the cluster. Replies then wait, whatever this server's own setting is. */
  isControlled: () => boolean;
}

/**
 * Assigns each replica its key in the in-sync set. The key is its address, which survives a reconnection.
 * Behind a NAT, several replicas can have the same address.
 */
function assignKeys(replicas: readonly ReplicaInfo[], old: ReadonlyMap<number, string>): Map<number, string> {
  const keys = new Map([...old].filter(([client]) => replicas.some(({ id }) => id === client)));
  for (const replica of replicas) {
    if (keys.has(replica.id)) continue;
    const taken = new Set(keys.values());
    let key = replicaName(replica);
    for (let n = 2; taken.has(key); n++) key = `${replicaName(replica)} (${n})`;
    keys.set(replica.id, key);
  }
  return keys;
}

const PARAMETERS = [
  'durable-replication',
  'durable-replica-max-lag',
  'durable-replica-timeout',
  'cluster-node-timeout',
  'replica-ignore-disk-write-errors',
];

export class DurableReplication {
  readonly #deps: DurableDependencies;
  readonly #following: () => boolean;
  /** Set only on a primary without a controller. */
  #inSync: InSyncSet | null = null;
  /** The key in `#inSync` of each replica's connection, by client ID. */
  #keys = new Map<number, string>();
  /**
   * Set on a replica without a controller while the commit offset lags. `since`: when that offset last moved.
   * `overdueAt`: the end offset of the replication log when the wait timed out.
   */
  #stuck: { readonly committed: number; readonly since: number; overdueAt: number | null } | null = null;

  constructor(deps: DurableDependencies, following: () => boolean) {
    this.#deps = deps;
    this.#following = following;
    deps.config.onChange((names) => {
      if (names.some((name) => PARAMETERS.includes(name))) this.configure();
    });
  }

  get enabled(): boolean {
    return this.#deps.config.bool('durable-replication') || this.#deps.isControlled();
  }

  get #maxHoldMs(): number {
    return 2 * this.#deps.config.int('cluster-node-timeout') + EXTRA_HOLD_TIME;
  }

  configure(): void {
    const { config, isControlled, native } = this.#deps;
    // Under a controller such a replica leaves the in-sync set and disconnects, instead of exiting.
    native.parameters['replica-ignore-disk-write-errors'](
      isControlled() || config.bool('replica-ignore-disk-write-errors'),
    );
    native.durable.setEnabled(this.enabled);
    native.durable.setMaxHoldMs(this.#maxHoldMs);
    const maxLag = isControlled() ? config.int('durable-replica-max-lag') : 0;
    native.durable.setAlarmMs(alarmInterval(maxLag, config.int('durable-replica-timeout')));
    this.update();
  }

  roleChanged(): void {
    const { isControlled, native } = this.#deps;
    if (isControlled()) return;
    this.#inSync = this.#stuck = null;
    native.durable.setPrimaryAnnounces(false);
    this.update();
  }

  /** Defers update() until after the running command, whose own write may not be in the log yet. */
  updateSoon(): void {
    setImmediate(this.#deps.boundary.wrap('durable replication', 'continue', () => void this.update()));
  }

  /** Returns true if it has to be called again soon. */
  update(): boolean {
    const { config, isControlled, log, native } = this.#deps;
    if (!this.enabled || this.#following() || isControlled()) {
      this.#inSync = null;
      if (this.enabled && !isControlled()) this.#checkAnnouncements();
      return false;
    }
    const now = monotonicMs();
    this.#inSync ??= new InSyncSet([], now);
    const inSync = this.#inSync;
    const before = inSync.members;
    const timeout = config.int('cluster-node-timeout');
    // A client without a listening port only reads the log.
    const replicas = native.replication
      .replicas()
      .filter(({ stage, acknowledged, port }) => stage === 'online' && acknowledged && port > 0);
    this.#keys = assignKeys(replicas, this.#keys);
    const links = replicas.map(({ id, ackOffset }) => ({ key: this.#keys.get(id)!, client: id, ackOffset }));
    // A disconnected replica may have been promoted, and would then lack any write acknowledged without it.
    // So writes wait for that replica for the full cluster-node-timeout before it leaves the in-sync set.
    const reconnectTimeout = config.bool('cluster-enabled')
      ? Math.min(timeout, GOSSIP_RECONNECT_TIMEOUT)
      : timeout;
    const policy = {
      timeout: ackTimeout(timeout, config.int('durable-replica-timeout')),
      reconnectTimeout,
      isGone: () => false,
      mayJoin: () => true,
    };
    const progress = native.durable.stats();
    check(progress.committed <= native.replication.offset(), 'a primary commits nothing beyond its log');
    inSync.update(now, progress, links, policy);
    for (const key of inSync.confirm([])) log.warning(`Replica ${key} is no longer in sync.`);
    for (const key of inSync.members) if (!before.includes(key)) log.notice(`Replica ${key} is in sync.`);
    native.durable.require(inSync.required, inSync.copies);
    return links.length > 0 || inSync.required.length > 0;
  }

  /**
   * A replica learns the commit offset from announcements in its primary's replication log. This stops the
   * wait for announcements that never come: a primary without durable-replication sends none, although its
   * log can still contain those of an earlier primary.
   */
  #checkAnnouncements(): void {
    const { native } = this.#deps;
    const { committed, lastWrite } = native.durable.stats();
    const now = monotonicMs();
    if (committed >= lastWrite || native.links.primary() === undefined) {
      this.#stuck = null;
    } else if (this.#stuck?.committed !== committed) {
      this.#stuck = { committed, since: now, overdueAt: null };
    } else if (now - this.#stuck.since > this.#maxHoldMs) {
      // Give up only once more of the log has arrived, because a primary that sends nothing may just be
      // stalled.
      const { offset } = native.replication.state();
      this.#stuck.overdueAt ??= offset;
      if (offset > this.#stuck.overdueAt) native.durable.setPrimaryAnnounces(false);
    }
  }

  /** Null: the mode is off. */
  get status(): DurableStatus | null {
    if (!this.#deps.config.bool('durable-replication')) return null;
    const cluster = this.#deps.clusterStatus() ?? STANDALONE;
    const members = cluster.inSyncReplicas ?? this.#inSync?.members ?? [];
    const keyOf = ({ id, nodeId }: ReplicaInfo) =>
      cluster.inSyncReplicas === null ? this.#keys.get(id) : nodeId;
    return {
      ...cluster,
      inSyncReplicas: members.length,
      isInSync: (replica) => members.includes(keyOf(replica) ?? ''),
    };
  }

  infoFields(status: DurableStatus | null): InfoField[] {
    if (status === null) {
      const reason: InfoField = [
        'durable_reason',
        'the controller runs until all nodes are up and have the mode off',
      ];
      return [['durable_replication', 'off'], ...(this.#deps.clusterStatus()?.controller ? [reason] : [])];
    }
    const stats = this.#deps.native.durable.stats();
    const fields: InfoField[] = [['durable_replication', status.mode]];
    if (status.reason !== null) fields.push(['durable_reason', status.reason]);
    if (!this.#following()) fields.push(['durable_in_sync_replicas', status.inSyncReplicas]);
    if (status.inSync !== null) fields.push(['durable_in_sync', status.inSync ? 1 : 0]);
    const replicas = status.controller?.replicas;
    if (replicas) {
      const lags = [...replicas.lags].map(([id, lag]) => `${id}=${Math.round(lag)}`);
      fields.push(['durable_replica_removals', replicas.removals], ['durable_replica_lag_ms', lags.join()]);
    }
    if (status.controller !== null) {
      const { voters, wantedVoters, wait, leader, generation, copy } = status.controller;
      if (wait !== null) fields.push(['durable_waiting_for', wait.reason], ['durable_advice', wait.advice]);
      fields.push(
        ['durable_voters', voters.join(',')],
        ['durable_wanted_voters', wantedVoters],
        ['durable_leader', leader ?? ''],
        ['durable_majority', leader === null ? 0 : 1],
        ['durable_generation', generation],
        ['durable_copy_term', copy.term],
        ['durable_copy_offset', copy.offset],
      );
    }
    fields.push(
      ['durable_commit_offset', Math.max(0, stats.committed)],
      ['durable_held_clients', stats.heldClients],
      ['durable_held_bytes', stats.heldBytes],
      ['durable_waits', stats.released],
      ['durable_wait_usec', stats.waitUs],
      ['durable_recent_wait_usec', Math.round(stats.recentWaitUs)],
      ['durable_closed_clients', stats.abandoned],
    );
    return fields;
  }
}
