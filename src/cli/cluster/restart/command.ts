/** `kvasir cluster restart`: restarts one node at a time, each while it is a replica. */

import { counted } from '../../../base/counted.js';
import type { Address } from '../../../client/address.js';
import { hasModeOn, mixedModeProblem, readDurableNodes } from '../../../client/cluster/durable.js';
import { HealthCheck } from '../../../client/cluster/health.js';
import { peerAddress } from '../../../client/cluster/peer-address.js';
import { compareSettings } from '../../../client/cluster/settings.js';
import { ClusterView, type Member } from '../../../client/cluster/view.js';
import { ToolError } from '../../../client/errors.js';
import { readInfo, readSetting } from '../../../client/info.js';
import { runningMigrations } from '../../../client/moves/atomic.js';
import type { Context } from '../context.js';
import { attemptFailover, FAILOVER_ATTEMPTS } from './failover.js';
import { expandCommand, type NodeFacts, runNodeCommand } from './node-command.js';
import { requireDowntimeAllowed, restartOnlyCopy } from './only-copy.js';
import { ClusterWatcher } from './watcher.js';

export interface RestartOptions {
  readonly command: string;
  /** Comma-separated; all nodes if missing. */
  readonly nodes?: string;
  /** Promote each former primary again after its restart. */
  readonly failback: boolean;
  /** Also restart primaries that have no replica. */
  readonly allowDowntime?: boolean;
}

/**
 * How long to wait for a recently changed cluster to become healthy. It is short, so that an unhealthy
 * cluster is refused soon.
 */
const SETTLE_MS = 10_000;

const ownsSlots = ({ slots }: Member): boolean => slots.count > 0;

export async function runRestart(context: Context, seed: Address, options: RestartOptions): Promise<boolean> {
  const { report } = context;
  if (options.command.trim() === '') throw new ToolError('--command is empty.');
  const watcher = new ClusterWatcher(context, await ClusterView.load(seed, context.access));
  try {
    const health = new HealthCheck();
    const problem = await watcher.until(
      async (view) => {
        const unhealthy = await health.problem(view);
        return unhealthy === null ? noMigration(view) : unhealthy + removalAdvice(view);
      },
      Math.min(SETTLE_MS, context.waitMs),
    );
    if (problem !== null) throw new ToolError(`Nothing was restarted: ${problem}.`);
    const nodes = await restartOrder(watcher.view, options.nodes);
    await showPlan(context, watcher.view, nodes, options);
    if (context.dryRun) return true;
    if (!context.yes && !(await report.confirm('Restart these nodes?'))) return false;
    await new RollingRestart(context, watcher, options).run(nodes);
    report.ok(`${counted(nodes.length, 'node')} restarted.`);
    return true;
  } finally {
    watcher.view.close();
  }
}

/** A replacement at another address is a new node, and the cluster keeps listing the one that it has replaced. */
function removalAdvice({ absent: [absent], members: [seed] }: ClusterView): string {
  if (absent === undefined) return '';
  return `. If that node is gone for good, remove it with "kvasir cluster del-node ${seed!.name} ${absent.id}"`;
}

/** A failover or restart would make a running migration fail. */
async function noMigration({ primaries }: ClusterView): Promise<string | null> {
  const [job] = await runningMigrations(primaries);
  return job === undefined ? null : `slots ${job.slotRanges} are being migrated`;
}

/**
 * Orders the nodes shard by shard, replicas first, so that during an upgrade no replica runs an older version
 * than its primary.
 */
async function restartOrder(view: ClusterView, selection: string | undefined): Promise<Member[]> {
  const selected = selection === undefined ? undefined : await view.findIds(selection.split(','));
  return view.primaries
    .flatMap((primary) => [...view.replicasOf(primary.id), primary])
    .filter(({ id }) => selected?.includes(id) ?? true);
}

async function showPlan(
  { report }: Context,
  view: ClusterView,
  nodes: readonly Member[],
  options: RestartOptions,
): Promise<void> {
  report.step(`Plan for restarting ${counted(nodes.length, 'node')}:`);
  for (const node of nodes) {
    const replicas = view.replicasOf(node.id).length;
    let role = node.replica ? 'replica' : 'primary without slots';
    if (ownsSlots(node) && replicas === 0) {
      await requireDowntimeAllowed(node, options.allowDowntime);
      role = 'primary without a replica; its slots are down meanwhile';
    } else if (ownsSlots(node)) {
      role = `primary; fails over first${options.failback ? ', and back afterwards' : ''}`;
    }
    report.line(
      `  ${node.name} (${role}): ${expandCommand(options.command, (await describe(view, node.id)).facts)}`,
    );
    if (replicas > 0 && Number(await readSetting(node.connection, 'min-replicas-to-write')) >= replicas)
      report.warning(
        `The shard of ${node.name} refuses writes while a node is down: see min-replicas-to-write.`,
      );
  }
  // Differing settings do not stop the command, because a rolling restart is the way to correct them.
  const { errors, warnings } = await compareSettings(view.members);
  for (const text of [...errors, ...warnings]) report.warning(text);
  const mixed = mixedModeProblem(await readDurableNodes(view.members));
  if (mixed !== null) report.warning(mixed);
}

async function describe(
  view: ClusterView,
  id: string,
): Promise<{ facts: NodeFacts; runId: string | undefined }> {
  const member = view.member(id);
  const info = await readInfo(member.connection, 'server');
  // The operator may have reached this node through a tunnel or a load balancer.
  const { host, port } = await peerAddress(member, view.members);
  return {
    facts: { host, port: `${port}`, id, pid: info.process_id ?? '' },
    runId: info.run_id,
  };
}

class RollingRestart {
  readonly #restarted = new Set<string>();

  constructor(
    private readonly context: Context,
    private readonly watcher: ClusterWatcher,
    private readonly options: RestartOptions,
  ) {}

  /** @throws ToolError at the first failure, before another node is touched */
  async run(nodes: readonly Member[]): Promise<void> {
    for (const [i, node] of nodes.entries()) {
      this.context.report.step(`Restarting ${node.name} (${i + 1} of ${nodes.length})`);
      try {
        await this.#restart(node);
      } catch (error) {
        if (!(error instanceof ToolError)) throw error;
        const left = nodes.filter(({ id }) => !this.#restarted.has(id)).map(({ name }) => name);
        const remedy =
          left.length === 0 ? '' : ` When the cluster is healthy, continue with --nodes ${left.join()}`;
        throw new ToolError(`${error.message}\nStopped at ${node.name}.${remedy}`);
      }
    }
  }

  async #restart(planned: Member): Promise<void> {
    const { watcher, options } = this;
    const { report, waitMs } = this.context;
    const { id, name } = planned;
    await watcher.untilHealthy(noMigration);
    // Roles may have changed since the plan was made.
    const replicas = watcher.view.replicasOf(id);
    const successor = replicas.find((replica) => this.#restarted.has(replica.id)) ?? replicas[0];
    const isOnlyCopy = ownsSlots(watcher.view.member(id)) && successor === undefined;
    if (isOnlyCopy) await requireDowntimeAllowed(watcher.view.member(id), options.allowDowntime);
    else if (ownsSlots(watcher.view.member(id))) await this.#promote(successor!.id);
    const { facts, runId } = await describe(watcher.view, id);
    const wasDurable = await this.#isDurable();
    const restart = async (): Promise<Member> => {
      report.line(`  running: ${expandCommand(options.command, facts)}`);
      await runNodeCommand(options.command, facts, waitMs);
      await watcher.untilHealthy(async (view) =>
        (await describe(view, id)).runId === runId ? `${name} is still the same process` : null,
      );
      // Check again: the new process may have appeared in the middle of the previous health check.
      await watcher.untilHealthy();
      this.#restarted.add(id);
      return watcher.view.member(id);
    };
    await (isOnlyCopy ? restartOnlyCopy(this.context, watcher.view.member(id), restart) : restart());
    if (wasDurable && !(await this.#isDurable()))
      throw new ToolError(
        `${name} came back with durable-replication off. Set it in the configuration of every node.`,
      );
    report.line(`  ${name} is back and in sync`);
    if (options.failback && ownsSlots(planned) && watcher.view.member(id).replica) await this.#promote(id);
  }

  async #isDurable(): Promise<boolean> {
    return (await readDurableNodes(this.watcher.view.members)).every(hasModeOn);
  }

  /** Fails over to the replica `id`, and waits until the old primary is a replica in sync. */
  async #promote(id: string): Promise<void> {
    const { watcher } = this;
    for (let attempt = 1; watcher.view.member(id).replica; attempt++) {
      const replica = watcher.view.member(id);
      if (attempt > FAILOVER_ATTEMPTS)
        throw new ToolError(
          `${replica.name} did not take over in ${FAILOVER_ATTEMPTS} attempts. See its log.`,
        );
      await attemptFailover(this.context, watcher, replica);
      await watcher.untilHealthy();
    }
  }
}
