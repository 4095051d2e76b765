/** A group as the section Group of INFO describes it. */

import { type Fields, infoRows } from '../../base/info-text.js';
import { type Site, voterCount } from '../../controller/metadata/domains.js';
import type { Address } from '../address.js';
import type { Placement } from './exposures.js';

export interface GroupNode {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  /** `port`, unless the node has a TLS port beside it. */
  readonly tlsPort: number;
  /** primary, replica or witness */
  readonly role: string;
  /** up, gone or failed; or unreachable, for a node that does not answer while no majority can record that */
  readonly health: string;
  readonly inSync: boolean;
  /** It was removed from the in-sync set for a short lag, and joins as soon as it is needed. */
  readonly isOnProbation?: true;
  readonly isVoter: boolean;
  readonly offset: number;
  readonly site: Site;
}

export interface GroupState {
  readonly name: string;
  /** The ID of the node that reports. */
  readonly myId: string;
  /** ok, forming, down or error */
  readonly state: string;
  readonly reason: string | null;
  /** The safest way to end what the node waits for. */
  readonly advice: string | null;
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
      tlsPort: Number(row.tls_port ?? row.port),
      role: row.role!,
      health: row.health!,
      inSync: row.in_sync === '1',
      ...(row.probation === '1' && { isOnProbation: true }),
      isVoter: row.voter === '1',
      offset: Number(row.offset),
      site: { zone: row.zone ?? '', machine: row.machine ?? row.ip! },
    }),
  );
  return {
    name: info.group_name,
    myId: info.group_node_id!,
    state: info.group_state!,
    reason: info.group_reason ?? null,
    advice: info.group_advice ?? null,
    manual: info.group_failover_reason ?? null,
    primary: nodes.find(({ id }) => id === info.group_primary) ?? null,
    term: Number(info.group_term ?? 0),
    hasMajority: info.group_majority === '1',
    nodes,
  };
}

export function addressOf({ id, host, port, tlsPort }: GroupNode, overTls: boolean): Address {
  return { host, port: overTls ? tlsPort : port, expected: { kind: 'group', id } };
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

const sitesOf = (nodes: readonly GroupNode[]): Site[] => nodes.map(({ site }) => site);

export function placementOf({ nodes }: GroupState): Placement {
  const copies = sitesOf(nodes.filter(({ role }) => role !== 'witness'));
  return {
    all: sitesOf(nodes),
    voters: sitesOf(nodes.filter(({ isVoter }) => isVoter)),
    shards: [{ name: 'the data', copies, remedy: 'Run a data node elsewhere.' }],
  };
}

/** The group has `count` nodes and all its voters, and no problem. */
export function isComplete(group: GroupState, count: number): boolean {
  const voters = group.nodes.filter(({ isVoter }) => isVoter).length;
  return (
    group.nodes.length >= count &&
    voters === voterCount(sitesOf(group.nodes)) &&
    problemsOf(group).length === 0
  );
}
