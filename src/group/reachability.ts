/**
 * Finds the nodes that do not answer while no majority does. The controller's state cannot change then, and would call them up for
 * ever. INFO and the Sentinel replies take their judgement from here, and the tools, the console and /metrics read INFO.
 */
import type { Health, NodeRecord } from '../controller/metadata/state.js';
import type { ControllerNode } from '../controller/node/controller-node.js';
import type { GroupWorld } from './world.js';

/** In ms. Most elections end before the first question. */
const ASK_INTERVAL = 250;
/** Questions are counted, not timed, so that a stall of this process is worth only one. */
const MAX_UNANSWERED = 4;

export class Reachability {
  /** When update() next has work; Infinity while a majority answers. */
  dueAt = Infinity;
  /** By node ID, because the state cannot name the process of a node that has restarted. */
  readonly #unanswered = new Map<string, number>();

  constructor(
    private readonly world: GroupWorld,
    private readonly node: ControllerNode,
  ) {}

  healthOf({ id, health }: NodeRecord): Health | 'unreachable' {
    return health === 'up' && (this.#unanswered.get(id) ?? 0) > MAX_UNANSWERED ? 'unreachable' : health;
  }

  heard(id: string): void {
    this.#unanswered.delete(id);
  }

  update(): void {
    const { peers, session, store } = this.node;
    if (session.isConnected || session.isCopy) {
      this.#unanswered.clear();
      this.dueAt = Infinity;
      return;
    }
    const now = this.world.now();
    if (this.dueAt === Infinity) this.dueAt = now + ASK_INTERVAL;
    if (now < this.dueAt) return;
    this.dueAt = now + ASK_INTERVAL;
    for (const id of store.state.nodes.keys()) {
      if (id === store.id) continue;
      this.#unanswered.set(id, (this.#unanswered.get(id) ?? 0) + 1);
      // Unlike a probe, this question does not suggest its sender as the leader.
      peers.send(id, { type: 'ask-serving' });
    }
  }
}
