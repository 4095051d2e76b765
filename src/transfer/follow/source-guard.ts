/**
 * Keeps a source shard from relying on the importer, which attaches like a replica but has no copy that could
 * be promoted.
 *
 * Kvasir is told so with REPLCONF observer. Any other server gets no acknowledgements (see PsyncLink), which
 * keeps the importer out of WAIT and FAILOVER. This class polls such a server for the cases that a mere
 * connection affects, such as a shutdown or min-replicas-to-write.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Fields } from '../../base/info-text.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { Shard } from '../server/shard.js';
import { PsyncLink, type SyncRequest } from './psync-link.js';

const POLL_INTERVAL_MS = 100;
const DEFAULT_MAX_LAG = 10;
/**
 * The listening port to announce if Sentinel monitors the source. Sentinel remembers every replica that INFO
 * has ever listed, unless the replica's port is invalid.
 */
const PORT_HIDDEN_FROM_SENTINEL = -1;
const NEEDED_FOR_WRITES = 'would accept writes only because it counts the importer for min-replicas-to-write';

export class SourceGuard {
  /** The assumed min-replicas-to-write of a source that forbids CONFIG GET. */
  #assumedMinReplicas: number | undefined;
  #warnedOfFailover = false;
  #closed = false;
  #poller: Shard | null = null;

  private constructor(
    readonly shard: Shard,
    private readonly knowsObservers: boolean,
    private readonly announcedPort: number,
    private readonly warn: (line: string) => void,
  ) {}

  static async of(shard: Shard, warn: (line: string) => void): Promise<SourceGuard> {
    const knowsObservers = !(await shard.refuses(['REPLCONF', 'observer', 0]));
    const [, sentinels] = await shard.list(['PUBSUB', 'NUMSUB', '__sentinel__:hello']);
    return new SourceGuard(
      shard,
      knowsObservers,
      Number(sentinels) > 0 ? PORT_HIDDEN_FROM_SENTINEL : 0,
      warn,
    );
  }

  /** Why the importer must not attach now, or null. */
  async obstacle(): Promise<string | null> {
    if (this.knowsObservers) return null;
    const missing = await this.#missingReplicas(this.shard, await this.shard.info('replication'));
    return missing === 1 ? `${this.shard.name} ${NEEDED_FOR_WRITES}.` : null;
  }

  openLink(request: SyncRequest, cancel?: Promise<never>): Promise<PsyncLink> {
    return PsyncLink.open(this.shard.connection, this.announcedPort, request, cancel);
  }

  /** Rejects when the importer has to disconnect, and stays pending otherwise. */
  async watch(): Promise<never> {
    const { address, access } = this.shard.connection;
    while (!this.knowsObservers && !this.#closed) {
      try {
        this.#poller ??= await Shard.open(address, access);
        if (!this.#closed) await this.#poll(this.#poller);
      } catch (error) {
        // Ignore connection errors. The Follower decides whether the source is lost.
        if (!(error instanceof NodeError)) throw error;
        this.#disconnect();
      }
      await sleep(POLL_INTERVAL_MS, undefined, { ref: false });
      if (this.#closed) this.#disconnect();
    }
    return new Promise(() => {});
  }

  close(): void {
    this.#closed = true;
    this.#disconnect();
  }

  #disconnect(): void {
    this.#poller?.connection.close();
    this.#poller = null;
  }

  async #poll(shard: Shard): Promise<void> {
    const [server, info] = await Promise.all([shard.info('server'), shard.info('replication')]);
    // A shutdown pauses writes until every replica has acknowledged them, or has gone.
    if ('shutdown_in_milliseconds' in server) throw new ToolError(`${shard.name} is shutting down.`);
    if (info.role !== 'master') return;
    // At offset 0, the importer looks caught up although it has acknowledged nothing. WAIT advances the
    // offset by adding a GETACK to the replication log.
    if (info.master_repl_offset === '0' && info.connected_slaves !== '0')
      await shard.request(['WAIT', 1_000_000, 1]);
    const replicas = replicaLags(info).length;
    const missing = await this.#missingReplicas(shard, info);
    const links = Number(info.connected_slaves) - replicas;
    if (missing > 0 && missing <= links)
      throw new ToolError(`${shard.name} ${NEEDED_FOR_WRITES}, so the importer has disconnected.`);
    const stuck = info.master_failover_state === 'waiting-for-sync' && replicas === 0;
    if (stuck && !this.#warnedOfFailover)
      this.warn(
        `${shard.name} has paused writes for a FAILOVER, but has no replica to promote. Run FAILOVER ABORT there.`,
      );
    this.#warnedOfFailover = stuck;
  }

  /** How many more real replicas the source needs to accept writes. */
  async #missingReplicas(shard: Shard, info: Fields): Promise<number> {
    if (info.role !== 'master' || !('min_slaves_good_slaves' in info)) return 0;
    const maxLag = Number((await shard.setting('min-replicas-max-lag')) ?? DEFAULT_MAX_LAG);
    const good = replicaLags(info).filter((lag) => lag <= maxLag).length;
    this.#assumedMinReplicas ??= Math.max(1, good);
    return Number((await shard.setting('min-replicas-to-write')) ?? this.#assumedMinReplicas) - good;
  }
}

/** The lag in seconds of each replica that has a listening port; infinite until it is online. */
function replicaLags(info: Fields): number[] {
  return Object.entries(info)
    .filter(([name, value]) => /^slave\d+$/.test(name) && /,port=[1-9]/.test(value))
    .map(([, value]) => (value.includes(',state=online') ? Number(/,lag=(\d+)/.exec(value)?.[1]) : Infinity));
}
