/** A simulated cluster: its nodes, network, clock and invariants. A run is fully determined by its seed. */

import { NOTHING_ANNOUNCED } from '../../src/base/announced.js';
import { BITMAP_BYTES, Flag } from '../../src/bus/wire/wire.js';
import type { BusSettings, Level } from '../../src/cluster/gossip/world.js';
import type { SavedCluster, SavedNode } from '../../src/cluster/view/nodes-conf.js';
import { Clock } from './clock.js';
import type { Ledger } from './ledger.js';
import { MessagePool } from './message-pool.js';
import { Network } from './network.js';
import { BUS_PORT, SimNode } from './node.js';
import { Random } from './random.js';
import { Violation } from './violation.js';

/** The initial simulation time. It must not be 0, which means "never". */
const START = 1_000_000;
const SLOTS = 16384;
/** In a larger cluster, verifying a node's table would take far longer than the turn itself. */
const MAX_VERIFIED_NODES = 200;
const MAX_UNPOOLED_NODES = 100;

export interface SimulationSettings {
  readonly seed: number;
  readonly shards: number;
  /** Per shard, not counting the primary. */
  readonly replicas: number;
  readonly bus: Partial<BusSettings>;
  /** The maximum clock offset in ms, and the maximum relative error of the clock rate. */
  readonly skew: number;
  readonly drift: number;
  /** The range of network delays, in ms. */
  readonly delay: readonly [least: number, most: number];
  /** Whether nodes.conf is written. Required if nodes restart. */
  readonly disks: boolean;
  readonly verbosity: Level;
  /** Nodes start at random times within this many ms; 0: all at once. */
  readonly startWithin: number;
  /** Start in a steady state, with all nodes connected. Incompatible with startWithin. */
  readonly warm: boolean;
  /** How long two nodes may serve the same slot before one of them must have yielded, in ms. */
  readonly longestOverlap: number;
  /** The interval between invariant checks, in ms. */
  readonly checkEvery: number;
  /** Nodes hold keys, which are written and migrated; null: nodes only track an offset. */
  readonly keys: KeySettings | null;
}

/** Times are in ms. */
export interface KeySettings {
  readonly pauseTimeout: number;
  /** repl-timeout */
  readonly replicationTimeout: number;
  /** slot-migration-max-failover-repl-bytes, counted in changes instead of bytes. */
  readonly maxFailoverBytes: number;
}

export { Violation };

/** Returns the result of `Simulation.until`, or throws a Violation if that timed out. */
export function expected(took: number | null, otherwise: string): number {
  if (took === null) throw new Violation(otherwise);
  return took;
}

export class Simulation {
  readonly clock = new Clock(START);
  readonly random: Random;
  readonly network: Network;
  readonly pool: MessagePool | null;
  /** Whether bus work takes simulated time (costs.ts). */
  chargesCosts = true;
  readonly nodes: SimNode[] = [];
  /** By "ip:bus port". */
  readonly hosts = new Map<string, SimNode>();
  /** The node that first used each epoch. */
  readonly #epochs = new Map<number, SimNode>();
  /** For each pair of nodes that serve the same slot, when that began. */
  readonly #overlaps = new Map<string, number>();
  /** A scratch bitmap for one node's slots. */
  readonly #bitmap = new Uint8Array(BITMAP_BYTES);
  trace: ((node: SimNode, level: Level, text: string) => void) | null = null;
  /** A callback that receives the log lines of migrations. */
  onMigrationLog: ((node: SimNode, text: string) => void) | null = null;
  ledger: Ledger | null = null;

  constructor(readonly settings: SimulationSettings) {
    this.random = new Random(settings.seed);
    const [minDelay, maxDelay] = settings.delay;
    this.pool = settings.shards * (settings.replicas + 1) > MAX_UNPOOLED_NODES ? new MessagePool() : null;
    this.network = new Network(this.clock, this.random, { minDelay, maxDelay }, this.hosts, this.pool);
    const saved = this.#formed();
    for (const [number, { id }] of saved.nodes.entries()) {
      const node = new SimNode(this, number, { ...saved, myself: id });
      this.nodes.push(node);
      this.hosts.set(`${node.ip}:${BUS_PORT}`, node);
    }
    for (const node of this.nodes) {
      if (settings.startWithin === 0) node.start();
      else this.clock.after(this.random.between(0, settings.startWithin), () => node.start());
    }
    if (settings.warm) for (const node of this.nodes) node.warm();
    const check = () => {
      this.check();
      this.clock.after(settings.checkEvery, check);
    };
    this.clock.after(settings.checkEvery, check);
  }

  /** Whether a node's invariants are checked after each of its turns. */
  get verifiesTurns(): boolean {
    return this.nodes.length <= MAX_VERIFIED_NODES;
  }

  /** ms of simulated time so far. */
  get elapsed(): number {
    return this.clock.now - START;
  }

  /** The initial configuration: slots spread evenly over the primaries, each with a distinct epoch. */
  #formed(): SavedCluster {
    const { shards, replicas } = this.settings;
    const nodes: SavedNode[] = [];
    const common = { tcpPort: 6379, tlsPort: 0, busPort: BUS_PORT, announced: NOTHING_ANNOUNCED };
    const times = { pinged: false, ponged: true };
    const address = () => `10.${nodes.length >> 16}.${(nodes.length >> 8) & 255}.${nodes.length & 255}`;
    for (let shard = 0; shard < shards; shard++) {
      const first = Math.floor((SLOTS * shard) / shards);
      const last = Math.floor((SLOTS * (shard + 1)) / shards) - 1;
      const shardId = this.random.id();
      const flags = Flag.primary | Flag.extensions;
      const primary = {
        id: this.random.id(),
        primary: null,
        configEpoch: shard + 1,
        slots: [[first, last]] as const,
      };
      nodes.push({ ...common, ...times, ...primary, ip: address(), flags, shardId });
      for (let i = 0; i < replicas; i++) {
        const replica = { id: this.random.id(), primary: primary.id, configEpoch: 0, slots: [] };
        nodes.push({
          ...common,
          ...times,
          ...replica,
          ip: address(),
          flags: Flag.replica | Flag.extensions,
          shardId,
        });
      }
    }
    const open = { migrating: new Map(), importing: new Map(), vars: new Map() };
    return { myself: '', nodes, ...open, currentEpoch: shards, lastVoteEpoch: 0, doubtful: [] };
  }

  get live(): SimNode[] {
    return this.nodes.filter((node) => node.bus !== null);
  }

  /** Gives stopped nodes new addresses. A node may get the previous address of another one in `nodes`. */
  readdress(nodes: readonly SimNode[], addresses: readonly string[]): void {
    for (const { ip } of nodes) this.hosts.delete(`${ip}:${BUS_PORT}`);
    for (const [i, node] of nodes.entries()) {
      node.ip = addresses[i]!;
      this.hosts.set(`${node.ip}:${BUS_PORT}`, node);
    }
  }

  run(ms: number, stop?: () => boolean): void {
    this.clock.runUntil(this.clock.now + ms, stop);
  }

  /** Polls `holds` every 50 ms. Returns the ms until it was true, or null if it was not within `most`. */
  until(holds: () => boolean, most: number): number | null {
    const begin = this.clock.now;
    while (this.clock.now - begin < most) {
      if (holds()) return this.clock.now - begin;
      this.run(50);
    }
    return holds() ? this.clock.now - begin : null;
  }

  // ------------------------------------------------------------------ invariants

  /**
   * Checks two invariants. No two nodes ever use the same epoch, because primaries vote once per epoch. If
   * two primaries serve the same slot, one yields in time. With migrations the first is relaxed: a target
   * takes an epoch without a vote, so two nodes may pick the same epoch, and need only resolve the collision
   * (`epochsDiffer`).
   */
  check(): void {
    const serving: SimNode[] = [];
    for (const node of this.nodes) {
      const { bus } = node;
      if (bus === null || !bus.myself.votes) continue;
      if (this.settings.keys === null) this.#owns(node, bus.myself.configEpoch);
      if (bus.up && node.now <= node.data.leaseUntil) serving.push(node);
    }
    this.#yield(this.#overlapping(serving));
  }

  /** The pairs of nodes that serve a common slot. */
  #overlapping(serving: readonly SimNode[]): Set<string> {
    const ranges: { first: number; last: number; number: number }[] = [];
    for (const { bus, number } of serving)
      for (const [first, last] of bus!.myself.slots.cachedRanges()) ranges.push({ first, last, number });
    ranges.sort((a, b) => a.first - b.first);
    const pairs = new Set<string>();
    for (let i = 0; i < ranges.length; i++) {
      const { last, number } = ranges[i]!;
      for (let j = i + 1; j < ranges.length && ranges[j]!.first <= last; j++) {
        const other = ranges[j]!.number;
        pairs.add(`${Math.min(number, other)} ${Math.max(number, other)}`);
      }
    }
    return pairs;
  }

  #owns(node: SimNode, epoch: number): void {
    const other = this.#epochs.get(epoch);
    if (other === undefined) this.#epochs.set(epoch, node);
    else if (other !== node)
      throw new Violation(`nodes ${other.number} and ${node.number} both have epoch ${epoch}`);
  }

  #yield(overlapping: ReadonlySet<string>): void {
    for (const pair of this.#overlaps.keys()) if (!overlapping.has(pair)) this.#overlaps.delete(pair);
    for (const pair of overlapping) {
      const since = this.#overlaps.get(pair) ?? this.clock.now;
      this.#overlaps.set(pair, since);
      if (this.clock.now - since <= this.settings.longestOverlap) continue;
      throw new Violation(
        `nodes ${pair} have both served the same slots for ${Math.round(this.clock.now - since)} ms`,
      );
    }
  }

  /** Whether all primaries have distinct epochs. */
  epochsDiffer(): boolean {
    const primaries = this.live.map((node) => node.bus!.myself).filter(({ isPrimary }) => isPrimary);
    return new Set(primaries.map(({ configEpoch }) => configEpoch)).size === primaries.length;
  }

  /** Whether each node in `of` is up and sees a live owner for every slot. */
  covered(of: readonly SimNode[] = this.live): boolean {
    for (const { bus } of of) {
      if (!bus!.up) return false;
      let covered = 0;
      for (const node of bus!.table.nodes) {
        if (node.slots.count === 0) continue;
        const host = this.hosts.get(`${node.ip}:${BUS_PORT}`);
        // The presumed owner must be alive and consider itself a primary.
        const owner = node === bus!.myself ? bus! : host?.bus;
        if (owner?.myself.id !== node.id || !owner.myself.isPrimary) return false;
        covered += node.slots.count;
      }
      if (covered !== SLOTS) return false;
    }
    return true;
  }

  /** Whether all live nodes agree on slot owners, their epochs, and each replica's primary. */
  agreed(): boolean {
    const [first, ...others] = this.live.map((node) => node.bus!.table);
    const slots = this.#bitmap;
    if (first === undefined || others.some((table) => table.nodes.length !== first.nodes.length))
      return false;
    for (const node of first.nodes) {
      node.slots.writeTo(slots, 0);
      for (const table of others) {
        const same = table.find(node.id);
        if (same === undefined || !same.slots.equals(slots)) return false;
        if (
          node.slots.count > 0 ? same.configEpoch !== node.configEpoch : same.primary?.id !== node.primary?.id
        )
          return false;
      }
    }
    return true;
  }
}
