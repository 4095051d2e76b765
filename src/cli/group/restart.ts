/** `kvasir group restart`: restarts one node at a time, each while it is not the primary. */
import { Deadline } from '../../base/deadline.js';
import { parseInfo } from '../../base/info-text.js';
import { sleep } from '../../base/timers.js';
import { formatAddress } from '../../client/address.js';
import { problemsOf } from '../../client/cluster/group.js';
import { Connection } from '../../client/connection.js';
import { ToolError } from '../../client/errors.js';
import { readSetting } from '../../client/info.js';
import type { Endpoint } from '../access.js';
import { expandCommand, runNodeCommand } from '../cluster/restart/node-command.js';
import type { Report } from '../report.js';
import { runFailover } from './failover.js';
import { ask, readGroup, readMembers } from './status.js';

const POLL_MS = 100;

export interface RestartOptions {
  readonly command: string;
  /** In seconds. */
  readonly wait: number;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
}

/** @throws ToolError at the first failure, before another node is touched */
export async function runRestart(report: Report, seed: Endpoint, options: RestartOptions): Promise<boolean> {
  const { command } = options;
  if (command.trim() === '') throw new ToolError('--command is empty.');
  let members = await healthyMembers(seed);
  const { nodes, primary } = members.group;
  const replicas = nodes.filter(({ role }) => role === 'replica').map(({ id }) => members.endpoints.get(id)!);
  if (replicas.length === 0) throw new ToolError('The group has no replica to take over.');
  if ((await readNumbers(replicas, 'replica-priority')).every((priority) => priority === 0))
    throw new ToolError('The group has no replica to take over: all have replica-priority 0.');
  // During an upgrade, no replica must run an older version than its primary.
  const order = [...nodes.filter((node) => node !== primary), primary!];
  const describe = async (id: string) => {
    const endpoint = members.endpoints.get(id);
    if (endpoint === undefined) throw new ToolError(`Node ${id} is no longer in the group.`);
    const { host, port } = endpoint.address;
    const info = parseInfo(`${await ask(endpoint, 'INFO', 'server')}`);
    return { endpoint, runId: info.run_id, facts: { host, port: `${port}`, id, pid: info.process_id ?? '' } };
  };
  report.step(`Plan for restarting ${order.length} nodes:`);
  for (const node of order)
    report.line(
      `  ${formatAddress(node)} (${node.role}): ${expandCommand(command, (await describe(node.id)).facts)}`,
    );
  const minimums = await readNumbers(
    [members.endpoints.get(primary!.id)!, ...replicas],
    'min-replicas-to-write',
  );
  if (minimums.some((minimum) => minimum >= replicas.length))
    report.warning('The group refuses writes while a data node is down: see min-replicas-to-write.');
  if (options.dryRun) return true;
  if (!options.yes && !(await report.confirm('Restart these nodes?'))) return false;

  const waitMs = options.wait * 1000;
  for (const { id } of order) {
    const { endpoint, facts, runId } = await describe(id);
    const name = formatAddress(endpoint.address);
    // The node may return at another address.
    const other = [...members.endpoints.values()].find((one) => one !== endpoint)!;
    const untilHealthy = () => retry(waitMs, () => healthyMembers(other));
    if ((await untilHealthy()).group.primary!.id === id) {
      await runFailover(report, endpoint);
      await untilHealthy();
    }
    report.step(`Restarting ${name}`);
    await runNodeCommand(command, facts, waitMs);
    await retry(waitMs, async () => {
      members = await readMembers(other);
      if ((await describe(id)).runId === runId) throw new ToolError(`${name} is still the same process.`);
    });
    members = await untilHealthy();
  }
  report.ok(`${order.length} nodes restarted.`);
  return true;
}

/** A parameter's value on each node, or NaN where CONFIG GET is refused. @throws NodeError */
function readNumbers(endpoints: readonly Endpoint[], name: string): Promise<number[]> {
  return Promise.all(
    endpoints.map(async ({ address, access }) => {
      const connection = await Connection.open(address, access);
      return Number(await readSetting(connection, name).finally(() => connection.close()));
    }),
  );
}

/** @throws ToolError unless every node sees the same primary, and all nodes up, and in sync or on probation */
async function healthyMembers(seed: Endpoint): ReturnType<typeof readMembers> {
  const members = await readMembers(seed);
  const down = members.group.nodes.find(({ health }) => health !== 'up');
  if (down !== undefined)
    throw new ToolError(
      `The group is not healthy: ${formatAddress(down)} is down. If that node is gone for good, remove it with GROUP FORGET ${down.id}.`,
    );
  for (const endpoint of members.endpoints.values()) {
    const seen = await readGroup(endpoint);
    const nodes = seen.nodes.map((node) => (node.isOnProbation ? { ...node, inSync: true } : node));
    const [problem] = problemsOf({ ...seen, nodes });
    if (problem !== undefined || seen.primary?.id !== members.group.primary?.id)
      throw new ToolError(`The group is not healthy: ${problem ?? 'the primary is changing'}.`);
  }
  return members;
}

async function retry<T>(waitMs: number, attempt: () => Promise<T>): Promise<T> {
  for (const deadline = new Deadline(waitMs); ; await sleep(POLL_MS)) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof ToolError) || deadline.hasPassed) throw error;
    }
  }
}
