/** Plans a new cluster: its primaries, their slots and their replicas. */
import { SLOTS } from '../../base/slots.js';
import { placeReplicas, sharedHosts } from './plan-replicas.js';

export interface CreatePlan<N> {
  readonly primaries: readonly { readonly node: N; readonly first: number; readonly last: number }[];
  readonly replicas: readonly { readonly node: N; readonly primary: N }[];
  /** Replicas on the host of their primary. */
  readonly withPrimary: number;
  /** Replicas on the host of another replica of the same primary. */
  readonly withSibling: number;
}

/** The number of primaries that `nodes` nodes allow. */
export function primaryCount(nodes: number, replicas: number): number {
  return Math.floor(nodes / (replicas + 1));
}

/** For `hostOf` and `zoneOf`, see Sites. */
export function createPlan<N>(
  nodes: readonly N[],
  replicas: number,
  hostOf: (node: N) => string,
  zoneOf: (host: string) => string = () => '',
): CreatePlan<N> {
  const ordered = interleaved(interleaved(nodes, hostOf), (node) => zoneOf(hostOf(node)));
  const count = primaryCount(nodes.length, replicas);
  const chosen = ordered.slice(0, count);
  const rest = ordered.slice(count);
  const hosts = chosen.map(hostOf);
  const places = placeReplicas(hosts, rest.map(hostOf), zoneOf);
  const bound = (i: number) => Math.round((i * SLOTS) / count);
  return {
    primaries: chosen.map((node, i) => ({ node, first: bound(i), last: bound(i + 1) - 1 })),
    replicas: rest.map((node, i) => ({ node, primary: chosen[places[i]!]! })),
    ...sharedHosts(hosts, rest.map(hostOf), places),
  };
}

/** Orders the nodes round-robin by host (or zone), so that the first ones are on different ones. */
function interleaved<N>(nodes: readonly N[], hostOf: (node: N) => string): N[] {
  const byHost = new Map<string, N[]>();
  for (const node of nodes) byHost.set(hostOf(node), [...(byHost.get(hostOf(node)) ?? []), node]);
  const queues = [...byHost.values()];
  const ordered: N[] = [];
  for (let turn = 0; ordered.length < nodes.length; turn++) {
    for (const queue of queues) if (turn < queue.length) ordered.push(queue[turn]!);
  }
  return ordered;
}
