/** Watches a cluster whose nodes restart. Each poll opens new connections, because a node may return at a new address. */
import { monotonicMs } from '../../../base/clock.js';
import { sleep } from '../../../base/timers.js';
import { HealthCheck } from '../../../client/cluster/health.js';
import { ClusterView, type Member } from '../../../client/cluster/view.js';
import { NodeError, ToolError } from '../../../client/errors.js';
import type { Context } from '../context.js';

const FIRST_POLL_MS = 50;
const MAX_POLL_MS = 1000;
const NOTICE_MS = 5000;

/** Returns a description of the unmet condition, or null. */
export type Condition = (view: ClusterView) => Promise<string | null>;

export class ClusterWatcher {
  /** The last view that satisfied a wait. Its connections are open. */
  view: ClusterView;
  /** The cluster's nodes when watching began. */
  readonly #nodes: readonly Member[];

  constructor(
    private readonly context: Context,
    view: ClusterView,
  ) {
    this.view = view;
    this.#nodes = view.members;
  }

  /** Waits until `condition` holds and the cluster is healthy. @throws ToolError after --wait */
  async untilHealthy(condition: Condition = async () => null): Promise<void> {
    const health = new HealthCheck();
    const { waitMs } = this.context;
    const problem = await this.until(async (view) => (await health.problem(view)) ?? condition(view), waitMs);
    if (problem !== null) throw new ToolError(`Timed out after ${waitMs / 1000} s: ${problem}.`);
  }

  /** Returns null when `condition` holds, or the last problem after `timeoutMs`. */
  async until(condition: Condition, timeoutMs: number): Promise<string | null> {
    const started = monotonicMs();
    let printed = '';
    for (let pollMs = FIRST_POLL_MS; ; pollMs = Math.min(MAX_POLL_MS, pollMs * 1.25)) {
      const problem = await this.#poll(condition);
      const waitedMs = monotonicMs() - started;
      if (problem === null || waitedMs > timeoutMs) return problem;
      if (waitedMs > NOTICE_MS && problem !== printed) {
        this.context.report.line(`  waiting: ${problem}`);
        printed = problem;
      }
      await sleep(pollMs);
    }
  }

  async #poll(condition: Condition): Promise<string | null> {
    let view: ClusterView | undefined;
    try {
      view = await this.#load();
      const present = new Set([...view.members, ...view.absent].map(({ id }) => id));
      const missing = this.#nodes.find(({ id }) => !present.has(id));
      const problem = missing ? `${missing.name} has left the cluster` : await condition(view);
      if (problem === null) [this.view, view] = [view, this.view];
      return problem;
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      return error.message;
    } finally {
      view?.close();
    }
  }

  /** Loads the view from the first node that is reachable and still has its ID. */
  async #load(): Promise<ClusterView> {
    let failure: unknown;
    for (const { id, name, address } of this.view.members) {
      try {
        const view = await ClusterView.load(address, this.context.access);
        if (view.members[0]!.id === id) return view;
        view.close();
        failure = new NodeError(name, 'the node has a new ID, so it has lost its nodes.conf');
      } catch (error) {
        if (!(error instanceof NodeError)) throw error;
        failure = error;
      }
    }
    throw failure;
  }
}
