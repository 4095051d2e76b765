/** The controller of a durable cluster, as the nodes report it in INFO. */

import { counted } from '../../base/counted.js';
import { type Fields, parseInfo } from '../../base/info-text.js';
import { shortId } from './node-state.js';
import type { ClusterView, Member } from './view.js';

/** Fewer voters have no majority once one of them is lost. */
export const MIN_VOTERS_FOR_FAILOVER = 3;
const MOST_VOTERS = 5;

export interface ControllerState {
  /** Node IDs. */
  readonly voters: readonly string[];
  /** How many the controller aims at. */
  readonly wantedVoters: number;
  /** What holds the node or its shard up, with the way to end that. */
  readonly wait: string | null;
  /** Null while no majority of the voters is reachable. */
  readonly leader: string | null;
  /** Grows with each CLUSTER FAILOVER TAKEOVER that had no majority. */
  readonly generation: number;
}

/** Null unless the node has the mode on and follows a controller. */
export function parseController(info: Fields): ControllerState | null {
  if (info.durable_voters === undefined) return null;
  return {
    voters: info.durable_voters.split(',').filter((id) => id !== ''),
    wantedVoters: Number(info.durable_wanted_voters),
    wait:
      info.durable_waiting_for === undefined ? null : `${info.durable_waiting_for}. ${info.durable_advice}`,
    leader: info.durable_majority === '1' ? info.durable_leader! : null,
    generation: Number(info.durable_generation),
  };
}

/** The best informed of the nodes' reports: of the newest generation, and from a node that reaches the leader. */
export function newestReport<Report extends Pick<ControllerState, 'generation' | 'leader' | 'voters'>>(
  reports: readonly (Report | null)[],
): Report | null {
  const [newest] = reports
    .filter((report) => report !== null)
    .sort(
      (a, b) =>
        b.generation - a.generation ||
        Number(b.leader !== null) - Number(a.leader !== null) ||
        b.voters.length - a.voters.length,
    );
  return newest ?? null;
}

/** Null for a cluster that runs gossip. A node that refuses INFO is left out. @throws NodeError */
export async function readController(members: readonly Member[]): Promise<ControllerState | null> {
  const replies = await Promise.all(
    members.map(({ connection }) => connection.request(['INFO', 'replication'])),
  );
  return newestReport(replies.map((reply) => parseController(parseInfo(String(reply)))));
}

/** The most voters that the controller keeps in a cluster of that many nodes. */
export function votersFor(nodes: number): number {
  if (nodes < MIN_VOTERS_FOR_FAILOVER) return 1;
  return nodes < MOST_VOTERS ? MIN_VOTERS_FOR_FAILOVER : MOST_VOTERS;
}

export function nodeName({ members, absent }: ClusterView, id: string): string {
  return [...members, ...absent].find((node) => node.id === id)?.name ?? shortId(id);
}

export function absentVoters({ members }: ClusterView, { voters }: ControllerState): string[] {
  return voters.filter((id) => !members.some((member) => member.id === id));
}

/** Whether enough voters answer this tool to elect a leader. */
export function mayElectLeader(view: ClusterView, controller: ControllerState): boolean {
  return 2 * absentVoters(view, controller).length < controller.voters.length;
}

/** Says why there is no leader, and names the safest remedy first. */
export function noMajorityAdvice(view: ClusterView, controller: ControllerState): string {
  const problem = 'The controller has no majority, so roles and slots cannot change.';
  if (mayElectLeader(view, controller))
    return `${problem} Its voters answer, but have not elected a leader: check their cluster bus ports.`;
  const absent = absentVoters(view, controller).map((id) => nodeName(view, id));
  const start =
    absent.length === 0
      ? 'No reachable node has its file. Start the other nodes.'
      : `Of its ${counted(controller.voters.length, 'voter')}, start ${absent.join(' ')}.`;
  return (
    `${problem} ${start} Only if they are gone for good, run "kvasir cluster fix --with-unreachable-primaries", ` +
    'which may lose acknowledged writes.'
  );
}
