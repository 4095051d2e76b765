/** CLUSTER FAILOVER TAKEOVER without a leader: collects the newest reachable state, and starts a new generation from it. */

import { randomId } from '../../../base/node-id.js';
import type { Refusal } from '../../metadata/changes.js';
import { newGeneration } from '../../metadata/cluster-rules.js';
import { type Description, nodeOfVoter } from '../../metadata/state.js';
import type { Peers } from '../peers/peers.js';
import type { Session } from '../peers/session.js';
import type { Store } from '../storage/store.js';
import { commandTimeout, electionTimeout } from '../timing.js';
import type { ControllerWorld } from '../world.js';

/** How long other nodes have to answer, in ms. */
const SURVEY = 1000;

export class Takeover {
  readonly #began: number;
  readonly #answered = new Set<string>();

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
    peers: Peers,
    readonly done: (refusal: Refusal) => void,
  ) {
    this.#began = world.now();
    this.#answered.add(store.id);
    for (const id of store.state.nodes.keys()) if (id !== store.id) peers.send(id, { type: 'want-state' });
  }

  answered(node: string): void {
    this.#answered.add(node);
  }

  /** Returns true once the request can be made. */
  update(description: Description): boolean {
    const { store, world } = this;
    if (store.myself === undefined) return true;
    const { voters } = store.state;
    const hasMajority =
      voters.filter((key) => this.#answered.has(nodeOfVoter(key))).length * 2 > voters.length;
    const { heardAt, isConnected } = this.session;
    // A leader that has lost its majority goes on answering until it notices.
    if (isConnected && heardAt > this.#began)
      return hasMajority || heardAt > this.#began + 3 * electionTimeout(world.settings.nodeTimeout);
    // A majority that answers will elect a leader.
    if (world.now() - this.#began < (hasMajority ? commandTimeout(world.settings.nodeTimeout) : SURVEY))
      return false;
    world.log('warning', 'No majority of voters answers. Starting a new generation of the controller.');
    store.update({ inherited: null, processes: [store.process] });
    const founder = { id: store.id, process: store.process, description };
    store.switchTo(newGeneration(store.state.image, randomId(world), founder), true);
    return true;
  }
}
