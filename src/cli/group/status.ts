/** `kvasir group status` */

import { parseInfo } from '../../base/info-text.js';
import { printable } from '../../base/printable.js';
import { formatAddress } from '../../client/address.js';
import { type BackupNode, checkBackups } from '../../client/cluster/backup-health.js';
import { describeExposures } from '../../client/cluster/exposures.js';
import {
  addressOf,
  type GroupNode,
  type GroupState,
  parseGroup,
  placementOf,
  problemsOf,
} from '../../client/cluster/group.js';
import { compareNodes } from '../../client/cluster/settings.js';
import { type Argument, Connection, type Value } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { readInfo } from '../../client/info.js';
import type { Endpoint } from '../access.js';
import type { Report } from '../report.js';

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

/** @throws ToolError */
export async function groupPrimary(member: Endpoint): Promise<Endpoint> {
  const { group, endpoints } = await readMembers(member);
  if (group.primary === null) throw new ToolError(`The group has no primary: ${group.reason}.`);
  return endpoints.get(group.primary.id)!;
}

export function describeNode(node: GroupNode): string {
  const { role, health, inSync, isVoter } = node;
  const state = health !== 'up' ? ['down'] : role === 'replica' ? [inSync ? 'in sync' : 'not in sync'] : [];
  return `${formatAddress(node)}: ${[role, ...state, ...(isVoter ? ['voter'] : [])].join(', ')}`;
}

export function warnIfManual(report: Report, { manual }: GroupState): void {
  if (manual !== null) report.warning(`Failover is manual: ${manual}.`);
}

type Contact = { readonly connection: Connection; readonly offset: number } | { readonly failure: string };

/** The group's record of a node is not enough, because it lags. */
async function contact(node: GroupNode, { access }: Endpoint): Promise<Contact> {
  let connection: Connection | undefined;
  try {
    connection = await Connection.open(addressOf(node, Boolean(access.tls)), access);
    return { connection, offset: Number((await readInfo(connection, 'replication')).master_repl_offset) };
  } catch (error) {
    connection?.close();
    if (!(error instanceof NodeError)) throw error;
    return { failure: error.detail };
  }
}

/** No majority has recorded it as down. */
const mayRun = ({ health }: GroupNode): boolean => health === 'up' || health === 'unreachable';

/** Contacts the nodes that may run. Returns the present offsets of those that answer, and warnings of the others and of what differs. */
async function survey(
  { nodes }: GroupState,
  seed: Endpoint,
): Promise<{ offsets: Map<GroupNode, number>; findings: string[]; backupErrors: readonly string[] }> {
  const running = nodes.filter(mayRun);
  const offsets = new Map<GroupNode, number>();
  const failures: string[] = [];
  const opened: BackupNode[] = [];
  const contacts = await Promise.all(running.map((node) => contact(node, seed)));
  for (const [i, node] of running.entries()) {
    const [name, result] = [formatAddress(node), contacts[i]!];
    if ('connection' in result) {
      offsets.set(node, result.offset);
      opened.push({
        name,
        connection: result.connection,
        isWitness: node.role === 'witness',
        shouldWrite: node.role === 'primary',
      });
    } else {
      failures.push(`${name} was not compared: ${result.failure}`);
    }
  }
  try {
    const { errors, warnings } = await checkBackups(opened);
    const differences = opened.length < 2 ? [] : await compareNodes(opened, 'group');
    return {
      offsets,
      findings: [...differences.map((text) => printable(text)), ...failures, ...warnings],
      backupErrors: errors,
    };
  } finally {
    for (const { connection } of opened) connection.close();
  }
}

/** Returns false if the group has a problem. */
export async function runStatus(report: Report, endpoint: Endpoint): Promise<boolean> {
  const group = await readGroup(endpoint);
  report.step(`Group ${group.name}, as ${formatAddress(endpoint.address)} sees it`);
  const { offsets, findings, backupErrors } = await survey(group, endpoint);
  for (const node of group.nodes) {
    const offset = node.role === 'witness' ? '' : `, offset ${offsets.get(node) ?? node.offset}`;
    const mark =
      mayRun(node) && !offsets.has(node)
        ? ` (not reached${node.health === 'up' ? '; its last known state' : ''})`
        : '';
    report.line(`${describeNode(node)}${offset}, ID ${node.id}${mark}`);
  }
  warnIfManual(report, group);
  const { errors, warnings } = describeExposures(placementOf(group));
  for (const warning of [...warnings, ...findings]) report.warning(warning);
  const problems = [...problemsOf(group), ...errors, ...backupErrors];
  for (const problem of problems) report.error(problem);
  if (group.advice !== null) report.line(`${group.advice}.`);
  if (problems.length === 0) report.ok('Every node is up and in sync.');
  return problems.length === 0;
}
