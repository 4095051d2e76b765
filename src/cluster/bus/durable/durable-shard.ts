/**
 * A node's role in `durable-replication` (docs/internals/durable-replication.md): it stores the in-sync
 * records and, as a primary, leads its shard.
 *
 * The members of a shard are the nodes that its record lists as having every committed write (records.ts).
 */
import type { BusContext } from '../context.js';
import type { ClusterNode } from '../node.js';
import type { Sender } from '../sender.js';
import { Flag, KvasirEvent } from '../wire.js';
import { Leadership } from './leadership.js';
import { Round, sendState, voters } from './quorum.js';
import { isMember, mayBeElected, mayDiscardData } from './rules.js';
import { decodeState } from './state.js';

/** How often a replica whose record may be outdated asks for a newer one, in ms. */
const REQUEST_RETRY = 1000;

export interface ShardStatus {
  readonly mode: 'pending' | 'in-force' | 'not-in-force';
  readonly reason: string | null;
  /** On a primary: the node IDs of the replicas in sync. */
  readonly inSyncReplicas: readonly string[];
  /** On a replica. */
  readonly inSync: boolean | null;
}

export class DurableShard {
  #leadership: Leadership | null = null;
  /**
   * The round that sends a record without members to all nodes, after durable-replication was switched off.
   */
  #release: Round | null = null;
  #loaded = false;
  #nextRequest = 0;
  #loggedObstacle: string | null = null;

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
  ) {}

  get isIdle(): boolean {
    return !this.context.settings.durable && this.#release === null;
  }

  /** Whether tick() should be called again within milliseconds. */
  get isUrgent(): boolean {
    return this.#leadership?.membership?.isUrgent ?? false;
  }

  get copyId(): number {
    return this.context.durable.copyId;
  }

  get mayDiscardData(): boolean {
    return mayDiscardData(this.context);
  }

  /** Whether this primary refuses syncs, because they could replace a replica's newer data. */
  get refusesSyncs(): boolean {
    return this.context.durable.lacksData;
  }

  /** `intact`: the files had every write that this node has acknowledged. */
  loaded(intact: boolean): void {
    this.#loaded = true;
    if (!intact) this.dataDiscarded();
    this.context.pendingWork.durable = true;
  }

  /**
   * Clears the copy ID, which ends this node's membership. Before discarding any data, the caller must save
   * the change with ClusterBus.settle().
   */
  dataDiscarded(): void {
    const { context } = this;
    if (context.durable.copyId !== 0) this.#setCopyId(0);
    context.pendingWork.durable = true;
  }

  #setCopyId(id: number): void {
    this.context.durable.copyId = id;
    this.context.save(true);
  }

  /**
   * Slots were taken from another shard. Other nodes ignore the claim until our shard's members know of the
   * change.
   */
  slotsTaken(): void {
    this.#leadership?.membership?.unsettle();
  }

  /** Whether the log up to `offset` survives a failover. Always true with the mode off. */
  isCommitted(offset: number): boolean {
    const { settings, world, durable } = this.context;
    return !settings.durable || (durable.settled && world.durable.progress().committed >= offset);
  }

  received(node: ClusterNode, payload: Buffer, asks: boolean): void {
    const { context } = this;
    const { durable, table, myself } = context;
    const state = decodeState(payload.toString('latin1'));
    if (state === null || !this.#loaded) return;
    node.copyId = state.copyId;
    for (const [shardId, entry] of state.records) {
      if (table.shards.has(shardId) && durable.records.merge(shardId, entry)) context.save(true);
    }
    if (durable.records.of(myself.shardId).record.ballot.node !== myself.id) durable.isKeeper = false;
    this.#leadership?.received(node, state);
    this.#release?.answered(node, state);
    if (asks) sendState(context, this.sender, [node], KvasirEvent.durableState);
    context.pendingWork.durable = true;
  }

  /** Called between two commands, so the replication log already has the effects of the bus's last turn. */
  tick(): void {
    const { context } = this;
    const { durable, table } = context;
    if (!context.settings.durable && durable.records.size === 0 && durable.copyId === 0) return;
    durable.records.retain((shardId) => table.shards.has(shardId));
    this.#leadership?.membership?.markSettleOffset();
    this.proceed();
    this.#logObstacle();
  }

  proceed(): void {
    const { context } = this;
    const { durable, myself, settings } = context;
    context.pendingWork.durable = false;
    if (!this.#loaded) return;
    if (settings.durable !== (durable.copyId !== 0))
      this.#setCopyId(settings.durable ? this.#newCopyId() : 0);
    const leads = settings.durable && myself.isPrimary;
    if (this.#leadership !== null && (!leads || this.#leadership.shardId !== myself.shardId))
      this.#stepDown();
    if (leads) {
      this.#release = null;
      this.#leadership ??= new Leadership(context, this.sender);
      this.#leadership.proceed();
      durable.awaitsMajority = this.#leadership.membership === null || durable.changing;
    } else if (myself.isPrimary) {
      this.#releaseShard();
    } else {
      this.#release = null;
      // The record does not apply to the data of a primary with durable-replication off.
      durable.forced = settings.durable && myself.primary?.durable === false;
      this.#askForRecord();
    }
  }

  #newCopyId(): number {
    const { world } = this.context;
    return world.random(2 ** 24) * 2 ** 24 + world.random(2 ** 24 - 1) + 1;
  }

  #stepDown(): void {
    const { durable, pendingWork } = this.context;
    this.#leadership = null;
    durable.predecessor = null;
    durable.settled = durable.lacksData = durable.changing = durable.awaitsMajority = durable.forced = false;
    pendingWork.state = true;
  }

  /**
   * Empties the record's member list once durable-replication is off. The members' data soon become outdated,
   * so voters must not rely on the list.
   */
  #releaseShard(): void {
    const { context } = this;
    const { durable, myself } = context;
    const { promise, record } = durable.records.of(myself.shardId);
    durable.forced = false;
    if (record.members.length > 0) {
      const ballot = { number: promise.number + 1, node: myself.id };
      this.#release = new Round(context, this.sender, {
        promise: ballot,
        record: { ballot, version: 0, members: [] },
      });
    }
    if (this.#release?.reached) this.#release = null;
    this.#release?.tick();
  }

  /**
   * Asks other nodes for a newer record. Our primary may have added us to the record just before it failed,
   * or may have become the leader while we were down.
   */
  #askForRecord(): void {
    const { context } = this;
    const { myself, now } = context;
    const { primary } = myself;
    if (primary === null || now < this.#nextRequest) return;
    if (primary.failed ? mayBeElected(context, myself) : mayDiscardData(context)) return;
    this.#nextRequest = now + REQUEST_RETRY;
    sendState(context, this.sender, primary.failed ? voters(context) : [primary], KvasirEvent.durableAsk);
  }

  get #obstacle(): string | null {
    const { table, settings } = this.context;
    const node = settings.durable ? table.nodes.find(({ durable }) => durable === false) : undefined;
    return node === undefined ? null : `node ${node.id} does not have durable-replication on`;
  }

  #logObstacle(): void {
    const obstacle = this.#obstacle;
    if (obstacle !== null && this.#loggedObstacle === null)
      this.context.warn(
        `durable-replication is not in force: ${obstacle}. A failover can lose acknowledged writes.`,
      );
    this.#loggedObstacle = obstacle;
  }

  get #awaited(): string | null {
    const { durable, myself, table } = this.context;
    const membership = this.#leadership?.membership;
    if (durable.lacksData) return 'waiting for an in-sync replica to take over';
    if (myself.isPrimary && (!membership || durable.forced)) return 'waiting for a majority of primaries';
    if (durable.records.of(myself.shardId).record.members.length === 0)
      return 'the shard has no in-sync set yet';
    if (membership && !membership.isInForce) return 'waiting for a majority of primaries';
    const unreported = table.nodes.find((node) => node.durable === null && !node.is(Flag.myself | Flag.fail));
    return unreported === undefined ? null : `node ${unreported.id} has not answered yet`;
  }

  /** Only meaningful with durable-replication on. */
  get status(): ShardStatus {
    const { context } = this;
    const obstacle = this.#obstacle;
    const reason = obstacle ?? this.#awaited;
    return {
      mode: obstacle !== null ? 'not-in-force' : reason !== null ? 'pending' : 'in-force',
      reason,
      inSyncReplicas: this.#leadership?.membership?.inSyncReplicas ?? [],
      inSync: context.myself.isReplica ? isMember(context, context.myself) : null,
    };
  }
}
