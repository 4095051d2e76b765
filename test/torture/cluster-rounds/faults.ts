/**
 * The faults and operator actions of one episode (see round.ts). Each fault ends by itself, and faults may
 * overlap.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Random } from '../../interop/differential/random.js';
import { BUS_PORT, type Cut, PORT, partition } from '../../support/namespaces.js';
import { Finding } from '../walk/process.js';
import { BARRIER_KEYS, type Cluster, type Node, SHARDS } from './cluster.js';
import { isPromotion } from './excuses.js';
import { visitGroup } from './group-guest.js';
import { GROUP_NAME, isDurable } from './plan.js';
import { Resize } from './resize.js';
import { confirmCopies, View, viewCommand } from './settle.js';

/** The test itself may have destroyed the only copy of a write, so the round can prove nothing more. */
export class Inconclusive extends Error {}

const LOSSLESS = ['failover', 'migration', 'migration', 'restart'] as const;
const ALL = [
  ...LOSSLESS,
  ...([
    'kill',
    'kill',
    'kill',
    'stall',
    'partition',
    'partition',
    'partition',
    'force',
    'power-loss',
  ] as const),
];
const DURABLE_ONLY = ['link', 'link', 'full-disk', 'full-disk'] as const;
/** These come one to an episode, among operators' commands. Outdated files may lose writes while every better copy is unreachable. */
const OLD_FILES = ['copy', 'rollback'] as const;
/** In a group, a change of the members may take their place. */
const GROUP_CHANGES = ['replacement', 'guest'] as const;
const COMMANDS = ['failover', 'migration'] as const;
type Kind = (typeof ALL | typeof DURABLE_ONLY | typeof OLD_FILES | typeof GROUP_CHANGES)[number];

const names = (nodes: readonly Node[]): string => nodes.map(({ name }) => name).join(' ');

export class Faults {
  /** By slot, the source and target shards of its attempted migrations. */
  readonly migrations = new Map<number, Set<number>>();
  readonly #shardsWithLostCopy = new Set<number>();
  /** The shard of the last fault. The next fault is likely to hit it too. */
  #focus: number;

  constructor(
    private readonly cluster: Cluster,
    private readonly random: Random,
    private readonly slots: readonly number[],
    private view: View,
  ) {
    this.#focus = cluster.isGroup ? 0 : random.int(0, SHARDS.length - 1);
  }

  /** Returns when every fault has ended and every node runs. */
  async run(): Promise<void> {
    const { cluster, random } = this;
    const timeout = cluster.plan.nodeTimeoutMs;
    const possible = ALL.filter((kind) => kind !== 'power-loss' || cluster.plan.persistence === 'always');
    const { mode } = cluster.settings;
    const usual = random.chance(0.2) ? LOSSLESS : [...possible, ...(isDurable(mode) ? DURABLE_ONLY : [])];
    const usesOldFiles = isDurable(mode) && random.chance(0.25);
    const kinds = (usesOldFiles ? COMMANDS : usual).filter(
      (kind) => kind !== 'migration' || !cluster.isGroup,
    );
    const steps = Array.from({ length: random.int(2, 6) }, () => ({
      kind: random.pick<Kind>(kinds),
      pauseMs: random.int(0, random.pick([10, 100, timeout, 2 * timeout])),
    }));
    if (usesOldFiles) steps[0]!.kind = random.pick([...OLD_FILES, ...(cluster.isGroup ? GROUP_CHANGES : [])]);
    const tasks =
      mode === 'durable' && !usesOldFiles && random.chance(0.4) ? [this.#resize().catch(cluster.fail)] : [];
    for (const { kind, pauseMs } of steps) {
      await this.#refreshView();
      if (random.chance(0.3)) this.#focus = random.int(0, cluster.shardCount - 1);
      tasks.push(this.#inject(kind).catch(cluster.fail));
      await sleep(pauseMs);
    }
    await Promise.all(tasks);
  }

  #inject(kind: Kind): Promise<void> {
    switch (kind) {
      case 'failover':
        return this.#failOver();
      case 'force':
        return this.#failOver('FORCE');
      case 'migration':
        return this.#migrate();
      case 'restart':
      case 'kill':
        return this.#stop(kind);
      case 'stall':
        return this.#stall();
      case 'partition':
        return this.#partition();
      case 'power-loss':
        return this.#losePower();
      case 'link':
        return this.#breakLink();
      case 'full-disk':
        return this.#fillDisk();
      case 'copy':
        return this.#runCopy();
      case 'rollback':
        return this.#rollBack('earlier');
      case 'replacement':
        return this.#rollBack('none');
      case 'guest':
        return visitGroup(this.cluster, this.random, this.#duration());
    }
  }

  #resize(): Promise<void> {
    const { cluster, random } = this;
    const resize = new Resize(cluster, random);
    const shrinks = cluster.shardCount > random.int(SHARDS.length, BARRIER_KEYS.length - 1);
    return shrinks ? resize.shrink() : resize.grow([random.pick(this.slots)]);
  }

  /**
   * Updates our copy of the cluster topology. It only guides the choice of victims, so it may be outdated.
   */
  async #refreshView(): Promise<void> {
    const idle = this.cluster.nodes.filter((node) => !node.busy);
    const connected = idle.filter((node) => node.partitions === 0);
    const reply = await (connected[0] ?? idle[0])?.process.send(...viewCommand(this.cluster));
    if (typeof reply === 'string') this.view = new View(this.cluster, reply);
  }

  /**
   * A random fault duration: shorter than failure detection, about as long, or long enough for a failover.
   */
  #duration(): number {
    const [least, most] = this.random.pick([
      [0, 0.5],
      [0.8, 1.8],
      [2, 4],
      [2, 4],
    ] as const);
    return Math.round(this.cluster.plan.nodeTimeoutMs * (least + this.random.unit() * (most - least)));
  }

  /** Picks a running node of the `#focus` shard, usually its primary. */
  #victim(): Node | undefined {
    const idle = this.cluster.shard(this.#focus).filter((node) => !node.busy);
    const primary = idle.find((node) => node === this.view.primaryOf(this.#focus));
    return primary !== undefined && this.random.chance(0.5) ? primary : this.random.pick(idle);
  }

  async #failOver(...options: string[]): Promise<void> {
    const primary = this.view.primaryOf(this.#focus);
    const replica = this.random.pick(this.cluster.shard(this.#focus).filter((node) => node !== primary));
    const { cluster } = this;
    if (!cluster.isGroup) await cluster.order(replica, 'CLUSTER', 'FAILOVER', ...options);
    else if (options.length > 0) await cluster.order(replica, 'GROUP', 'FAILOVER', ...options);
    else if (primary && this.random.chance(0.5))
      await cluster.order(primary, 'FAILOVER', 'TO', replica.address, PORT);
    else await cluster.order(replica, 'SENTINEL', 'FAILOVER', GROUP_NAME);
  }

  async #migrate(): Promise<void> {
    const { random, view } = this;
    const inFocus = this.slots.filter((slot) => view.ownerOf(slot)?.shard === this.#focus);
    const slot = random.pick(inFocus.length > 0 ? inFocus : this.slots);
    const source = view.ownerOf(slot);
    const members = view.primaries.filter((node) => this.cluster.nodes.includes(node));
    const target = random.pick(members.filter(({ shard }) => shard !== source?.shard));
    if (source === undefined || target === undefined) return;
    const slots = this.slots.filter(
      (other) => other === slot || (view.ownerOf(other) === source && random.chance(0.3)),
    );
    for (const moved of slots)
      this.migrations.set(
        moved,
        new Set([...(this.migrations.get(moved) ?? []), source.shard, target.shard]),
      );
    this.#focus = random.pick([source, target].filter((node) => members.includes(node))).shard;
    const ranges = slots.flatMap((moved) => [moved, moved]);
    await this.cluster.order(source, 'CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', ...ranges, 'NODE', target.id);
    if (!random.chance(0.3)) return;
    await sleep(random.int(0, random.pick([20, 300])));
    await this.cluster.order(source, 'CLUSTER', 'CANCELSLOTMIGRATIONS');
  }

  async #stall(): Promise<void> {
    const node = this.#victim();
    if (node === undefined) return;
    const duration = this.#duration();
    this.#claim([node], `SIGSTOP for ${duration} ms`);
    node.process.signal('SIGSTOP');
    await sleep(duration);
    node.process.signal('SIGCONT');
    node.busy = false;
  }

  async #partition(): Promise<void> {
    const { cluster, random } = this;
    const shard = cluster.shard(this.#focus);
    const node = this.#victim() ?? shard[0]!;
    const outside = (side: Node[]): [Node[], Node[]] => [
      side,
      cluster.nodes.filter((other) => !side.includes(other)),
    ];
    const [near, far] = random.pick<[Node[], Node[]]>([
      outside([node]),
      outside([node]),
      outside([node, random.pick(shard.filter((other) => other !== node))]),
      outside(random.shuffle([...cluster.nodes]).slice(0, cluster.nodes.length >> 1)),
      [[node], shard.filter((other) => other !== node)],
    ]);
    await this.#cut(near, far);
  }

  /** Both nodes still reach all others. */
  #breakLink(): Promise<void> {
    const { cluster, random } = this;
    const node = this.#victim() ?? cluster.shard(this.#focus)[0]!;
    const peers = cluster.isGroup
      ? cluster.nodes
      : random.pick([cluster.shard(node.shard), this.view.primaries, cluster.nodes]);
    return this.#cut([node], [random.pick(peers.filter((other) => other !== node))]);
  }

  async #cut(near: readonly Node[], far: readonly Node[]): Promise<void> {
    const { cluster, random } = this;
    const direction = random.pick(['<->', '<->', '<->', '->', '<-']);
    const port = random.pick([undefined, undefined, undefined, PORT, BUS_PORT]);
    const cuts = near.flatMap(({ host: a }) =>
      far.flatMap(({ host: b }): Cut[] => [
        ...(direction === '<-' ? [] : [{ from: a, to: b, port }]),
        ...(direction === '->' ? [] : [{ from: b, to: a, port }]),
      ]),
    );
    const duration = this.#duration();
    cluster.note(
      `cut ${names(near)} ${direction} ${names(far)}${port ? `, port ${port},` : ''} for ${duration} ms`,
    );
    const cutOff = [...near, ...far.filter((other) => near.some(({ shard }) => shard === other.shard))];
    for (const affected of cutOff) {
      affected.partitions++;
      cluster.record('cut-off', affected);
    }
    const heal = partition(cuts);
    await sleep(duration);
    heal();
    for (const affected of cutOff) affected.partitions--;
  }

  async #fillDisk(): Promise<void> {
    const node = this.#victim();
    if (node === undefined) return;
    const duration = this.#duration();
    this.#claim([node], `full disk for ${duration} ms`);
    node.hasHadFullDisk = true;
    const fault = node.disk!.fill(this.random.pick([0, this.random.int(1, 2000)]));
    // With appendfsync always, a server exits if it cannot log a write. It may be doing so as the fault ends.
    const mayExit = this.cluster.plan.persistence === 'always';
    node.exitExpected = mayExit;
    await sleep(duration);
    fault.end();
    if (!mayExit) {
      node.busy = false;
      return;
    }
    const { process } = node;
    if (!process.alive && !process.lastWarnings.includes("Can't recover from AOF write error"))
      throw new Finding(`${node.name} ended with ${process.ending}: ${process.lastWarnings}`);
    await this.cluster.kill(node);
    await this.#startLater(node, false);
  }

  /** Starts a second server from a copy of a node's files, on another host. */
  async #runCopy(): Promise<void> {
    const { cluster } = this;
    const node = this.#victim()!;
    const copy = cluster.addGuest(node.shard);
    copy.isWitness = node.isWitness;
    await node.copyFiles(copy.directory);
    await sleep(this.#duration());
    cluster.note(`${copy.name}: start from a copy of the files of ${node.name}`);
    await cluster.start(copy);
    await sleep(cluster.plan.nodeTimeoutMs + this.#duration());
    cluster.note(`${copy.name}: SIGTERM`);
    await cluster.shutDown(copy);
    await cluster.removeGuest(copy);
  }

  /** Restarts a node from an earlier copy of its files, or without any. */
  async #rollBack(files: 'earlier' | 'none'): Promise<void> {
    const { cluster } = this;
    const node = this.#victim()!;
    const earlier = mkdtempSync(join(cluster.settings.directory, `earlier-${node.name}-`));
    if (files === 'earlier') await node.copyFiles(earlier);
    await sleep(this.#duration());
    const confirmedAt = await this.#awaitAllCopies(node.shard);
    if (confirmedAt === undefined) {
      cluster.note(`${node.name}: not rolled back, since its shard is not in sync`);
    } else {
      this.#claim([node], `SIGKILL, and its files are ${files === 'none' ? 'deleted' : 'rolled back'}`);
      const signalledAt = Date.now();
      await cluster.kill(node);
      this.#requireSurvivor([node], confirmedAt, signalledAt);
      node.replaceFiles(earlier);
      cluster.note(`${node.name}: start`);
      await cluster.start(node);
      node.busy = false;
    }
    rmSync(earlier, { recursive: true });
  }

  async #stop(wanted: 'kill' | 'restart'): Promise<void> {
    const { cluster, random } = this;
    const { persistence, replicas } = cluster.plan;
    const node = this.#victim();
    if (node === undefined) return;
    const losesCopy = wanted === 'kill' ? persistence !== 'always' : persistence === 'none';
    const guarded = losesCopy && cluster.settings.mode !== 'default';
    // If the node will lose its data and no write may be lost, kill it instead of shutting it down. A
    // shutdown may last long enough for the other nodes to fall out of sync.
    const how = guarded ? 'kill' : wanted;
    const victims = [node];
    if (how === 'kill' && (!losesCopy || (guarded && replicas > 1)) && random.chance(0.3))
      victims.push(random.pick(cluster.shard(node.shard).filter((other) => other !== node)));
    const confirmedAt = guarded ? await this.#awaitAllCopies(node.shard) : 0;
    const risksLastCopy = guarded
      ? confirmedAt === undefined
      : losesCopy && this.#shardsWithLostCopy.has(node.shard);
    if (risksLastCopy || victims.some(({ busy }) => busy)) {
      cluster.note(`${names(victims)}: not stopped, since the shard has other faults`);
      return;
    }
    if (losesCopy) this.#shardsWithLostCopy.add(node.shard);

    this.#claim(victims, how === 'kill' ? 'SIGKILL' : 'SIGTERM');
    const exits = victims.map((victim) => (how === 'kill' ? cluster.kill(victim) : cluster.shutDown(victim)));
    const signalledAt = Date.now();
    await Promise.all(exits);
    for (const victim of losesCopy ? victims : []) {
      cluster.record('lost-copy', victim);
      if (how === 'restart') cluster.record('shut-down-unsaved', victim);
    }
    if (guarded) this.#requireSurvivor(victims, confirmedAt!, signalledAt);
    await Promise.all(
      victims.map((victim) => this.#startLater(victim, how === 'kill' && random.chance(0.5))),
    );
  }

  /**
   * With durable-replication, the minimum time in ms that a replica stays in the in-sync set after confirming
   * a write.
   */
  get #margin(): number {
    return this.cluster.plan.nodeTimeoutMs / 2;
  }

  /**
   * Waits until the shard has no faults and all its replicas confirm a write. Returns the time at which that
   * write was sent, or undefined on timeout.
   */
  async #awaitAllCopies(shard: number): Promise<number | undefined> {
    const { cluster } = this;
    const isQuiet = () => cluster.shard(shard).every((node) => !node.busy && node.partitions === 0);
    for (const end = Date.now() + 3 * cluster.plan.nodeTimeoutMs; Date.now() < end; await sleep(100)) {
      const primary = this.view.primaryOf(shard);
      if (primary !== undefined && isQuiet()) {
        const time = await confirmCopies(cluster, primary).catch(() => 0);
        if (isQuiet() && Date.now() - time < 0.7 * this.#margin) return time;
      }
      await this.#refreshView();
    }
    return undefined;
  }

  /** @throws if a victim, before it stopped, may have acknowledged writes that no other node has */
  #requireSurvivor(victims: readonly Node[], confirmedAt: number, stoppedAt: number): void {
    const promoted = this.cluster
      .eventsSince(confirmedAt)
      .some((event) => isPromotion(event) && victims.some(({ host }) => host === event.host));
    if (promoted || stoppedAt - confirmedAt > this.#margin)
      throw new Inconclusive(`${names(victims)} may have had the only copy of a write`);
  }

  async #losePower(): Promise<void> {
    while (this.cluster.nodes.some(({ busy }) => busy)) await sleep(10);
    const { nodes } = this.cluster;
    this.#claim(nodes, 'power loss');
    await Promise.all(nodes.map((node) => this.cluster.kill(node)));
    await Promise.all(nodes.map((node) => this.#startLater(node, true)));
  }

  #claim(nodes: readonly Node[], fault: string): void {
    this.cluster.note(`${names(nodes)}: ${fault}`);
    for (const node of nodes) {
      node.busy = true;
      this.cluster.record('cut-off', node);
    }
  }

  async #startLater(node: Node, losesPower: boolean): Promise<void> {
    const { cluster, random } = this;
    const survivors = {
      tail: random.pick([0, 0, random.unit()]),
      zeros: random.chance(0.5),
      entries: random.chance(0.3),
    };
    const lostBytes =
      losesPower && cluster.plan.persistence === 'always' && node.disk?.losePower(survivors) !== undefined;
    if (random.chance(0.5)) await sleep(this.#duration());
    cluster.note(
      `${node.name}: start${lostBytes ? ` after a power loss that kept ${JSON.stringify(survivors)}` : ''}`,
    );
    await cluster.start(node);
    node.busy = false;
  }
}
