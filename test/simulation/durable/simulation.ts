/** A simulated durable cluster. A seed determines the whole run. After each turn of a node, its invariants are verified. */

import { SLOTS } from '../../../src/base/slots.js';
import type { DatabaseLayout } from '../../../src/base/whole-databases.js';
import { decodeFrame, frameKind } from '../../../src/bus/frames.js';
import { Pending } from '../../../src/cluster/pending.js';
import type { Outcome } from '../../../src/cluster/topology.js';
import type { Link } from '../../../src/cluster/view/node.js';
import {
  compareGenerations,
  type Metadata,
  type ShardRecord,
} from '../../../src/controller/metadata/state.js';
import { findInconsistency } from '../../../src/controller/metadata/verify.js';
import { wantedVoterCount } from '../../../src/controller/metadata/voters.js';
import type { Envelope } from '../../../src/controller/node/messages.js';
import { Clock } from '../clock.js';
import { Random } from '../random.js';
import type { Persistence } from './data.js';
import { Host } from './host.js';
import { Ledger, SLOTS_IN_USE } from './ledger.js';
import { BUS_PORT, PORT, type SimServer } from './server.js';
import { Network } from './sockets.js';
import { UserLedger } from './users.js';

export interface SimSettings {
  readonly nodeTimeout: number;
  readonly manualFailoverTimeout: number;
  readonly minReplicas: number;
  readonly replicaMaxLag: number;
  readonly replicaTimeout: number;
  readonly allowReplicaMigration: boolean;
  readonly requireFullCoverage: boolean;
  readonly durable: boolean;
  readonly sharesUsers: boolean;
  /** Without it, the nodes are of a release that has no whole databases. */
  readonly databases?: DatabaseLayout;
}

const DEFAULTS: SimSettings = {
  nodeTimeout: 2000,
  manualFailoverTimeout: 1000,
  minReplicas: 0,
  replicaMaxLag: 50,
  replicaTimeout: 0,
  allowReplicaMigration: false,
  requireFullCoverage: false,
  durable: true,
  sharesUsers: false,
};

export class Simulation {
  readonly clock = new Clock(2 ** 40);
  readonly random: Random;
  readonly network: Network;
  readonly settings: SimSettings;
  readonly ledger = new Ledger(this);
  readonly users = new UserLedger(this);
  hosts: Host[] = [];
  readonly lines: string[] = [];
  /** Decides about each controller message before a node receives it. `deliver` may be called later, or never. */
  filter: ((to: Host, envelope: Envelope, deliver: () => void) => 'pass' | 'taken') | null = null;
  /** Called when a process ends by itself. */
  exited = (host: Host): void => host.crash();
  #count = 0;
  /** What the first node to reach each position of each log had there. */
  readonly #states = new Map<string, string>();
  readonly #verified = new WeakMap<Metadata, number>();
  readonly #leaders = new Map<string, string>();

  constructor(seed: number, settings: Partial<SimSettings> = {}) {
    this.random = new Random(seed);
    this.network = new Network(this.clock, this.random);
    this.settings = { ...DEFAULTS, ...settings };
  }

  log(host: Host | null, text: string): void {
    const named = text.replace(
      /[0-9a-f]{40}/g,
      (id) => this.hosts.find((one) => one.id === id)?.name ?? id.slice(0, 6),
    );
    this.lines.push(`${Math.floor(this.clock.now - 2 ** 40)} ${host?.name ?? '**'} ${named}`);
    if (process.env.KVASIR_SIMULATION_LOG) process.stderr.write(`${this.lines.at(-1)}\n`);
  }

  newIp(): string {
    const number = ++this.#count;
    return `10.0.${number >> 8}.${number & 255}`;
  }

  addHost(persistence: Persistence = 'always'): Host {
    const ip = this.newIp();
    const host = new Host(this, `n${this.#count}`, ip, persistence);
    this.hosts.push(host);
    return host;
  }

  run(ms: number): void {
    this.clock.runUntil(this.clock.now + ms);
  }

  /** Returns the time that it took. */
  until(goal: string, holds: () => unknown, limit = 60_000): number {
    const began = this.clock.now;
    while (!holds()) {
      if (this.clock.now - began > limit) throw new Error(`timed out waiting for ${goal}`);
      this.run(this.clock.now - began < 500 ? 2 : 20);
    }
    return this.clock.now - began;
  }

  /** Waits for a command's outcome, and returns its refusal. */
  outcomeOf(outcome: Outcome): string | null {
    if (!(outcome instanceof Pending)) return outcome;
    this.until('the outcome of a command', () => outcome.refusal !== undefined);
    return outcome.refusal!;
  }

  /** Cuts both directions between each host of `some` and each of `others`. */
  separate(some: readonly Host[], others = this.hosts.filter((host) => !some.includes(host))): void {
    for (const a of some) {
      for (const b of others) {
        this.network.cut(a.ip, b.ip);
        this.network.cut(b.ip, a.ip);
      }
    }
  }

  meet(from: Host, to: Host): void {
    from.order((commands) => commands.meet(to.ip, PORT, BUS_PORT, 'simulation'));
  }

  /** Returns the shards, each with its primary first. The nodes meet in a random order. */
  form(shards: number, replicas: number, persistence: () => Persistence = () => 'always'): Host[][] {
    const groups = Array.from({ length: shards }, () =>
      Array.from({ length: replicas + 1 }, () => this.addHost(persistence())),
    );
    const hosts = this.random.sample(groups.flat(), groups.flat().length);
    for (const host of hosts) host.start();
    this.until('the start', () => hosts.every(({ server }) => server.isLoaded));
    const first = (shard: number) => Math.floor((shard * SLOTS) / shards);
    for (const [i, [primary]] of groups.entries()) {
      const slots = Array.from({ length: first(i + 1) - first(i) }, (_, at) => first(i) + at);
      this.outcomeOf(primary!.order((commands) => commands.addSlots(slots)));
    }
    for (const [i, host] of hosts.entries()) {
      const other = hosts[this.random.below(i)]!;
      if (i > 0) this.random.chance(0.5) ? this.meet(host, other) : this.meet(other, host);
    }
    this.until('the nodes to meet', () =>
      hosts.every((host) => hosts.every(({ id }) => host.server.plane.topology.commands.find(id))),
    );
    for (const [primary, ...others] of groups)
      for (const host of others) host.order((commands) => commands.replicate(primary!.id));
    if (this.settings.durable) this.untilSettled();
    return groups;
  }

  /** The newest state that a running node has. */
  get state(): Metadata | null {
    const states = this.hosts.flatMap(({ process }) => process?.plane.controller?.node.store.state ?? []);
    const size = (state: Metadata) => Math.min(state.nodes.size, 2);
    const order = (a: Metadata, b: Metadata) =>
      size(b) - size(a) || compareGenerations(b.header.generation, a.header.generation) || b.index - a.index;
    return states.sort(order)[0] ?? null;
  }

  hostOf(id: string): Host {
    return this.hosts.find((host) => host.id === id)!;
  }

  shardOf(host: Host): ShardRecord | undefined {
    return this.state?.shardOf(host.id);
  }

  get leader(): Host | undefined {
    return this.hosts.find(({ process }) => process?.plane.controller?.node.store.raft.isLeader);
  }

  /** Why the cluster is not at rest with every slot served and every replica in sync, or null. */
  get unsettled(): string | null {
    const { state, hosts } = this;
    if (state?.nodes.size !== hosts.length) return 'the nodes are not one cluster';
    for (const host of hosts) {
      const node = host.process?.plane.controller?.node;
      if (!node?.session.isConnected || !node.store.isRegistered) return `${host.name} is not registered`;
      if (node.isLeaving || node.store.myself!.description.leaving) return `${host.name} is leaving`;
      if (node.store.state.index !== state.index) return `${host.name} lags`;
      const shard = node.store.myShard!;
      if (!shard.led || !shard.inSync.includes(host.id) || host.stance === 'apart')
        return `${host.name} is not in sync`;
      if (node.copy.kind !== 'complete' || node.store.myself!.health !== 'up')
        return `${host.name} is not complete`;
      if (!host.server.migrations.isIdle && host.server.migrations.jobs.some(({ ended }) => !ended))
        return `${host.name} migrates`;
    }
    const wanted = wantedVoterCount(state);
    const voters = hosts.filter(({ node }) => state.voters.includes(node.store.raft.key));
    if (voters.length !== wanted || state.voters.length !== wanted) return 'the voters are incomplete';
    const unserved = SLOTS_IN_USE.find(
      (slot) => hosts.filter(({ server }) => server.serves(slot)).length !== 1,
    );
    return unserved !== undefined
      ? `slot ${unserved} is not served once`
      : state.moves.size > 0
        ? 'a move is open'
        : null;
  }

  untilSettled(): void {
    try {
      this.until('rest', () => this.unsettled === null);
    } catch (error) {
      if ((error as Error).message.startsWith('timed out')) throw new Error(`no rest: ${this.unsettled}`);
      throw error;
    }
  }

  /** Waits for rest. Then nothing that was shown is lost, replicas equal their primaries, and no node has foreign keys. */
  verify(): void {
    this.untilSettled();
    this.run(1000);
    this.untilSettled();
    this.ledger.verify();
    if (this.settings.sharesUsers) this.users.verify();
    for (const host of this.hosts) {
      const primary = this.hostOf(this.shardOf(host)!.primary).server;
      const text = ({ lists }: SimServer) => JSON.stringify([...lists].sort(([a], [b]) => a - b));
      if (text(host.server) !== text(primary)) throw new Error(`${host.name} differs from its primary`);
      for (const slot of primary.lists.keys())
        if (!primary.serves(slot))
          throw new Error(`${host.name} has keys in slot ${slot}, which it does not own`);
    }
  }

  // ------------------------------------------------------------------ called by the servers

  intercept(server: SimServer, link: Link, bytes: Buffer): boolean {
    const envelope = this.filter === null || frameKind(bytes) === null ? null : decodeFrame(bytes);
    // A message that was held may arrive after its connection has closed.
    const deliver = () => server.deliver(() => server.plane.controller?.node.received(link, envelope!));
    return envelope !== null && this.filter!(server.host, envelope, deliver) === 'taken';
  }

  turnEnded(server: SimServer): void {
    const store = server.plane.controller?.node.store;
    if (store === undefined) return;
    const { raft, state } = store;
    // Its primary may add it at any moment, and a crash may keep it from learning that.
    if (server.replication.copyId !== 0 && store.copy.kind !== 'complete')
      throw new Error('a replica acknowledges with a copy marked incomplete');
    // A node that is alone shares its log with no other process.
    const log = `${state.header.cluster} ${state.nodes.size === 1 ? store.process : state.header.generation.id}`;
    if (raft.isLeader) {
      const leader = this.#leaders.get(`${log} ${raft.term}`) ?? store.process;
      this.#leaders.set(`${log} ${raft.term}`, leader);
      if (leader !== store.process) throw new Error(`two leaders in term ${raft.term}`);
    }
    if (this.#verified.get(state) === state.index || state.index === 0 || state.nodes.size > 50) return;
    this.#verified.set(state, state.index);
    const { image } = state;
    const byId = (a: { id: string }, b: { id: string }) => (a.id < b.id ? -1 : 1);
    const text = JSON.stringify([
      image.header,
      image.voters,
      image.users,
      ...[image.nodes, image.shards, image.moves].map((all) => [...all].sort(byId)),
    ]);
    const known = this.#states.get(`${log} ${state.index}`);
    if (known !== undefined && known !== text)
      throw new Error(`two different states at index ${state.index}`);
    if (known !== undefined) return;
    this.#states.set(`${log} ${state.index}`, text);
    const broken = findInconsistency(image);
    if (broken !== null) throw new Error(`invariant violated: ${broken}`);
  }
}
