/** CLUSTER FAILOVER TAKEOVER without a leader: collects the newest reachable state, and starts a new generation from it. */

import { randomId } from '../../../base/node-id.js';
import type { Refusal } from '../../metadata/changes.js';
import { newGeneration } from '../../metadata/cluster-rules.js';
import { type Description, nodeOfVoter } from '../../metadata/state.js';
import type { Peers } from '../peers/peers.js';
import type { Session } from '../peers/session.js';
import type { Store } from '../storage/store.js';
import { commandTimeout, electionTimeout, RETRY } from '../timing.js';
import type { ControllerWorld } from '../world.js';

/** How long other nodes have to answer, in ms. */
const SURVEY = 1000;
/** Each answer has the whole state, so only so many nodes are asked again. */
const MAX_FOLLOWERS = 5;

export class Takeover {
  readonly #began: number;
  readonly #answered = new Set<string>();
  /** Some nodes that have a leader: when each was last asked, and whether it has answered that. */
  readonly #followers = new Map<string, { askedAt: number; hasAnswered: boolean }>();
  /** A majority has confirmed a leader since we began. */
  #hasLeader = false;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
    private readonly peers: Peers,
    readonly done: (refusal: Refusal) => void,
  ) {
    this.#began = world.now();
    this.#answered.add(store.id);
    for (const id of store.state.nodes.keys()) if (id !== store.id) peers.send(id, { type: 'want-state' });
  }

  answered(node: string, confirmedAgo: number | undefined): void {
    const askedAt = this.#followers.get(node)?.askedAt ?? this.#began;
    this.#answered.add(node);
    this.#followers.delete(node);
    if (confirmedAgo === undefined) return;
    this.#hasLeader ||= askedAt - confirmedAgo > this.#began;
    if (this.#followers.size < MAX_FOLLOWERS) this.#followers.set(node, { askedAt, hasAnswered: true });
  }

  #askAgain(): void {
    const now = this.world.now();
    for (const [node, { askedAt, hasAnswered }] of this.#followers) {
      if (this.#hasLeader || !hasAnswered || now - askedAt < RETRY) continue;
      this.#followers.set(node, { askedAt: now, hasAnswered: false });
      this.peers.send(node, { type: 'want-state' });
    }
  }

  /** `ready`: the request can be made. `refused`: a new generation would replace a log that still works. */
  update(description: Description): 'waiting' | 'ready' | 'refused' {
    const { store, world } = this;
    if (store.myself === undefined) return 'ready';
    const { voters } = store.state;
    const hasMajority =
      voters.filter((key) => this.#answered.has(nodeOfVoter(key))).length * 2 > voters.length;
    const { heardAt, isConnected } = this.session;
    // A leader that has lost its majority goes on answering until it notices.
    if (isConnected && heardAt > this.#began)
      return hasMajority || heardAt > this.#began + 3 * electionTimeout(world.settings.nodeTimeout)
        ? 'ready'
        : 'waiting';
    this.#askAgain();
    if (this.#hasLeader && this.session.hasTwin) return 'refused';
    const survey = this.#followers.size > 0 ? 2 * SURVEY : SURVEY;
    // A majority that answers will elect a leader.
    if (world.now() - this.#began < (hasMajority ? commandTimeout(world.settings.nodeTimeout) : survey))
      return 'waiting';
    if (this.#hasLeader) return 'refused';
    world.log('warning', 'No majority of voters answers. Starting a new generation of the controller.');
    store.update({ inherited: null, processes: [store.process] });
    const founder = { id: store.id, process: store.process, description };
    store.switchTo(newGeneration(store.state.image, randomId(world), founder), true);
    return 'ready';
  }
}
