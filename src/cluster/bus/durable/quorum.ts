/** One round: a primary sends a new ballot or record to all nodes, until a majority of the shards with slots has stored it. */
import type { BusContext } from '../context.js';
import type { ClusterNode } from '../node.js';
import type { Sender } from '../sender.js';
import { Flag, KVASIR_MODULE, KvasirEvent } from '../wire.js';
import { type Ballot, compareBallots, compareRecords, type ShardEntry } from './records.js';
import { encodeState, type StoredDurableState } from './state.js';

/** The intervals between repeated requests, in ms. They grow further once the round has its quorum. */
const FIRST_RETRY = 100;
const LONGEST_RETRY = 1000;
const LONGEST_RETRY_AFTER_QUORUM = 60_000;

/**
 * Sends our stored state, which the receivers merge into theirs. If the event is `durableAsk`, each receiver
 * saves the result and replies with its own state.
 */
export function sendState(
  { durable }: BusContext,
  sender: Sender,
  receivers: readonly ClusterNode[],
  event: typeof KvasirEvent.durableAsk | typeof KvasirEvent.durableState,
  full = false,
): void {
  const payload = Buffer.from(encodeState(durable), 'latin1');
  for (const node of receivers) sender.module(node, KVASIR_MODULE, event, payload, full);
}

export function voters({ table }: BusContext): ClusterNode[] {
  return table.nodes.filter((node) => node.votes);
}

/** False if a quorum might need primaries that have durable-replication off, which may never answer. */
export function isQuorumPossible(context: BusContext): boolean {
  const all = voters(context);
  if (all.every(({ durable }) => durable !== false)) return true;
  // A new primary answers for its shard only once it is the keeper (StoredDurableState.isKeeper). The
  // previous keeper may be gone.
  const answers = (node: ClusterNode) =>
    node === context.myself ? context.durable.isKeeper : node.durable !== false && !node.failed;
  return all.filter(answers).length > all.length / 2;
}

/** A node's answer in a round: its keeper state, and the newest ballot that it knew for its own shard. */
type Answer = Pick<StoredDurableState, 'isKeeper' | 'predecessor'> & { readonly ballot: Ballot };

export class Round {
  /** By the IDs of the nodes that have stored the entry. */
  readonly #answers = new Map<string, Answer>();
  #nextRequest = 0;
  #interval = FIRST_RETRY;
  #reached = false;

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
    readonly entry: ShardEntry,
  ) {
    context.durable.records.merge(context.myself.shardId, entry);
    context.save(true);
    this.tick();
  }

  /** Retries until every node has the entry, because any node may later represent its shard in a quorum. */
  tick(): void {
    const { context } = this;
    const { now, table } = context;
    if (now < this.#nextRequest) return;
    this.#nextRequest = now + this.#interval;
    this.#interval = Math.min(2 * this.#interval, this.#reached ? LONGEST_RETRY_AFTER_QUORUM : LONGEST_RETRY);
    // Until the quorum is reached, ask voters again even if they have answered. An answer no longer counts if
    // the voter's shard has had a new ballot since.
    const asked = table.nodes.filter(
      (node) =>
        !node.is(Flag.myself | Flag.handshake) &&
        (!this.#answers.has(node.id) || (!this.#reached && node.votes)),
    );
    if (asked.length > 0) sendState(context, this.sender, asked, KvasirEvent.durableAsk);
  }

  answered(node: ClusterNode, { records, isKeeper, predecessor }: StoredDurableState): void {
    const { promise, record } = records.of(this.context.myself.shardId);
    if (compareBallots(promise, this.entry.promise) !== 0 || compareRecords(record, this.entry.record) < 0)
      return;
    this.#answers.set(node.id, { isKeeper, predecessor, ballot: records.of(node.shardId).record.ballot });
  }

  get reached(): boolean {
    if (this.#reached) return true;
    const shards = [...new Set(voters(this.context).map(({ shardId }) => shardId))];
    this.#reached =
      shards.length === 0 || shards.filter((id) => this.#hasStored(id)).length > shards.length / 2;
    return this.#reached;
  }

  /**
   * Whether the entry may be acted on: it has its quorum, or none is required. None is required if the
   * operator has waived the guarantee, as with TAKEOVER, or if no quorum is possible, since
   * durable-replication is then not enforced.
   */
  get confirmed(): boolean {
    return this.reached || this.context.durable.forced || !isQuorumPossible(this.context);
  }

  /**
   * The ID of the shard's keeper (StoredDurableState.isKeeper), if it has answered and no newer keeper is
   * known.
   */
  keeperOf(shardId: string): string | null {
    const answer = this.#answerOfAuthor(shardId);
    return answer?.isKeeper ? answer.ballot.node : null;
  }

  /** The answer of the node that wrote the shard's newest record, unless it was given under an older ballot. */
  #answerOfAuthor(shardId: string): Answer | null {
    const { durable, myself } = this.context;
    const { ballot } = durable.records.of(shardId).record;
    if (ballot.node === myself.id) {
      return shardId === myself.shardId
        ? { isKeeper: durable.isKeeper, predecessor: durable.predecessor, ballot }
        : null;
    }
    const answer = this.#answers.get(ballot.node);
    return answer !== undefined && compareBallots(answer.ballot, ballot) === 0 ? answer : null;
  }

  #hasStored(shardId: string): boolean {
    const { durable, myself, table } = this.context;
    const nodes = table.shards.get(shardId) ?? [];
    const hasAnswered = (node: ClusterNode) => node === myself || this.#answers.has(node.id);
    if (this.keeperOf(shardId) !== null || nodes.every(hasAnswered)) return true;
    const author = this.#answerOfAuthor(shardId);
    const isRival = shardId === myself.shardId && author?.ballot.node !== myself.id;
    if (author?.predecessor && !isRival && this.#answers.has(author.predecessor)) return true;
    // A shard without members has no keeper yet.
    const isFree = durable.records.of(shardId).record.members.length === 0;
    return isFree && nodes.some((node) => node.votes && hasAnswered(node));
  }
}
