/**
 * Groups chains by the deployment that wrote them, with a union-find.
 *
 * A gossip cluster has no ID, so two nodes belong together if their chains name the same shard, each has known the other, or one
 * has replicated the other. A node's own ID is not enough, because CLUSTER RESET SOFT lets it take that ID to another cluster.
 */
import { type ChainSummary, MAX_CLOCK_SKEW_MS, startOfChain } from './manifest.js';

/** What one ID has written. Each number is the index of a chain. */
interface Writer {
  readonly chains: number[];
  readonly byRun: Map<string, number>;
  readonly byPeer: Map<string, number>;
  withoutPeers?: number;
}

/** Deployments and their chains are sorted oldest first. */
export function groupByDeployment(unsorted: readonly ChainSummary[]): ChainSummary[][] {
  const chains = unsorted.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const parents = chains.map((_, i) => i);
  const rootOf = (index: number): number => {
    let i = index;
    for (; parents[i] !== i; i = parents[i]!) parents[i] = parents[parents[i]!]!;
    return i;
  };
  const join = (i: number, other: number | undefined): void => {
    if (other !== undefined) parents[rootOf(i)] = rootOf(other);
  };
  const writers = new Map<string, Writer>();
  const byShard = new Map<string, number>();
  chains.forEach(({ id, shard, otherShard, run, peers }, i) => {
    for (const named of [shard, otherShard]) {
      if (named === undefined) continue;
      join(i, byShard.get(named));
      byShard.set(named, i);
    }
    if (!writers.has(id)) writers.set(id, { chains: [], byRun: new Map(), byPeer: new Map() });
    const writer = writers.get(id)!;
    writer.chains.push(i);
    join(i, writer.byRun.get(run));
    writer.byRun.set(run, i);
    join(i, writer.withoutPeers);
    if (peers.length === 0) writer.withoutPeers = i;
    for (const peer of peers) {
      join(i, writer.byPeer.get(peer));
      join(i, writers.get(peer)?.byPeer.get(id));
      writer.byPeer.set(peer, i);
    }
  });
  for (const i of [...writers.values()].flatMap(({ byRun }) => [...byRun.values()])) {
    const { replicated } = chains[i]!;
    if (replicated === undefined) continue;
    // The former primary's later chains may be those of another cluster.
    const written = writers.get(replicated.id)?.chains ?? [];
    const delayOf = (other: number): number => startOfChain(chains[other]!.name) - replicated.until;
    join(
      i,
      written.findLast((other) => delayOf(other) <= 0) ??
        written.find((other) => delayOf(other) <= MAX_CLOCK_SKEW_MS),
    );
  }
  const deployments = new Map<number, ChainSummary[]>();
  chains.forEach((chain, i) => {
    const root = rootOf(i);
    if (!deployments.has(root)) deployments.set(root, []);
    deployments.get(root)!.push(chain);
  });
  return [...deployments.values()];
}
