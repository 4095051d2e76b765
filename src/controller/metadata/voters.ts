/** Chooses the voters: one, three or five, spread over failure domains (domains.ts) and shards. */
import { shareDomain, siteOf, voterCount } from './domains.js';
import { type Image, isLedBy, type Metadata, type NodeRecord, nodeOfVoter, voterKey } from './state.js';

/** The costs of a voter. Each outweighs all below it. */
const LOST = 1_000_000;
/** It gives its zone or machine a majority. */
const FATAL_ZONE = 100_000;
const FATAL_MACHINE = 10_000;
const LEAVING = 1000;
/** For each other voter there. */
const SAME_ZONE = 100;
const SAME_MACHINE = 10;
const SAME_SHARD = 1;

export type VoterStep =
  | { readonly type: 'change'; readonly voters: readonly string[] }
  | { readonly type: 'transfer'; readonly to: string };

/** Whether the node has answered the current leader lately. */
export type IsLive = (node: NodeRecord) => boolean;

export const keyOf = (node: NodeRecord): string => voterKey(node.id, node.description.file);

/**
 * The next step towards the wanted voters, of which there is always a live majority; null if there is none to take.
 * `isCutOff`: the leader's own connection to the node has not worked for long, although its heartbeats may arrive.
 */
export function nextVoterStep(
  state: Metadata,
  leader: string,
  isHeard: IsLive,
  isCutOff: IsLive = () => false,
): VoterStep | null {
  const { voters, nodes } = state;
  const isLive = (node: NodeRecord) => isHeard(node) && !isCutOff(node);
  const recordOf = (key: string) => {
    const node = nodes.get(nodeOfVoter(key));
    return node !== undefined && keyOf(node) === key ? node : undefined;
  };
  const answers = (key: string) => {
    const node = recordOf(key);
    return key === leader || (node !== undefined && isLive(node));
  };
  const isFit = (node: NodeRecord) => isLive(node) && !node.description.leaving;
  const wanted = wantedVoters(
    state,
    voters.flatMap((key) => recordOf(key) ?? []),
    leader,
    isFit,
    (node) => node.health === 'failed' || isCutOff(node),
  ).map(keyOf);
  if (wanted.length === 0) return null;

  // A leader that may be stopped soon hands over first, so that the voters do not depend on it.
  if (!wanted.includes(leader) || recordOf(leader)!.description.leaving) {
    const to = wanted.find((key) => key !== leader && voters.includes(key) && isFit(recordOf(key)!));
    if (to !== undefined) return { type: 'transfer', to };
  }

  const surplus = voters.filter((key) => !wanted.includes(key) && key !== leader);
  const remove = (key: string) => voters.filter((other) => other !== key);
  const changed = [
    ...surplus.filter((key) => !answers(key)).map(remove),
    ...wanted.filter((key) => !voters.includes(key)).map((key) => [...voters, key]),
    ...surplus.filter(answers).map(remove),
  ].find((next) => next.filter(answers).length * 2 > next.length);
  return changed === undefined ? null : { type: 'change', voters: changed };
}

/** A replica should not lead: when it stalls, its removal and its primary's lease would wait for it. */
export function betterLeader(state: Metadata, leader: string, isLive: IsLive): string | undefined {
  const isReplica = (id: string) => {
    const shard = state.shardOf(id);
    return shard !== undefined && shard.nodes.length > 1 && !isLedBy(shard, id);
  };
  if (!isReplica(nodeOfVoter(leader))) return undefined;
  return state.voters.find((key) => {
    const node = state.nodes.get(nodeOfVoter(key));
    if (node === undefined || keyOf(node) !== key) return false;
    return !isReplica(node.id) && !node.description.leaving && isLive(node);
  });
}

function wantedVoters(
  state: Metadata,
  current: NodeRecord[],
  leader: string,
  isFit: IsLive,
  isLost: IsLive,
): NodeRecord[] {
  const spare = [...state.nodes.values()].filter((node) => !current.includes(node) && isFit(node));
  const size = voterCount([...current, ...spare].map(siteOf));
  if (size === 1) return soleVoter(state, [...current, ...spare]);

  const lost = current.filter(isLost);
  const cost = (node: NodeRecord, chosen: readonly NodeRecord[]): number =>
    placementCost(node, chosen, size) +
    (lost.includes(node) ? LOST : 0) +
    (node.description.leaving ? LEAVING : 0);
  const cheapest = (choices: readonly NodeRecord[], chosen: readonly NodeRecord[]) => {
    const costs = choices.map((node) => cost(node, chosen));
    return choices[costs.indexOf(costs.reduce((a, b) => Math.min(a, b)))]!;
  };

  let chosen = current;
  const replaceable = () => chosen.filter((node) => keyOf(node) !== leader);
  while (chosen.length > size) {
    const costliest = replaceable().reduce((a, b) => (cost(b, chosen) > cost(a, chosen) ? b : a));
    chosen = chosen.filter((node) => node !== costliest);
  }
  while (chosen.length < size) {
    const left = spare.filter((node) => !chosen.includes(node));
    chosen = [...chosen, cheapest(left, chosen)];
  }
  if (chosen !== current || spare.length === 0) return chosen;
  for (const node of replaceable().sort((a, b) => cost(b, chosen) - cost(a, chosen))) {
    const others = chosen.filter((other) => other !== node);
    const better = cheapest(spare, others);
    if (cost(better, others) < cost(node, others)) return [...others, better];
  }
  return chosen;
}

const voterCounts = new WeakMap<Image, number>();

/** The number of voters that the leader aims at while all nodes run. */
export function wantedVoterCount({ image }: Metadata): number {
  if (!voterCounts.has(image)) voterCounts.set(image, voterCount(image.nodes.map(siteOf)));
  return voterCounts.get(image)!;
}

/** Whether the leader will give this voter's vote to another node when it leaves. */
export function isVoteMovable({ nodes, voters }: Metadata, voter: NodeRecord, isFit: IsLive): boolean {
  // A change is under way.
  if (voters.length % 2 === 0) return true;
  const others = voters.flatMap((key) => nodes.get(nodeOfVoter(key)) ?? []).filter((node) => node !== voter);
  const limit = placementCost(voter, others, voters.length) + LEAVING;
  return [...nodes.values()].some(
    (node) =>
      node !== voter &&
      !others.includes(node) &&
      isFit(node) &&
      placementCost(node, others, voters.length) < limit,
  );
}

/** A majority of two would need both, so a primary votes alone, preferably one with slots. */
function soleVoter(state: Metadata, choices: readonly NodeRecord[]): NodeRecord[] {
  const merit = (node: NodeRecord): number => {
    const shard = state.shards.get(node.shard)!;
    if (node.health !== 'up') return 0;
    if (!isLedBy(shard, node.id)) return 1;
    return shard.slots.length === 0 ? 2 : 3;
  };
  return [...choices].sort((a, b) => merit(b) - merit(a)).slice(0, 1);
}

/** The cost of `node` beside the `chosen` voters, of `size` in all. */
function placementCost(node: NodeRecord, chosen: readonly NodeRecord[], size: number): number {
  const site = siteOf(node);
  let [inZone, onMachine, inShard] = [0, 0, 0];
  for (const other of chosen) {
    if (other === node) continue;
    const theirs = siteOf(other);
    inZone += Number(shareDomain(site, theirs, 'zone'));
    onMachine += Number(shareDomain(site, theirs, 'machine'));
    inShard += Number(node.shard === other.shard);
  }
  const fatal = (2 * (inZone + 1) > size ? FATAL_ZONE : 0) + (2 * (onMachine + 1) > size ? FATAL_MACHINE : 0);
  return fatal + inZone * SAME_ZONE + onMachine * SAME_MACHINE + inShard * SAME_SHARD;
}

/** The running voters with slow disks, if the others are no majority. `lost`: a node that counts as down. */
export function slowVotersNeeded({ nodes, voters }: Metadata, lost = ''): NodeRecord[] {
  const running = voters
    .flatMap((key) => nodes.get(nodeOfVoter(key)) ?? [])
    .filter(({ id, health, description }) => id !== lost && health === 'up' && !description.leaving);
  const slow = running.filter(({ description }) => description.slowDisk);
  return 2 * (running.length - slow.length) > voters.length ? [] : slow;
}
