/** The leader's changes of the voters. Raft needs a connection to each, so a node must answer on one before it is added. */
import { type NodeRecord, nodeOfVoter } from '../../metadata/state.js';
import { betterLeader, keyOf, nextVoterStep } from '../../metadata/voters.js';
import type { Peers } from '../peers/peers.js';
import type { Store } from '../storage/store.js';
import { answerTimeout, electionTimeout, failureTimeout, isLarge } from '../timing.js';
import type { ControllerWorld } from '../world.js';
import type { Liveness } from './liveness.js';

const INTERVAL = 1000;
/** After so many answer timeouts, a node that has not answered is tried again. */
const RETRY_AFTER = 6;
/** Between attempts to give the leadership to a primary, and how long it stays with a voter that a cut-off node has chosen. */
const HANDOVER_INTERVAL = 30_000;
const CUT_OFF_HOLD = 600_000;

export class VoterReview {
  #dueAt = 0;
  #handOverAt: number;
  /** When each node that has yet to answer was first probed. */
  readonly #probedAt = new Map<string, number>();

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly peers: Peers,
    private readonly liveness: Liveness,
  ) {
    this.#handOverAt = world.now() + INTERVAL;
  }

  /** A review visits every node, so in a large cluster it keeps to its interval. */
  hurry(): void {
    if (!isLarge(this.store.state)) this.#dueAt = 0;
  }

  answered(node: string): void {
    if (this.#probedAt.delete(node)) this.hurry();
  }

  update(): void {
    const { raft, state } = this.store;
    const now = this.world.now();
    // The voters of the state and of the log differ only after an invalid message.
    const isCurrent = state.index === raft.lastIndex && state.voters.join() === raft.voters.join();
    if (now < this.#dueAt || !raft.isReady || !isCurrent) return;
    this.#dueAt = now + INTERVAL;
    const patience = RETRY_AFTER * answerTimeout(this.world.settings.nodeTimeout);
    for (const [node, at] of this.#probedAt) if (now - at > patience) this.#probedAt.delete(node);
    const step = nextVoterStep(
      state,
      raft.key,
      (node) => this.liveness.isLive(node) && !raft.isSilent(keyOf(node)),
      (node) => this.#isCutOff(node),
    );
    if (step === null) this.#handOverToPrimary(now);
    if (step?.type === 'transfer') raft.transferTo(step.to);
    if (step?.type !== 'change') return;
    const added = step.voters.find((key) => !state.voters.includes(key));
    if (added === undefined || this.#reaches(state.nodes.get(nodeOfVoter(added))!))
      raft.changeVoters(step.voters);
  }

  #handOverToPrimary(now: number): void {
    const { raft, state } = this.store;
    const { nodeTimeout, replicaMaxLag } = this.world.settings;
    if (replicaMaxLag === 0 || now < Math.max(this.#handOverAt, this.peers.cutOffAt + CUT_OFF_HOLD)) return;
    // Nothing is decided during a transfer, so its target must answer and save promptly.
    const answers = (node: NodeRecord) =>
      this.liveness.isLive(node) &&
      !node.description.slowDisk &&
      raft.silenceOf(keyOf(node)) < electionTimeout(nodeTimeout) / 2;
    const to = betterLeader(state, raft.key, answers);
    // The next leader would begin a silent primary's timeout again.
    const isBeingTimed = (node: NodeRecord) =>
      node.health === 'up' && !this.liveness.isLive(node) && state.shardOf(node.id)?.primary === node.id;
    if (to === undefined || [...state.nodes.values()].some(isBeingTimed)) return;
    this.#handOverAt = now + HANDOVER_INTERVAL;
    raft.transferTo(to);
  }

  #reaches({ id, process }: NodeRecord): boolean {
    if (this.peers.reaches(id, process)) return true;
    if (!this.#probedAt.has(id)) this.#probedAt.set(id, this.world.now());
    this.peers.send(id, { type: 'probe' });
    return false;
  }

  #isCutOff(node: NodeRecord): boolean {
    const { nodeTimeout } = this.world.settings;
    const probedAt = this.#probedAt.get(node.id);
    if (probedAt !== undefined) return this.world.now() - probedAt > answerTimeout(nodeTimeout);
    if (!this.store.raft.voters.some((key) => key.startsWith(node.id))) return false;
    const limit = Math.max(failureTimeout(nodeTimeout), 2 * electionTimeout(nodeTimeout));
    return this.store.raft.silenceOf(keyOf(node)) > limit;
  }
}
