/** Chooses the voters: one, three or five, spread over zones, hosts and shards. */
import { isLedBy, type Metadata, type NodeRecord, nodeOfVoter, voterKey } from './state.js';

const MOST_VOTERS = 5;
const SAME_ZONE = 100;
const SAME_HOST = 10;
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

function wantedVoters(
  state: Metadata,
  current: NodeRecord[],
  leader: string,
  isFit: IsLive,
  isLost: IsLive,
): NodeRecord[] {
  const spare = [...state.nodes.values()].filter((node) => !current.includes(node) && isFit(node));
  const available = Math.min(MOST_VOTERS, current.length + spare.length);
  if (available < 3) return soleVoter(state, [...current, ...spare]);

  const size = available === MOST_VOTERS && !crowdOneZone([...current, ...spare]) ? MOST_VOTERS : 3;
  const lost = current.filter(isLost);
  const cost = (node: NodeRecord, chosen: readonly NodeRecord[]): number =>
    chosen.reduce((sum, other) => sum + (other === node ? 0 : closeness(node, other)), 0) +
    (lost.includes(node) ? MOST_VOTERS * 2 * SAME_ZONE : 0);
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

/** Whether any five of the nodes have their majority in one zone, although three need not. */
function crowdOneZone(nodes: readonly NodeRecord[]): boolean {
  const counts = new Map<string, number>();
  for (const { description } of nodes) {
    const zone = description.announced.availabilityZone;
    counts.set(zone, Math.min(2, (counts.get(zone) ?? 0) + 1));
  }
  return counts.size >= 3 && [...counts.values()].reduce((a, b) => a + b) < MOST_VOTERS;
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

function closeness({ description: a, shard }: NodeRecord, other: NodeRecord): number {
  const b = other.description;
  return (
    (a.announced.availabilityZone === b.announced.availabilityZone ? SAME_ZONE : 0) +
    (a.ip === b.ip ? SAME_HOST : 0) +
    (shard === other.shard ? SAME_SHARD : 0)
  );
}
