import type { ClusterNode } from '../../view/node.js';
import type { BusContext } from '../context.js';
import type { Sender } from '../sender.js';

const MESSAGES_PER_MS = 10;
const BURST_MS = 100;

/**
 * Broadcasts FAIL at a limited rate. One ping can complete the quorum for hundreds of nodes, on every node at about the same time,
 * and with 2,000 nodes each would then send a gigabyte. What waits is sent in random order, unless another node announces it first.
 */
export class FailAnnouncer {
  readonly #waiting = new Set<ClusterNode>();
  /** The time by which the rate allows for all that has been sent. */
  #paidUntil = 0;

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
  ) {}

  get isIdle(): boolean {
    return this.#waiting.size === 0;
  }

  announce(node: ClusterNode): void {
    this.#waiting.add(node);
    this.sendDue();
  }

  announcedByOther(node: ClusterNode): void {
    this.#waiting.delete(node);
  }

  sendDue(): void {
    const { now, table } = this.context;
    while (!this.isIdle && this.#paidUntil < now + BURST_MS) {
      const node = this.#takeOne();
      if (!node.failed || table.find(node.id) !== node) continue;
      this.sender.fail(node.id);
      this.#paidUntil = Math.max(this.#paidUntil, now) + table.count / MESSAGES_PER_MS;
    }
  }

  #takeOne(): ClusterNode {
    const nodes = [...this.#waiting];
    const node = nodes[nodes.length === 1 ? 0 : this.context.world.random(nodes.length)]!;
    this.#waiting.delete(node);
    return node;
  }
}
