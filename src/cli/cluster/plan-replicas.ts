/**
 * Assigns replicas to primaries so that a host failure does the least damage. The first goal is no replica on its primary's host,
 * and the second is no two replicas of a primary on one host.
 *
 * The cost of a primary's replicas on one host grows faster than their number. A greedy assignment is improved by cyclic
 * exchanges (a replica of A goes to B, one of B to C, one of C to A) while any cycle lowers the cost. With such convex costs, an
 * assignment that no cycle improves is optimal.
 */

/** The cost of a replica on its primary's host. It exceeds any total cost of replicas that share a host. */
const PRIMARY_HOST_COST = 1e9;

/**
 * @param primaries the host of each primary
 * @param replicas the host of each replica
 * @returns the index of each replica's primary. Replicas are divided evenly, and the first primaries get the remainder.
 */
export function placeReplicas(primaries: readonly string[], replicas: readonly string[]): number[] {
  if (primaries.length === 0) return replicas.map(() => 0);
  const placement = new Placement(primaries, replicas);
  placement.start();
  while (placement.improve()) {
    // Terminates, because each exchange lowers the cost by at least one.
  }
  return placement.places;
}

export function sharedHosts(
  primaries: readonly string[],
  replicas: readonly string[],
  places: readonly number[],
): { withPrimary: number; withSibling: number } {
  let withPrimary = 0;
  let withSibling = 0;
  replicas.forEach((host, i) => {
    if (primaries[places[i]!] === host) withPrimary++;
    else if (replicas.some((other, j) => j !== i && other === host && places[j] === places[i])) withSibling++;
  });
  return { withPrimary, withSibling };
}

class Placement {
  readonly places: number[];
  /** For each primary, its number of replicas by host. */
  readonly #hosts: Map<string, number>[];

  constructor(
    private readonly primaries: readonly string[],
    private readonly replicas: readonly string[],
  ) {
    this.places = replicas.map(() => -1);
    this.#hosts = primaries.map(() => new Map());
  }

  /** The cost of giving the primary one more replica on this host. */
  #cost(primary: number, host: string): number {
    const onHost = this.#hosts[primary]!.get(host) ?? 0;
    return onHost + (this.primaries[primary] === host ? PRIMARY_HOST_COST : 0);
  }

  #put(replica: number, primary: number): void {
    const host = this.replicas[replica]!;
    const before = this.places[replica]!;
    if (before >= 0) this.#hosts[before]!.set(host, this.#hosts[before]!.get(host)! - 1);
    this.#hosts[primary]!.set(host, (this.#hosts[primary]!.get(host) ?? 0) + 1);
    this.places[replica] = primary;
  }

  start(): void {
    const { primaries, replicas } = this;
    const each = Math.floor(replicas.length / primaries.length);
    const more = replicas.length % primaries.length;
    const room = primaries.map((_, i) => each + (i < more ? 1 : 0));
    replicas.forEach((host, replica) => {
      let best = -1;
      for (const primary of primaries.keys()) {
        if (room[primary] === 0) continue;
        if (best < 0 || this.#cost(primary, host) < this.#cost(best, host)) best = primary;
      }
      room[best]!--;
      this.#put(replica, best);
    });
  }

  /** Finds a cycle of exchanges that lowers the cost (Bellman-Ford), and applies it. */
  improve(): boolean {
    const count = this.primaries.length;
    const distance = new Array<number>(count).fill(0);
    const from = new Array<number>(count).fill(-1);
    const moved = new Array<number>(count).fill(-1);
    let changed = -1;
    for (let round = 0; round < count; round++) {
      changed = -1;
      for (const replica of this.#movable()) {
        const source = this.places[replica]!;
        const host = this.replicas[replica]!;
        const left = this.#saving(source, host);
        for (let target = 0; target < count; target++) {
          if (target === source) continue;
          const reached = distance[source]! + this.#cost(target, host) - left;
          if (reached >= distance[target]!) continue;
          distance[target] = reached;
          from[target] = source;
          moved[target] = replica;
          changed = target;
        }
      }
      if (changed < 0) return false;
    }
    let at = changed;
    for (let i = 0; i < count; i++) at = from[at]!;
    const ring: [replica: number, primary: number][] = [];
    for (let primary = at; ; primary = from[primary]!) {
      ring.push([moved[primary]!, primary]);
      if (from[primary] === at) break;
    }
    for (const [replica, primary] of ring) this.#put(replica, primary);
    return true;
  }

  #saving(primary: number, host: string): number {
    return this.#cost(primary, host) - 1;
  }

  /** One replica for each pair of primary and host. The others are interchangeable with it. */
  #movable(): number[] {
    const seen = new Set<string>();
    return [...this.replicas.keys()].filter((replica) => {
      const kind = `${this.places[replica]} ${this.replicas[replica]}`;
      return !seen.has(kind) && seen.add(kind);
    });
  }
}
