/** Decides whose data a new group starts from, and whether a node may join a group. Both rules are pure, and lose no data. */
import { formatPeer, type Peer } from '../config/peers.js';
import type { Address } from '../replication/replica-types.js';
import type { Holdings, Standing } from './standing.js';

export interface Answer {
  readonly peer: Peer;
  readonly standing: Standing;
}

/** Why a node waits. `isError`: it will until an operator acts. */
export interface Obstacle {
  readonly reason: string;
  readonly isError: boolean;
}

const nameOf = ({ peer }: Answer): string => formatPeer(peer);
const holdingsOf = ({ standing }: Answer): Holdings => standing.holdings;

function differentData(a: string, b: string): Obstacle {
  const remedy =
    'To discard the data of one, send it REPLICAOF with the address of the other, or empty its directory';
  return { reason: `${a} and ${b} have different data. ${remedy}`, isError: true };
}

export function witnessWithData(name: string): Obstacle {
  return {
    reason: `the witness ${name} has data. Empty its directory, or make it a data node`,
    isError: true,
  };
}

function isIncluded({ position, digest }: Holdings, other: Holdings): boolean {
  if (digest !== '' && digest === other.digest) return true;
  return other.includes.some(({ id, offset }) => id === position?.id && offset >= position.offset);
}

function sharesHistory({ position }: Holdings, other: Holdings): boolean {
  return other.includes.some(({ id }) => id === position?.id);
}

function isAt({ host, port }: Address, { peer, standing }: Answer): boolean {
  const { ip, tcpPort, tlsPort, announced } = standing.node.description;
  const hosts = [peer.host, ip, announced.hostname, ...(ip.startsWith('127.') ? ['localhost'] : [])];
  return hosts.includes(host) && [peer.port, tcpPort, tlsPort].includes(port);
}

/** The newcomer that founds the group. `answers` has every peer, and none is a member. */
export function chooseFounder(answers: readonly Answer[]): Answer | Obstacle {
  const witness = answers.find(({ standing }) => standing.isWitness && standing.holdings.hasData);
  if (witness !== undefined) return witnessWithData(nameOf(witness));
  const merit = ({ standing: { holdings } }: Answer) => [
    Number(holdings.isServing),
    Number(holdings.hasData),
    holdings.hasData ? (holdings.position?.offset ?? 0) : 0,
    Number(holdings.follows === null),
  ];
  const rank = ({ standing: { node } }: Answer) =>
    node.description.noFailover ? Number.MAX_SAFE_INTEGER : node.description.priority;
  const nodes = answers
    .filter(({ standing }) => !standing.isWitness)
    .sort((a, b) => {
      const difference = merit(b).map((value, i) => value - merit(a)[i]!);
      // Every node must find the same order, whatever the order of its list.
      return (
        difference.find(Boolean) ?? (rank(a) - rank(b) || (a.standing.node.id < b.standing.node.id ? -1 : 1))
      );
    });
  if (nodes.length === 0) return { reason: 'every peer is a witness', isError: true };

  // A replica's data are a copy, which counts only if it is further along than the original, or the original is gone.
  const owners = nodes.filter((node) => {
    const { follows, hasData, isServing } = holdingsOf(node);
    return follows === null && (hasData || isServing);
  });
  const kept = owners.length > 0 ? owners : nodes.filter((node) => holdingsOf(node).hasData);
  const covers = (node: Answer, other: Answer) =>
    node === other || (!holdingsOf(other).isServing && isIncluded(holdingsOf(other), holdingsOf(node)));
  const founder = nodes.find((node) => kept.every((other) => covers(node, other)));
  if (founder === undefined) {
    const other = kept.find((node) => !covers(kept[0]!, node))!;
    return differentData(nameOf(kept[0]!), nameOf(other));
  }

  for (const node of nodes) {
    const { follows, isLinked } = holdingsOf(node);
    if (follows === null || answers.some((other) => isAt(follows, other))) continue;
    const isBehindFounder =
      holdingsOf(founder).isServing && sharesHistory(holdingsOf(node), holdingsOf(founder));
    if (isBehindFounder) continue;
    const remedy = isLinked
      ? 'Fail over to one of the peers'
      : 'If that server is gone, send a peer REPLICAOF NO ONE';
    return {
      reason: `${nameOf(node)} replicates ${follows.host}:${follows.port}, which is not a peer. ${remedy}`,
      isError: false,
    };
  }
  return founder;
}

/** Whether our offset is one in the history of this node, which is in sync. Following a node does not make it so. */
export function isCopyOf(ours: Holdings, member: Answer): boolean {
  const theirs = holdingsOf(member);
  // We may have received more since it answered.
  return isIncluded(ours, theirs) || (ours.position !== null && ours.position.id === theirs.position?.id);
}

/** Why the group's data must not replace ours, or null. */
export function refuseJoining(name: string, ours: Holdings, members: readonly Answer[]): Obstacle | null {
  if (!ours.hasData) return null;
  const { follows, isServing } = ours;
  const copies = members.filter(({ standing }) => !standing.isWitness);
  const mayReplace = copies.some((member) =>
    follows === null
      ? !isServing && isIncluded(ours, holdingsOf(member))
      : isAt(follows, member) || sharesHistory(ours, holdingsOf(member)),
  );
  if (mayReplace) return null;
  if (copies.length === 0) return { reason: 'waiting for a data node of the group', isError: false };
  const primary = copies.find((member) => holdingsOf(member).follows === null) ?? copies[0]!;
  return differentData(name, nameOf(primary));
}
