/**
 * A primary commits writes only while it leads its shard: it has the highest ballot, and its data is listed
 * in the newest record. This class makes the primary the leader, or hands the shard to a member if the
 * primary's data is not listed.
 *
 * Ballots, records, members and copy IDs are defined in records.ts.
 */
import type { BusContext } from '../context.js';
import type { ClusterNode } from '../node.js';
import type { Sender } from '../sender.js';
import { Flag, KVASIR_MODULE, KvasirEvent } from '../wire.js';
import { Membership } from './membership.js';
import { Round, sendState, voters } from './quorum.js';
import { type Ballot, compareBallots, memberKey, nodeOfMember } from './records.js';
import type { StoredDurableState } from './state.js';

/** The wait after another node's ballot, in ms. A leader waits longer, because it has probably been replaced. */
const RETRY_BALLOT = 100;
const RETRY_BALLOT_AFTER_LEADING = 1000;
/** A primary without the data asks for a handover after one to two times this, in ms. */
const REQUEST_RETRY = 1000;

type Phase =
  | { readonly name: 'idle'; readonly notBefore: number }
  | { readonly name: 'promising' | 'freeing' | 'recording'; readonly round: Round }
  | { readonly name: 'leading'; readonly membership: Membership };

export class Leadership {
  #phase: Phase = { name: 'idle', notBefore: 0 };
  #ballot: Ballot | null = null;
  #nextRequest = 0;
  /** Members that have lost their data: they have reported a copy ID other than the one in the record. */
  readonly #lost = new Set<string>();
  readonly #answered = new Set<ClusterNode>();
  readonly shardId: string;

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
  ) {
    this.shardId = context.myself.shardId;
    this.#suspend();
  }

  get membership(): Membership | null {
    return this.#phase.name === 'leading' ? this.#phase.membership : null;
  }

  received(node: ClusterNode, state: StoredDurableState): void {
    for (const member of state.records.of(this.shardId).record.members) {
      if (nodeOfMember(member) === node.id && member !== memberKey(node.id, state.copyId))
        this.#lost.add(member);
    }
    this.#answered.add(node);
    this.#round?.answered(node, state);
  }

  proceed(): void {
    const { context } = this;
    const { promise } = context.durable.records.of(this.shardId);
    if (this.#ballot !== null && compareBallots(promise, this.#ballot) !== 0) this.#yield(promise);
    for (let before: Phase | null = null; before !== this.#phase; this.#step()) before = this.#phase;
    this.#round?.tick();
  }

  get #round(): Round | null {
    const phase = this.#phase;
    return phase.name === 'idle' ? null : phase.name === 'leading' ? phase.membership.round : phase.round;
  }

  #step(): void {
    const phase = this.#phase;
    if (phase.name === 'idle') this.#begin(phase.notBefore);
    else if (phase.name === 'leading') phase.membership.proceed();
    else if (!phase.round.confirmed) return;
    else if (phase.name === 'recording') this.#lead(phase.round);
    else this.#record(phase.round);
  }

  #suspend(): void {
    const { durable, world } = this.context;
    durable.settled = false;
    durable.predecessor = null;
    world.durable.suspend();
  }

  #yield(promise: Ballot): void {
    const { context } = this;
    const wait = this.#phase.name === 'leading' ? RETRY_BALLOT_AFTER_LEADING : RETRY_BALLOT;
    context.notice(`Node ${promise.node} has a higher ballot for this shard. Not committing writes.`);
    this.#phase = { name: 'idle', notBefore: context.now + wait + context.world.random(wait) };
    this.#ballot = null;
    this.#suspend();
  }

  get #myKey(): string {
    return memberKey(this.context.myself.id, this.context.durable.copyId);
  }

  get #members(): readonly string[] {
    return this.context.durable.records.of(this.shardId).record.members;
  }

  /**
   * The other members that may still have their data. If there are none, returns the replicas that have not
   * answered yet: their removal from the record may never have been confirmed, and even an outdated copy is
   * better than none.
   */
  get #survivors(): ClusterNode[] {
    const { table, myself } = this.context;
    const members = this.#members
      .filter((member) => !this.#lost.has(member))
      .flatMap((member) => table.find(nodeOfMember(member)) ?? [])
      .filter((node) => node !== myself);
    if (members.length > 0 || this.#members.length === 0) return members;
    return myself.replicas.filter((node) => node.durable !== false && !this.#answered.has(node));
  }

  get #hasData(): boolean {
    return this.context.durable.forced || this.#members.includes(this.#myKey);
  }

  #begin(notBefore: number): void {
    const { context } = this;
    const { durable, myself, now } = context;
    this.#setLacksData(!this.#hasData && this.#survivors.length > 0);
    if (durable.lacksData) {
      this.#requestHandover();
    } else if (now >= notBefore) {
      const { promise, record } = durable.records.of(this.shardId);
      this.#ballot = { number: promise.number + 1, node: myself.id };
      this.#phase = {
        name: 'promising',
        round: new Round(context, this.sender, { promise: this.#ballot, record }),
      };
    }
  }

  #setLacksData(lacksData: boolean): void {
    const { context } = this;
    if (lacksData === context.durable.lacksData) return;
    context.durable.lacksData = lacksData;
    context.pendingWork.state = true;
    if (!lacksData) return;
    const names = this.#survivors.map((node) => context.name(node)).join(', ');
    context.warn(
      `This primary may lack acknowledged writes, and waits for ${names} to take over. ` +
        'CLUSTER FAILOVER TAKEOVER gives these writes up.',
    );
  }

  #requestHandover(): void {
    const { context, sender } = this;
    const { now, world, myself } = context;
    if (now < this.#nextRequest) return;
    this.#nextRequest = now + REQUEST_RETRY + world.random(REQUEST_RETRY);
    const survivors = this.#survivors;
    sendState(context, sender, [...new Set([...survivors, ...voters(context)])], KvasirEvent.durableAsk);
    const candidates = survivors.filter(
      (node) => node.primary === myself && !node.is(Flag.fail | Flag.pfail | Flag.nofailover),
    );
    if (candidates.length === 0) return;
    sender.module(
      candidates[world.random(candidates.length)]!,
      KVASIR_MODULE,
      KvasirEvent.stand,
      Buffer.alloc(0),
    );
  }

  /**
   * Writes our first record, or steps back if a member has data that we lack. Called once a quorum has
   * promised our ballot, so we know every record that was confirmed before.
   */
  #record(promised: Round): void {
    const { context } = this;
    const { durable } = context;
    const members = this.#members;
    if (!this.#hasData && this.#survivors.length > 0) {
      this.#phase = { name: 'idle', notBefore: 0 };
      this.#ballot = null;
    } else if (!this.#hasData && members.length > 0) {
      context.warn(
        'No copy with all acknowledged writes has survived. The shard continues from the newest data.',
      );
      this.#write('freeing', [], promised);
    } else if (this.#hasData || !context.recovering) {
      if (members.length === 0 || durable.forced) durable.isKeeper = true;
      this.#write(
        'recording',
        members.includes(this.#myKey) && !durable.forced ? members : [this.#myKey],
        promised,
      );
    }
  }

  #write(name: 'freeing' | 'recording', members: readonly string[], previous: Round): void {
    const { context } = this;
    const ballot = this.#ballot!;
    const { record } = context.durable.records.of(this.shardId);
    const version = compareBallots(record.ballot, ballot) === 0 ? record.version + 1 : 0;
    const entry = { promise: ballot, record: { ballot, version, members } };
    const keeper = previous.keeperOf(this.shardId);
    if (keeper !== null && keeper !== context.myself.id) context.durable.predecessor = keeper;
    this.#phase = { name, round: new Round(context, this.sender, entry) };
  }

  #lead(round: Round): void {
    const { context } = this;
    context.durable.isKeeper = true;
    context.durable.predecessor = null;
    context.save(true);
    context.log('verbose', `Leading the shard with ballot ${round.entry.promise.number}.`);
    this.#phase = { name: 'leading', membership: new Membership(context, this.sender, round) };
  }
}
