/** A simulated node: the bus state machine, a disk with nodes.conf, an inaccurate clock, and data. */

import { NOTHING_ANNOUNCED } from '../../src/base/announced.js';
import { Flag, KvasirEvent } from '../../src/bus/wire/wire.js';
import { ClusterBus } from '../../src/cluster/gossip/core.js';
import { decodeAbort } from '../../src/cluster/gossip/migration.js';
import { type BusSettings, type BusWorld, DEFAULT_SETTINGS } from '../../src/cluster/gossip/world.js';
import type { Link } from '../../src/cluster/view/node.js';
import { parseNodesConf, type SavedCluster, type SavedNode } from '../../src/cluster/view/nodes-conf.js';
import { messageCost, saveCost, slotMapCost } from './costs.js';
import { CountedData, type NodeData } from './data.js';
import { KeyedData } from './keyed-data.js';
import type { End } from './network.js';
import type { Simulation } from './simulation.js';
import { Violation } from './violation.js';

export const BUS_PORT = 16379;
const TICK = 100;

export class SimNode {
  bus: ClusterBus | null = null;
  /** The host runs, whether or not its process does. */
  powered = true;
  /** Counts starts of the process. */
  incarnation = 0;
  ip: string;
  /** The contents of nodes.conf as of the last write, and as of the last fsync. */
  disk = '';
  safeDisk = '';
  /** The log of the current run. */
  readonly log: string[] = [];
  /** The extra network delay to and from this node, in ms. */
  lag = 0;
  /** How long an fsync of nodes.conf blocks the process, in ms. */
  diskDelay = 0;
  /** The events queued while the process is frozen; null if it is not frozen. */
  #missed: (() => void)[] | null = null;
  #thawsAt = 0;
  /**
   * The messages that the current turn (one event, see `turn`) sends while the disk is slow. They leave after
   * the fsync.
   */
  #outbox: (() => void)[] = [];
  /**
   * The simulation time at which the process finishes its current work, according to the costs in costs.ts.
   */
  #busyUntil = 0;
  /** Network events that arrived while the process was busy. */
  #inbox: ((bus: ClusterBus) => void)[] = [];
  /** The bus messages of the current turn. They leave after the turn has saved nodes.conf. */
  #sends: { link: Link; bytes: Buffer }[] = [];
  #openTurns = 0;
  /** The clock's offset in ms, and its rate relative to true time. */
  readonly #skew: number;
  readonly #drift: number;
  /** The open connections of the current run. */
  ends = new Set<End>();
  readonly data: NodeData;
  /** The number of published messages that have arrived, and that this node has sent. */
  delivered = 0;
  #published = 0;
  /** The serial number of the last published message from each node. */
  readonly #lastSerials = new Map<number, number>();
  #slotsChanged = false;
  /** This node's entry in `disk`, cached until the text changes. */
  #onDisk: { readonly text: string; readonly node: SavedNode } | null = null;

  constructor(
    readonly simulation: Simulation,
    readonly number: number,
    readonly saved: SavedCluster | null,
  ) {
    const { random, settings } = simulation;
    this.ip = `10.${number >> 16}.${(number >> 8) & 255}.${number & 255}`;
    this.#skew = Math.floor(random.between(-settings.skew, settings.skew + 1));
    this.#drift = 1 + random.between(-settings.drift, settings.drift);
    this.data = settings.keys ? new KeyedData(this) : new CountedData(this);
  }

  get id(): string {
    return this.saved!.myself;
  }

  get frozen(): boolean {
    return this.#missed !== null;
  }

  get hostname(): string {
    return `node-${this.number}`;
  }

  /** The epoch with which the node would claim the slot as a primary if it started now; -1 if it would not. */
  savedClaim(slot: number): number {
    if (this.#onDisk?.text !== this.disk) {
      const { nodes, myself } = this.disk === '' ? this.saved! : parsedNodes(this.disk, this.number);
      this.#onDisk = { text: this.disk, node: nodes.find(({ id }) => id === myself)! };
    }
    const { flags, slots, configEpoch } = this.#onDisk.node;
    const has = (flags & Flag.primary) !== 0 && slots.some(([first, last]) => first <= slot && slot <= last);
    return has ? configEpoch : -1;
  }

  get now(): number {
    return Math.floor(this.simulation.clock.now * this.#drift + this.#skew);
  }

  // ------------------------------------------------------------------ the process

  start(): void {
    const { simulation } = this;
    let saved = this.incarnation === 0 ? this.saved : null;
    if (this.disk !== '') saved = parsedNodes(this.disk, this.number);
    this.incarnation++;
    this.powered = true;
    this.ends = new Set();
    this.log.length = 0;
    this.data.begin();
    this.bus = new ClusterBus(this.#world(), this.#settings(), saved);
    this.settle();
    this.data.loaded();
    const { incarnation } = this;
    const tick = () => {
      if (this.incarnation !== incarnation || this.bus === null) return;
      simulation.clock.after(TICK / this.#drift, tick);
      if (this.frozen) return;
      this.data.tick();
      this.turn((bus) => {
        // A real server skips idle ticks, so check that an idle tick does nothing.
        const isIdle = bus.idleTicks > 0 && !bus.unsettled;
        const { bytesSent } = bus.stats;
        bus.tick();
        if (isIdle && (bus.unsettled || bus.stats.bytesSent !== bytesSent))
          throw new Error('an idle tick had work');
      });
    };
    simulation.clock.after(simulation.random.between(0, TICK), tick);
  }

  /** `power`: the host loses power too, and with it all writes since the last fsync. */
  kill(power: boolean): void {
    if (this.bus === null) return;
    if (power) {
      this.powered = false;
      this.disk = this.safeDisk;
    }
    this.data.end();
    this.bus = null;
    this.#missed = null;
    this.#outbox = [];
    this.#inbox = [];
    this.#sends = [];
    this.#busyUntil = 0;
    this.simulation.network.died(this);
  }

  /** Freezes the process between two turns. Its clock keeps running, and incoming events are queued. */
  freeze(ms: number): void {
    const { clock } = this.simulation;
    if (this.bus === null) return;
    this.#thawsAt = this.frozen ? Math.max(this.#thawsAt, clock.now + ms) : clock.now + ms;
    this.#missed ??= [];
    const missed = this.#missed;
    clock.at(this.#thawsAt, () => {
      if (this.#missed !== missed || clock.now < this.#thawsAt) return;
      this.#missed = null;
      this.#flush();
      for (const event of missed) event();
    });
  }

  /** Publishes messages of this size. Each channel names the sender and has a serial number. */
  publish(count: number, bytes: number): void {
    const message = '\0'.repeat(bytes);
    this.turn((bus) => {
      for (let i = 0; i < count; i++) bus.publish(`${this.number} ${this.#published++}`, message, false);
    });
  }

  #deliverPublished(channel: string): void {
    const [sender, serial] = channel.split(' ').map(Number) as [number, number];
    if (serial <= (this.#lastSerials.get(sender) ?? -1))
      throw new Violation(`node ${this.number} gets the messages of node ${sender} out of order`);
    this.#lastSerials.set(sender, serial);
    this.delivered++;
  }

  /** Runs `send` now, or after a slow disk has saved the turn's state. */
  emit(send: () => void): void {
    if (this.diskDelay === 0 && this.#outbox.length === 0) send();
    else this.#outbox.push(send);
  }

  #flush(): void {
    if (this.frozen) return;
    if (this.#outbox.length > 0) for (const send of this.#outbox.splice(0)) send();
    const sends = this.#sends;
    if (sends.length === 0) return;
    this.#sends = [];
    for (const { link, bytes } of sends) {
      this.charge(messageCost(bytes.length));
      this.simulation.network.send(link, bytes);
    }
  }

  /** The simulation time at which a message that is sent now leaves the node. */
  get freeAt(): number {
    return Math.max(this.#busyUntil, this.simulation.clock.now);
  }

  charge(ms: number): void {
    if (this.simulation.chargesCosts) this.#busyUntil = this.freeAt + ms;
  }

  /** Handles a network event in a turn, or queues it while the process is busy. */
  deliver(event: (bus: ClusterBus) => void): void {
    const { clock } = this.simulation;
    const inbox = this.#inbox;
    if (inbox.length === 0 && (this.frozen || clock.now >= this.#busyUntil)) {
      this.turn(event);
    } else if (inbox.push(event) === 1) {
      clock.at(this.freeAt, () => {
        if (this.#inbox === inbox) this.#readInbox();
      });
    }
  }

  /**
   * Handles the queued events. As in a real server, bus.settle() runs once per batch. The exception is a node
   * with KeyedData, which needs a separate turn for each event.
   */
  #readInbox(): void {
    const events = this.#inbox;
    const { incarnation } = this;
    this.#inbox = [];
    if (this.data instanceof KeyedData) {
      for (const event of events) if (this.incarnation === incarnation) this.turn(event);
    } else {
      this.turn((bus) => {
        for (const event of events) event(bus);
      });
    }
  }

  /** Runs one "turn": an event, followed by settle(). All of a node's work goes through here. */
  turn(run: (bus: ClusterBus) => void): void {
    if (this.bus === null) return;
    if (this.#missed !== null) {
      this.#missed.push(() => this.turn(run));
      return;
    }
    this.#openTurns++;
    run(this.bus);
    this.settle();
    if (this.simulation.verifiesTurns) this.#verify();
    this.#openTurns--;
    this.#flush();
  }

  #verify(): void {
    try {
      this.bus?.verify();
    } catch (error) {
      throw new Violation(`node ${this.number}: ${(error as Error).message}`);
    }
  }

  /** Runs the turn's pending work, and notifies the data model. */
  settle(): void {
    this.bus?.settle();
    if (this.#slotsChanged) {
      this.#slotsChanged = false;
      this.data.slotsChanged();
    }
    if (this.data instanceof KeyedData) this.data.migrations?.topologySettled();
  }

  // ------------------------------------------------------------------ the BusWorld implementation

  #settings(): BusSettings {
    return {
      ...DEFAULT_SETTINGS,
      ...this.simulation.settings.bus,
      tcpPort: 6379,
      busPort: BUS_PORT,
      announced: { ...NOTHING_ANNOUNCED, hostname: this.simulation.settings.disks ? this.hostname : '' },
    };
  }

  #world(): BusWorld {
    const { simulation } = this;
    const { network, random, settings } = simulation;
    return {
      now: () => this.now,
      wallOffset: () => 0,
      random: (below) => random.below(below),
      verbosity: settings.verbosity,
      log: (level, text) => {
        this.log.push(text);
        const successor = /^Replica (\w+) .* has newer data/.exec(text)?.[1];
        if (successor !== undefined) simulation.ledger?.handsOver(this, successor);
        simulation.trace?.(this, level, text);
      },
      allocate: (bytes) => simulation.pool?.allocate(bytes) ?? Buffer.allocUnsafe(bytes),
      connect: (link, host, port) => network.connect(this, link, host, port),
      resolve: (id, hostname) => {
        const { incarnation } = this;
        simulation.clock.after(random.between(1, 50), () => {
          const found = simulation.nodes.filter((node) => node.hostname === hostname).map(({ ip }) => ip);
          if (this.incarnation === incarnation) this.turn((bus) => bus.resolved(id, found));
        });
      },
      send: (link, bytes) => {
        simulation.pool?.hold(bytes);
        this.#sends.push({ link, bytes });
        if (this.#openTurns === 0 && this.diskDelay === 0) this.#flush();
      },
      sendPublished: (link, bytes) => network.sendPublished(link, bytes),
      backlog: (link) => network.backlog(link),
      isPathBroken: (link) => network.isPathBroken(link),
      close: (link) => network.close(link),
      buffered: (link) => network.buffered(link),
      ...this.data.world,
      diverged: () => false,
      dataIncomplete: () => false,
      saveNodes: (fsync) => {
        this.charge(saveCost(this.bus!.table.count, fsync));
        if (!settings.disks) return;
        this.disk = this.bus!.nodesConf();
        if (fsync) this.safeDisk = this.disk;
        if (fsync && this.diskDelay > 0) this.freeze(this.diskDelay);
      },
      slotsChanged: () => {
        this.charge(slotMapCost(this.bus!.table.count));
        this.#slotsChanged = true;
      },
      stateChanged: () => {
        this.#slotsChanged = true;
      },
      publish: (bytes, channelAt, messageAt) =>
        this.#deliverPublished(bytes.toString('latin1', channelAt, messageAt)),
      moduleMessage: (...message) => {
        const [sender, , event, payload] = message;
        if (this.data instanceof KeyedData && event === KvasirEvent.abort)
          this.data.migrations!.peerAborted(sender, ...decodeAbort(payload));
      },
    };
  }

  /**
   * Puts the node in a steady state: connected to all others, with recent pongs. All nodes must have been started. This skips
   * the all-to-all messages that forming a large cluster takes.
   */
  warm(): void {
    const { simulation } = this;
    const { random, network, hosts, settings } = simulation;
    const { bus, now } = this;
    const timeout = settings.bus.nodeTimeout ?? DEFAULT_SETTINGS.nodeTimeout;
    for (const node of bus!.table.nodes) {
      const target = hosts.get(`${node.ip}:${BUS_PORT}`)!;
      if (target === this) continue;
      node.pongReceived = now - Math.floor(random.between(0, timeout / 3));
      node.dataReceived = node.pongReceived;
      node.link = {
        node,
        inbound: false,
        createdAt: now - 10 * timeout,
        up: true,
        extensions: true,
        pings: 1,
        pongs: 1,
        peerIp: node.ip,
        localIp: this.ip,
        closed: false,
        handle: null,
      };
      const accepted = network.join(this, node.link, target);
      accepted.extensions = true;
      accepted.node = target.bus!.table.find(bus!.myself.id)!;
      accepted.node.inbound = accepted;
    }
  }
}

function parsedNodes(text: string, number: number): SavedCluster {
  const parsed = parseNodesConf(text, false);
  if (!parsed.ok) throw new Error(`node ${number} cannot read its nodes.conf: ${parsed.reason}`);
  return parsed.saved;
}
