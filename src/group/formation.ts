/**
 * Decides whose data a new group starts from, and whether a node may join a group. Both rules are pure, and replace data only
 * if they are a proven copy, if replication is replacing them anyway, or if an operator has given them up.
 */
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
  /** Digests may show that the data are equal after all. */
  readonly needsDigests?: true;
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

/** `source` takes writes, or replicates them, so its replica may have received more since it answered. */
function isCopyOf(ours: Holdings, source: Holdings): boolean {
  const { follows, isServing, position } = ours;
  if (isServing) return false;
  return (
    isIncluded(ours, source) || (follows !== null && position !== null && position.id === source.position?.id)
  );
}

function isAt({ host, port }: Address, { peer, standing }: Answer): boolean {
  const { ip, tcpPort, tlsPort, announced } = standing.node.description;
  const hosts = [peer.host, ip, announced.hostname, ...(ip.startsWith('127.') ? ['localhost'] : [])];
  return hosts.includes(host) && [peer.port, tcpPort, tlsPort].includes(port);
}

/** The peer that a node replicates, the one that this peer replicates, and so on. */
function sourcesOf(node: Answer, peers: readonly Answer[]): Holdings[] {
  const chain = [node];
  for (const link of chain) {
    const { follows } = holdingsOf(link);
    const source = follows && peers.find((peer) => isAt(follows, peer));
    if (source && !chain.includes(source)) chain.push(source);
  }
  return chain.slice(1).map(holdingsOf);
}

/** A `replicaof` alone gives nothing up: the primary may have restarted with old data, or with none. */
function mustKeep(node: Answer, peers: readonly Answer[]): boolean {
  const { hasData, isGivenUp, isServing } = holdingsOf(node);
  const replacesThem = (source: Holdings) =>
    source.isServing || (isGivenUp && source.hasData && !source.isGivenUp);
  return isServing || (hasData && !sourcesOf(node, peers).some(replacesThem));
}

/** A server that is not a peer may take writes that the group would lack, unless a peer has succeeded it. */
function outsideSource(nodes: readonly Answer[], peers: readonly Answer[]): Obstacle | null {
  const serving = nodes.find((node) => holdingsOf(node).isServing);
  for (const node of nodes) {
    const { follows, isLinked } = holdingsOf(node);
    if (follows === null || peers.some((peer) => isAt(follows, peer))) continue;
    if (serving !== undefined && isCopyOf(holdingsOf(node), holdingsOf(serving))) continue;
    const remedy =
      serving !== undefined
        ? `To discard what ${nameOf(serving)} lacks, send it REPLICAOF with that address`
        : isLinked
          ? 'Fail over to one of the peers'
          : 'If that server is gone, send the peer with the highest offset REPLICAOF NO ONE';
    return {
      reason: `${nameOf(node)} replicates ${follows.host}:${follows.port}, which is not a peer. ${remedy}`,
      isError: false,
    };
  }
  return null;
}

/** The newcomer that founds the group. `answers` has every peer, and none is a member. */
export function chooseFounder(answers: readonly Answer[]): Answer | Obstacle {
  const witness = answers.find(({ standing }) => standing.isWitness && standing.holdings.hasData);
  if (witness !== undefined) return witnessWithData(nameOf(witness));
  const merit = ({ standing: { holdings } }: Answer) => [
    Number(holdings.isServing),
    Number(holdings.hasData),
    holdings.hasData ? (holdings.position?.offset ?? 0) : 0,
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
  const obstacle = outsideSource(nodes, answers);
  if (obstacle !== null) return obstacle;

  const kept = nodes.filter((node) => mustKeep(node, nodes));
  const covers = (node: Answer, other: Answer) => {
    const [source, copy] = [holdingsOf(node), holdingsOf(other)];
    return (
      node === other ||
      (source.isServing ? isCopyOf(copy, source) : !copy.isServing && isIncluded(copy, source))
    );
  };
  const fit = nodes.filter((node) => kept.every((other) => covers(node, other)));
  const founder = fit.find((node) => holdingsOf(node).follows === null) ?? fit[0];
  if (founder !== undefined) return founder;
  const other = kept.find((node) => !covers(kept[0]!, node))!;
  return { ...differentData(nameOf(kept[0]!), nameOf(other)), needsDigests: true };
}

/** Any other member may have data that are not the group's. */
function isInSync({ standing: { image, isWitness, node } }: Answer): boolean {
  return !isWitness && image !== null && image.shards.some(({ inSync }) => inSync.includes(node.id));
}

/** Whether our offset is one in the group's history. Following a member does not make it so. */
export function isCopyOfGroup(ours: Holdings, members: readonly Answer[]): boolean {
  return members.some((member) => isInSync(member) && isCopyOf(ours, holdingsOf(member)));
}

/** Why the group's data must not replace ours, or null. */
export function refuseJoining(name: string, ours: Holdings, members: readonly Answer[]): Obstacle | null {
  const { follows, hasData } = ours;
  const isReplica =
    follows !== null && members.some((member) => !member.standing.isWitness && isAt(follows, member));
  if (!hasData || isReplica || isCopyOfGroup(ours, members)) return null;
  const copies = members.filter(isInSync);
  if (copies.length === 0)
    return { reason: 'waiting for a data node of the group that is in sync', isError: false };
  const primary = copies.find((member) => holdingsOf(member).follows === null) ?? copies[0]!;
  return differentData(name, nameOf(primary));
}
