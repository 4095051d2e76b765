/** The leader of a shard keeps the in-sync record equal to its in-sync set, and tells the core which replicas to wait for. */
import { type InSyncPolicy, InSyncSet } from '../../../replication/in-sync-set.js';
import type { BusContext } from '../context.js';
import { PingBarrier } from '../ping-barrier.js';
import type { Sender } from '../sender.js';
import { KvasirEvent } from '../wire.js';
import type { ReplicaConnection } from '../world.js';
import { isQuorumPossible, Round, sendState, voters } from './quorum.js';
import { memberKey, nodeOfMember } from './records.js';

/**
 * A replica normally reconnects within a second. One that is disconnected for longer than this, in ms, leaves
 * the in-sync set early.
 */
const RECONNECT_TIMEOUT = 2000;
/** The interval between checks for a change in the set of voters, in ms. */
const CHECK_VOTERS = 1000;
/** How long after a change proceed() is called more often than once per tick, in ms. */
const FAST_POLL_WINDOW = 1000;

export class Membership {
  round: Round;
  /** The other members of the last confirmed record. */
  #confirmed: readonly string[];
  /**
   * Whether a quorum has confirmed a record with members, and no record without members has been written
   * since.
   */
  isInForce = false;
  readonly #inSync: InSyncSet;
  readonly #myKey: string;
  /** For each joining replica, a barrier that confirms that it knows our ballot and our slots. */
  readonly #barriers = new Map<string, PingBarrier>();
  /**
   * The primary is settled (DurableState.settled) once this offset is committed. Null until the replication
   * log has the change that unsettle() announced.
   */
  #settleOffset: number | null = null;
  #voters = '';
  #nextVoterCheck = 0;
  #changedAt: number;

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
    round: Round,
  ) {
    this.round = round;
    this.#myKey = memberKey(context.myself.id, context.durable.copyId);
    this.#confirmed = round.entry.record.members.filter((key) => key !== this.#myKey);
    this.#inSync = new InSyncSet(this.#confirmed, context.now);
    this.#changedAt = context.now;
    this.#votersChanged();
    context.world.durable.suspend();
  }

  /** The node IDs of the confirmed members that are connected. */
  get inSyncReplicas(): string[] {
    return this.#confirmed.filter((key) => this.#inSync.isConnected(key)).map(nodeOfMember);
  }

  /** Writers or a joining replica wait for the next call of proceed(). */
  get isUrgent(): boolean {
    const waits = !this.context.durable.settled || this.#inSync.joining.length > 0;
    return waits && this.context.now - this.#changedAt < FAST_POLL_WINDOW;
  }

  /** The slots have changed, and the change is about to be written to the replication log. */
  unsettle(): void {
    this.context.durable.settled = false;
    this.#settleOffset = null;
    this.#changedAt = this.context.now;
  }

  /** Called once the replication log contains the change that unsettle() announced. */
  markSettleOffset(): void {
    if (!this.context.durable.settled) this.#settleOffset ??= this.context.world.durable.markWritten();
  }

  proceed(): void {
    const { context } = this;
    const { durable, now, world } = context;
    const progress = world.durable.progress();
    const connections = world.durable.replicas();
    const links = connections
      .filter(({ online, copyId }) => online && copyId !== 0)
      .map(({ nodeId, copyId, client, ackOffset }) => ({
        key: memberKey(nodeId, copyId),
        client,
        ackOffset,
      }));
    const { joining } = this.#inSync;
    if (!durable.settled && this.#settleOffset !== null && progress.committed >= this.#settleOffset) {
      durable.settled = true;
      context.pendingWork.broadcast = true;
    }
    this.#inSync.update(now, progress, links, this.#policy(connections));
    if (this.#inSync.joining.length > joining.length) this.#changedAt = now;
    for (const key of this.#barriers.keys())
      if (!this.#inSync.joining.includes(key)) this.#barriers.delete(key);
    this.#updateRecord();
    durable.changing = !this.round.confirmed;
    if (!durable.changing) this.#confirm();
    world.durable.require(this.#inSync.required, this.#inSync.copies);
  }

  #policy(connections: readonly ReplicaConnection[]): InSyncPolicy {
    const { table, myself, settings } = this.context;
    return {
      timeout: settings.nodeTimeout,
      reconnectTimeout: Math.min(settings.nodeTimeout, RECONNECT_TIMEOUT),
      isGone: (key) => {
        const id = nodeOfMember(key);
        const node = table.find(id);
        const link = connections.findLast(({ nodeId }) => nodeId === id);
        const replaced = link !== undefined && link.copyId !== 0 && memberKey(id, link.copyId) !== key;
        if (node === undefined || node.failed || node.shardId !== myself.shardId) return true;
        return replaced || link?.online === false;
      },
      mayJoin: (key) => this.#knowsOurState(key),
    };
  }

  #knowsOurState(key: string): boolean {
    const { context, sender } = this;
    const node = context.table.find(nodeOfMember(key));
    if (!context.durable.settled || node?.primary !== context.myself || !node.link?.up) return false;
    let barrier = this.#barriers.get(key);
    if (barrier === undefined) {
      sendState(context, sender, [node], KvasirEvent.durableState);
      barrier = new PingBarrier(context, sender);
      this.#barriers.set(key, barrier);
    }
    return barrier.answered(node.link);
  }

  /**
   * Whether the record may list members. That needs a possible quorum, and durable-replication on every
   * replica: a replica with it off could never be a member, and so never be elected.
   */
  get #isEnforced(): boolean {
    const { context } = this;
    return isQuorumPossible(context) && context.myself.replicas.every(({ durable }) => durable !== false);
  }

  #updateRecord(): void {
    const { promise, record } = this.round.entry;
    const members = this.#isEnforced ? [this.#myKey, ...this.#inSync.members].sort() : [];
    // When the set of shards with slots changes, the record is sent again, so that a majority of the new set
    // has stored it.
    if (!this.#votersChanged() && members.join() === record.members.join()) return;
    const entry = { promise, record: { ballot: promise, version: record.version + 1, members } };
    this.round = new Round(this.context, this.sender, entry);
  }

  #votersChanged(): boolean {
    const { context } = this;
    if (context.now < this.#nextVoterCheck) return false;
    this.#nextVoterCheck = context.now + CHECK_VOTERS;
    const before = this.#voters;
    this.#voters = voters(context)
      .map(({ shardId }) => shardId)
      .sort()
      .join();
    return this.#voters !== before;
  }

  #confirm(): void {
    const { context } = this;
    const { members } = this.round.entry.record;
    if (this.round.reached) context.durable.forced = false;
    this.isInForce = this.round.reached && members.length > 0;
    for (const key of this.#inSync.confirm(members))
      context.warn(`Replica ${nodeOfMember(key)} is no longer in sync.`);
    const confirmed = this.#inSync.members;
    for (const key of confirmed) {
      if (!this.#confirmed.includes(key)) context.notice(`Replica ${nodeOfMember(key)} is in sync.`);
    }
    this.#confirmed = confirmed;
  }
}
