/**
 * Copies of a majority's directories can elect a leader of their own, whose term may exceed ours. Raft would follow it, so a node
 * ignores a process that the state does not name, once that has claimed to lead beside a leader that answers.
 */
import type { Envelope } from '../messages.js';
import type { Session } from '../peers/session.js';
import type { Store } from '../storage/store.js';

export class Rivals {
  /** Processes, by their node. */
  readonly #ignored = new Map<string, string>();

  constructor(
    private readonly store: Store,
    private readonly session: Session,
  ) {}

  /** For a message on an inbound connection. A true leader is still found by our heartbeats, or asks for our vote. */
  admit({ from, process, generation, message }: Envelope): boolean {
    const { header, nodes } = this.store.state;
    const isRecorded = (nodes.get(from)?.process ?? process) === process;
    if (isRecorded || process === this.session.leaderProcess || generation.id !== header.generation.id)
      return true;
    const body = message.type === 'raft' ? message.raft.body : null;
    const isCampaign = body?.type === 'vote' && body.kind !== 'transfer';
    const isClaim = body !== null && !isCampaign && body.type !== 'appended' && body.type !== 'voted';
    if (this.#hasLeader && isClaim) this.#ignored.set(from, process);
    if (this.#ignored.get(from) !== process) return true;
    const hasResigned = isCampaign || message.type === 'heartbeat';
    if (hasResigned) this.#ignored.delete(from);
    return hasResigned;
  }

  get #hasLeader(): boolean {
    const { raft } = this.store;
    return this.session.isConnected && (raft.leader !== null || !raft.voters.includes(raft.key));
  }
}
