/** A group as the section Group of INFO describes it. */
import { type Fields, infoRows } from '../base/info-text.js';
import { votersFor } from './controller.js';

export interface GroupNode {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  /** primary, replica or witness */
  readonly role: string;
  /** up, gone or failed */
  readonly health: string;
  readonly inSync: boolean;
  readonly isVoter: boolean;
  readonly offset: number;
}

export interface GroupState {
  readonly name: string;
  /** ok, forming, down or error */
  readonly state: string;
  readonly reason: string | null;
  /** Why failover is manual. */
  readonly manual: string | null;
  /** Null while this node knows of no primary that serves. */
  readonly primary: GroupNode | null;
  readonly term: number;
  readonly hasMajority: boolean;
  readonly nodes: readonly GroupNode[];
}

/** Null outside a group. */
export function parseGroup(info: Fields): GroupState | null {
  if (info.group_name === undefined) return null;
  const nodes = infoRows(info, 'group_node').map(
    ([, row]): GroupNode => ({
      id: row.id!,
      host: row.ip!,
      port: Number(row.port),
      role: row.role!,
      health: row.health!,
      inSync: row.in_sync === '1',
      isVoter: row.voter === '1',
      offset: Number(row.offset),
    }),
  );
  return {
    name: info.group_name,
    state: info.group_state!,
    reason: info.group_reason ?? null,
    manual: info.group_failover_reason ?? null,
    primary: nodes.find(({ id }) => id === info.group_primary) ?? null,
    term: Number(info.group_term ?? 0),
    hasMajority: info.group_majority === '1',
    nodes,
  };
}

/** What keeps the group from surviving the loss of a node as well as it could. */
export function problemsOf({ reason, nodes, hasMajority }: GroupState): string[] {
  const problems = reason === null ? [] : [reason];
  if (reason === null && !hasMajority) problems.push('no majority of the voters answers');
  for (const { host, port, role, health, inSync } of nodes) {
    if (health !== 'up') problems.push(`${host}:${port} is down`);
    else if (role !== 'witness' && !inSync) problems.push(`${host}:${port} is not in sync`);
  }
  return problems;
}

/** The group has `count` nodes and all its voters, and no problem. */
export function isComplete(group: GroupState, count: number): boolean {
  const voters = group.nodes.filter(({ isVoter }) => isVoter).length;
  return (
    group.nodes.length >= count && voters === votersFor(group.nodes.length) && problemsOf(group).length === 0
  );
}
