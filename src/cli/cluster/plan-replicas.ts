/**
 * Assigns replicas to primaries so that the failure of a host or a zone does the least damage. The goals, in order: no replica on its
 * primary's host, none in its primary's zone, no two replicas of a primary on one host, and no two in one zone.
 *
 * The cost of a primary's replicas on one host grows faster than their number. A greedy assignment is improved by cyclic
 * exchanges (a replica of A goes to B, one of B to C, one of C to A) while any cycle lowers the cost. With such convex costs, an
 * assignment that no cycle improves is optimal. With zones, that holds only for the first two goals.
 */

/** The cost of each goal exceeds any total cost of the later ones. */
const COSTS = { primaryHost: 1e12, primaryZone: 1e8, siblingHost: 1e4, siblingZone: 1 };

/** '' if the host's zone is unknown. */
type ZoneOf = (host: string) => string;

/** Where nodes run. Those on one host fail together, and so may those in one zone. */
export interface Sites<N> {
  readonly hostOf: (node: N) => string;
  readonly zoneOf: ZoneOf;
}

/**
 * @param primaries the host of each primary
 * @param replicas the host of each replica
 * @returns the index of each replica's primary. Replicas are divided evenly, and the first primaries get the remainder.
 */
export function placeReplicas(
  primaries: readonly string[],
  replicas: readonly string[],
  zoneOf: ZoneOf = () => '',
): number[] {
  if (primaries.length === 0) return replicas.map(() => 0);
  const placement = new Placement(primaries, replicas, zoneOf, 0);
  placement.start();
  return placement.finish();
}

/** As placeReplicas(), from given `places`. Each primary keeps its number of replicas, and the first `pinned` replicas stay. */
export function improvePlaces(
  primaries: readonly string[],
  replicas: readonly string[],
  zoneOf: ZoneOf,
  places: readonly number[],
  pinned = 0,
): number[] {
  const placement = new Placement(primaries, replicas, zoneOf, pinned);
  for (const [replica, primary] of places.entries()) placement.put(replica, primary);
  return placement.finish();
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
  /** For each primary, its number of replicas by host and by zone. */
  readonly #counts: { hosts: Map<string, number>; zones: Map<string, number> }[];

  constructor(
    private readonly primaries: readonly string[],
    private readonly replicas: readonly string[],
    private readonly zoneOf: ZoneOf,
    private readonly pinned: number,
  ) {
    this.places = replicas.map(() => -1);
    this.#counts = primaries.map(() => ({ hosts: new Map(), zones: new Map() }));
  }

  /** The cost of giving the primary one more replica on this host, after `leaving` of those there have left. */
  #cost(primary: number, host: string, leaving = 0): number {
    const { hosts, zones } = this.#counts[primary]!;
    const [own, zone] = [this.primaries[primary]!, this.zoneOf(host)];
    const ofHost =
      ((hosts.get(host) ?? 0) - leaving) * COSTS.siblingHost + (own === host ? COSTS.primaryHost : 0);
    if (zone === '') return ofHost;
    const inZone = (zones.get(zone) ?? 0) - leaving;
    return ofHost + inZone * COSTS.siblingZone + (this.zoneOf(own) === zone ? COSTS.primaryZone : 0);
  }

  #count(primary: number, host: string, change: number): void {
    const { hosts, zones } = this.#counts[primary]!;
    const zone = this.zoneOf(host);
    hosts.set(host, (hosts.get(host) ?? 0) + change);
    zones.set(zone, (zones.get(zone) ?? 0) + change);
  }

  put(replica: number, primary: number): void {
    const host = this.replicas[replica]!;
    const before = this.places[replica]!;
    if (before >= 0) this.#count(before, host, -1);
    this.#count(primary, host, 1);
    this.places[replica] = primary;
  }

  finish(): number[] {
    while (this.#improve()) {
      // Terminates, because each exchange lowers the cost by at least one.
    }
    return this.places;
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
      this.put(replica, best);
    });
  }

  /** Finds a cycle of exchanges that lowers the cost (Bellman-Ford), and applies it. */
  #improve(): boolean {
    const count = this.primaries.length;
    if (count === 0) return false;
    const distance = new Array<number>(count).fill(0);
    const from = new Array<number>(count).fill(-1);
    const moved = new Array<number>(count).fill(-1);
    let changed = -1;
    for (let round = 0; round < count; round++) {
      changed = -1;
      for (const replica of this.#movable()) {
        const source = this.places[replica]!;
        const host = this.replicas[replica]!;
        const left = this.#cost(source, host, 1);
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
    for (const [replica, primary] of ring) this.put(replica, primary);
    return true;
  }

  /** One replica for each pair of primary and host. The others are interchangeable with it. */
  #movable(): number[] {
    const seen = new Set<string>();
    return [...this.replicas.keys()].slice(this.pinned).filter((replica) => {
      const kind = `${this.places[replica]} ${this.replicas[replica]}`;
      return !seen.has(kind) && seen.add(kind);
    });
  }
}
