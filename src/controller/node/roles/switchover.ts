/** A primary's planned handover to one of its replicas. */

import type { ReplicaConnection } from '../../../shard/core.js';
import type { NodeRecord, ShardRecord } from '../../metadata/state.js';
import type { Store } from '../storage/store.js';
import { electionTimeout, failureTimeout } from '../timing.js';
import type { ControllerWorld } from '../world.js';
import type { Contacts } from './lease.js';

/** How long a switch waits for the other members, once its target has the whole log, in ms. */
const SWITCH_PATIENCE = 50;
/** How long a primary that leaves waits for its target to catch up before it prefers another, in ms. */
const TARGET_PATIENCE = 250;
const RETRY_SWITCH = 1000;
/** The time that the replicas get to test their own disks, once ours is known to fail (storage/disk-watch.ts). In ms. */
const DISK_TEST = 200;
/** How long writes stay paused for a request that cannot be withdrawn, in election timeouts. The majority may be gone for good. */
const WITHDRAWAL_TIMEOUTS = 3;

interface Switch {
  readonly to: string;
  readonly since: number;
  readonly until: number;
  /** The target has asked for it, and so is running. */
  readonly isWanted: boolean;
  pausedAt: number | null;
}

interface Replicas {
  readonly inSyncReplicas: readonly string[];
  linkOf(node: string): ReplicaConnection | undefined;
}

export class Switchover {
  #switch: Switch | null = null;
  #notBefore = 0;
  /** Since when writes have waited for the record of our copy. */
  #unsavedSince: number | null = null;
  /** Our last request, while it can be accepted. `isWithdrawn`: we wait for the shard's version to change. */
  #request: { readonly version: number; readonly at: number; isWithdrawn: boolean } | null = null;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly contacts: Contacts,
    private readonly replicas: Replicas,
  ) {}

  get isPending(): boolean {
    return this.#switch !== null;
  }

  get since(): number | undefined {
    return this.#switch?.since;
  }

  /** A write after a request that is then accepted would cost this node a full sync. */
  get pausesWrites(): boolean {
    if ((this.#switch?.pausedAt ?? null) !== null) return true;
    const { world } = this;
    return (
      this.#request !== null &&
      world.now() - this.#request.at < WITHDRAWAL_TIMEOUTS * electionTimeout(world.settings.nodeTimeout)
    );
  }

  /** The member that should take over when this node leaves. */
  get successor(): NodeRecord | undefined {
    return this.replicas.inSyncReplicas
      .flatMap((id) => this.store.state.nodes.get(id) ?? [])
      .filter(({ health, description }) => health === 'up' && !description.leaving && !description.noFailover)
      .sort(
        (a, b) =>
          Number(this.#isUnfit(a)) - Number(this.#isUnfit(b)) ||
          Number(a.description.slowDisk ?? false) - Number(b.description.slowDisk ?? false) ||
          a.description.priority - b.description.priority,
      )[0];
  }

  /** A replica outside the in-sync set joins it when a switch needs it. */
  needs(node: string): boolean {
    return node === this.#switch?.to && this.#isRunning(node, this.#switch);
  }

  /** The primary must change the shard's version, so that a request that it has given up becomes stale. */
  withdraws({ version }: ShardRecord): boolean {
    return this.#request?.version === version && this.#request.isWithdrawn;
  }

  begin(to: string, { timeout = this.world.settings.manualFailoverTimeout, isWanted = false } = {}): void {
    const since = this.world.now();
    if (this.#switch?.to === to) return;
    this.abort();
    this.#switch = { to, since, until: since + timeout, isWanted, pausedAt: null };
  }

  /** Returns false if the controller may accept the switch before its withdrawal. */
  abort(): boolean {
    this.#switch = null;
    if (this.#request !== null) this.#request.isWithdrawn = true;
    return this.#request === null;
  }

  update(shard: ShardRecord, isLeaving: boolean): void {
    if (this.#request?.version !== shard.version) this.#request = null;
    const target = this.store.state.nodes.get(this.#switch?.to ?? '');
    // A target that has begun to stop too will never take over.
    if (target?.description.leaving) this.abort();
    const needsTarget = this.#switch === null || target === undefined || this.#isUnfit(target);
    const now = this.world.now();
    this.#unsavedSince = this.store.copy.mayAppend ? null : (this.#unsavedSince ?? now);
    if (this.store.isDiskFailing && !this.store.myself!.description.leaving)
      this.#notBefore = now + DISK_TEST;
    // A primary whose fsync hangs still sends pulses, so no other node would replace it.
    const isStuck = now - (this.#unsavedSince ?? now) > failureTimeout(this.world.settings.nodeTimeout);
    if ((isLeaving || isStuck) && needsTarget && now >= this.#notBefore) {
      const successor = this.successor;
      if (successor !== undefined && (isLeaving || !successor.description.slowDisk)) this.begin(successor.id);
    }
    this.#proceed(shard, isLeaving);
  }

  /** A paused replica answers pulses, and acknowledges nothing. */
  #isUnfit(node: NodeRecord): boolean {
    const { world } = this;
    const isLate =
      this.#request === null && world.now() - (this.#switch?.pausedAt ?? Infinity) > TARGET_PATIENCE;
    const isBehind = isLate && (this.replicas.linkOf(node.id)?.ackOffset ?? -1) < world.data.offset();
    return isBehind || this.contacts.table.isUnresponsive(node);
  }

  /** The node has run since the switch began. In an idle shard, a frozen replica has the whole log too. */
  #isRunning(id: string, { to, since, isWanted }: Switch): boolean {
    const node = this.store.state.nodes.get(id);
    if (node === undefined || (isWanted && id === to)) return node !== undefined;
    return this.contacts.table.of(node).echoedAt >= Math.floor(since);
  }

  #proceed({ id, term, version, inSync }: ShardRecord, isLeaving: boolean): void {
    const { world } = this;
    const pending = this.#switch;
    if (pending === null) return;
    const now = world.now();
    const link = this.replicas.inSyncReplicas.includes(pending.to)
      ? this.replicas.linkOf(pending.to)
      : undefined;
    // A successor may lack the majority to remove a silent member, so a primary that stops does that first.
    const awaited = isLeaving ? inSync.filter((node) => node !== this.store.id) : [pending.to];
    const isAnswered = awaited.every((node) => this.#isRunning(node, pending));
    // A primary that leaves would only ask again, and on slow disks each withdrawal takes as long as the switch.
    const awaitsDecision = isLeaving && this.#request?.isWithdrawn === false;
    if (now >= pending.until && !awaitsDecision) {
      world.log('warning', 'Manual failover timed out.');
      this.abort();
      this.#notBefore = now + RETRY_SWITCH;
    } else if (link === undefined || !isAnswered || !this.contacts.session.isConnected) {
      pending.pausedAt = null;
      if (this.#request !== null) this.#request.isWithdrawn = true;
    } else if (pending.pausedAt === null) {
      // The role pauses writes after this call. Until then the offset may still move.
      pending.pausedAt = now;
    } else if (link.ackOffset >= world.data.offset() && !this.#request?.isWithdrawn) {
      const { committed, lastWrite } = world.data.progress();
      if (committed < lastWrite && now - pending.pausedAt < SWITCH_PATIENCE) return;
      this.#request = { version, at: now, isWithdrawn: false };
      this.contacts.session.ask({ type: 'switch', shard: id, term, version, to: pending.to });
    }
  }
}
