/**
 * Asks the primary whether it serves. The log names a primary before that node knows, and still names it after a restart or in a
 * partition. A client that is sent there gets MASTERDOWN, which some take for fatal.
 */
import type { NodeRecord } from '../controller/metadata/state.js';
import type { ControllerNode } from '../controller/node/controller-node.js';
import type { Envelope, Message } from '../controller/node/messages.js';
import { answerTimeout, heartbeatInterval, RETRY } from '../controller/node/timing.js';
import type { Connection } from '../controller/node/world.js';
import { dataShard } from './roster.js';
import type { GroupWorld } from './world.js';

export class PrimaryCheck {
  /** The last answer of each node. A new primary's may arrive before the entry that elects it. */
  readonly #answers = new Map<string, { readonly process: string; readonly term: number }>();
  #question: { readonly to: string; readonly at: number; unansweredSince: number | null } | null = null;
  /** The term in which this node serves as the primary, or 0. */
  #ownTerm = 0;

  constructor(
    private readonly world: GroupWorld,
    private readonly node: ControllerNode,
  ) {}

  isConfirmed(primary: NodeRecord): boolean {
    const answer = this.#answers.get(primary.id);
    return (
      !this.#canAsk(primary) ||
      (answer?.process === primary.process && answer.term === dataShard(this.node.store.state)?.term)
    );
  }

  /** The primary's answer is overdue. In a partition, that is so before its lease ends. */
  get isSilent(): boolean {
    const now = this.world.now();
    return now - (this.#question?.unansweredSince ?? now) > answerTimeout(this.world.settings.nodeTimeout);
  }

  get dueAt(): number {
    const primary = this.#primary;
    if (primary === undefined) return Number.POSITIVE_INFINITY;
    if (this.#question?.to !== primary.id) return 0;
    const isSettled = this.isConfirmed(primary) && this.#question.unansweredSince === null;
    return this.#question.at + (isSettled ? heartbeatInterval(this.world.settings.nodeTimeout) : RETRY);
  }

  received(connection: Connection, { cluster, from, process, message }: Envelope): void {
    const { peers, store } = this.node;
    if (cluster !== store.state.header.cluster) return;
    if (message.type === 'ask-serving') peers.reply(connection, this.#answer);
    if (message.type !== 'serving' || !store.state.nodes.has(from)) return;
    this.#answers.set(from, { process, term: message.term });
    if (this.#question?.to === from) this.#question.unansweredSince = null;
  }

  /** A node that begins or ceases to serve as the primary says so unasked. */
  update(isServing: boolean): void {
    const { peers, store } = this.node;
    const { state } = store;
    const term = isServing ? dataShard(state)!.term : 0;
    if (term !== this.#ownTerm) {
      this.#ownTerm = term;
      for (const node of state.nodes.values()) if (this.#canAsk(node)) peers.send(node.id, this.#answer);
    }
    for (const id of this.#answers.keys()) if (!state.nodes.has(id)) this.#answers.delete(id);
    const [to, now] = [this.#primary?.id, this.world.now()];
    if (this.#question?.to !== to) this.#question = null;
    if (to === undefined || now < this.dueAt) return;
    this.#question = { to, at: now, unansweredSince: this.#question?.unansweredSince ?? now };
    peers.send(to, { type: 'ask-serving' });
  }

  get #answer(): Message {
    return { type: 'serving', term: this.#ownTerm };
  }

  /** The node to ask. */
  get #primary(): NodeRecord | undefined {
    const { state } = this.node.store;
    const shard = dataShard(state);
    const primary = shard?.led ? state.nodes.get(shard.primary) : undefined;
    return primary !== undefined && this.#canAsk(primary) ? primary : undefined;
  }

  /** Release 0.3 does not know these messages. */
  #canAsk({ id, description }: NodeRecord): boolean {
    return id !== this.node.store.id && 'confirms' in description;
  }
}
