/** `kvasir group status` */

import { parseInfo } from '../../base/info-text.js';
import { formatAddress } from '../../client/address.js';
import { type Argument, Connection, type Value } from '../../client/connection.js';
import type { ComparedNode } from '../../client/differences.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { describeExposures } from '../../client/exposures.js';
import {
  addressOf,
  type GroupNode,
  type GroupState,
  parseGroup,
  placementOf,
  problemsOf,
} from '../../client/group.js';
import { compareNodes } from '../../client/settings.js';
import type { Endpoint } from '../access.js';
import type { Report } from '../cluster/screen.js';

/** Uses a new connection, because a failover closes those of the primary. @throws NodeError */
export async function ask({ address, access }: Endpoint, ...args: Argument[]): Promise<Value> {
  const connection = await Connection.open(address, access);
  return connection.ask(args).finally(() => connection.close());
}

/** @throws ToolError */
export async function readGroup(endpoint: Endpoint): Promise<GroupState> {
  const group = parseGroup(parseInfo(`${await ask(endpoint, 'INFO', 'group')}`));
  if (group === null)
    throw new ToolError(
      `${formatAddress(endpoint.address)} is not in a group. Start it with --failover-group.`,
    );
  return group;
}

/** The group, and how to reach each node, by its ID. @throws ToolError */
export async function readMembers(
  seed: Endpoint,
): Promise<{ group: GroupState; endpoints: Map<string, Endpoint> }> {
  const group = await readGroup(seed);
  if (group.nodes.length === 0)
    throw new ToolError(`${formatAddress(seed.address)} is not in the group yet: ${group.reason}.`);
  const { access } = seed;
  const endpoints = new Map(
    group.nodes.map((node) => [node.id, { address: addressOf(node, Boolean(access.tls)), access }]),
  );
  return { group, endpoints };
}

export function describeNode(node: GroupNode): string {
  const { role, health, inSync, isVoter } = node;
  const state = health !== 'up' ? ['down'] : role === 'replica' ? [inSync ? 'in sync' : 'not in sync'] : [];
  return `${formatAddress(node)}: ${[role, ...state, ...(isVoter ? ['voter'] : [])].join(', ')}`;
}

export function warnIfManual(report: Report, { manual }: GroupState): void {
  if (manual !== null) report.warning(`Failover is manual: ${manual}.`);
}

async function findDifferences({ nodes }: GroupState, { access }: Endpoint): Promise<string[]> {
  const running = nodes.filter(({ health }) => health === 'up');
  if (running.length < 2) return [];
  const failures: string[] = [];
  const open = async (node: GroupNode): Promise<ComparedNode[]> => {
    try {
      const connection = await Connection.open(addressOf(node, Boolean(access.tls)), access);
      return [{ name: formatAddress(node), connection, isWitness: node.role === 'witness' }];
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      failures.push(`${formatAddress(node)} was not compared: ${error.detail}`);
      return [];
    }
  };
  const opened = (await Promise.all(running.map(open))).flat();
  try {
    return [...(await compareNodes(opened, 'group')), ...failures];
  } finally {
    for (const { connection } of opened) connection.close();
  }
}

/** Returns false if the group has a problem. */
export async function runStatus(report: Report, endpoint: Endpoint): Promise<boolean> {
  const group = await readGroup(endpoint);
  report.step(`Group ${group.name}, as ${formatAddress(endpoint.address)} sees it`);
  for (const node of group.nodes)
    report.line(
      `${describeNode(node)}${node.role === 'witness' ? '' : `, offset ${node.offset}`}, ID ${node.id}`,
    );
  warnIfManual(report, group);
  const { errors, warnings } = describeExposures(placementOf(group));
  for (const warning of [...warnings, ...(await findDifferences(group, endpoint))]) report.warning(warning);
  const problems = [...problemsOf(group), ...errors];
  for (const problem of problems) report.error(problem);
  if (group.advice !== null) report.line(`${group.advice}.`);
  if (problems.length === 0) report.ok('Every node is up and in sync.');
  return problems.length === 0;
}
