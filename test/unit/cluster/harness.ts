/** A test harness for one bus with a manual clock. The other nodes exist only as the messages that a test sends for them. */

import { NOTHING_ANNOUNCED } from '../../../src/base/announced.js';
import { slotsIn } from '../../../src/base/slots.js';
import { decode, type Header, type Message, writeCounts, writeHeader } from '../../../src/bus/wire/codec.js';
import { type Extensions, encodeExtensions } from '../../../src/bus/wire/extensions.js';
import {
  Flag,
  FULL_HEADER,
  GOSSIP_ENTRY,
  Gossip,
  MessageFlag,
  MessageType,
} from '../../../src/bus/wire/wire.js';
import { ClusterBus } from '../../../src/cluster/gossip/core.js';
import { type BusSettings, type BusWorld, DEFAULT_SETTINGS } from '../../../src/cluster/gossip/world.js';
import { WordBuffer } from '../../../src/cluster/view/gossip-records.js';
import type { ClusterNode, Link } from '../../../src/cluster/view/node.js';
import type { SavedCluster, SavedNode } from '../../../src/cluster/view/nodes-conf.js';
import { SlotSet } from '../../../src/cluster/view/slot-set.js';
import { Random } from '../../simulation/random.js';

export const TIMEOUT = 1000;
export const START = 1_000_000;

/** A readable node ID: one character repeated forty times. */
export const id = (character: string) => character.repeat(40);

/** A node of a test's cluster. */
export interface Member {
  readonly name: string;
  readonly slots?: readonly [number, number];
  readonly epoch?: number;
  /** The name of its primary. */
  readonly of?: string;
  readonly shard?: string;
  readonly flags?: number;
}

export function saved(
  myself: string,
  members: readonly Member[],
  more: Partial<SavedCluster> = {},
): SavedCluster {
  const nodes = members.map((member, number): SavedNode => {
    const primary = member.of === undefined ? null : id(member.of);
    return {
      id: id(member.name),
      ip: `10.0.0.${number + 1}`,
      tcpPort: 6379,
      tlsPort: 0,
      busPort: 16379,
      announced: NOTHING_ANNOUNCED,
      flags: member.flags ?? (primary === null ? Flag.primary : Flag.replica),
      primary,
      shardId: id(member.shard ?? member.of ?? member.name),
      pinged: false,
      ponged: true,
      configEpoch: member.epoch ?? 0,
      slots: member.slots === undefined ? [] : [member.slots],
    };
  });
  const currentEpoch = Math.max(0, ...members.map((member) => member.epoch ?? 0));
  const open = { migrating: new Map(), importing: new Map(), vars: new Map() };
  return { myself: id(myself), nodes, ...open, currentEpoch, lastVoteEpoch: 0, doubtful: [], ...more };
}

export interface Words extends Partial<Omit<Header, 'slots'>> {
  slots?: SlotSet;
  gossip?: readonly Partial<{ id: string; ip: string; flags: number; pongReceived: number; port: number }>[];
  extensions?: Partial<Extensions>;
  body?: Uint8Array;
}

export class Harness {
  now = START;
  wallOffset = 0;
  offset = 0;
  dataAge = 0;
  diverged = false;
  dataIncomplete = false;
  keys = new Map<number, number>();
  readonly log: string[] = [];
  /** The bus's side effects, as text. Sent messages and log lines are recorded separately. */
  done: string[] = [];
  readonly sent: { link: Link; message: Message }[] = [];
  readonly connecting: Link[] = [];
  readonly links = new Map<string, { out: Link; in: Link }>();
  readonly bus: ClusterBus;
  readonly settings: BusSettings;
  saves: boolean[] = [];
  buffered = 0;
  backlog: ReturnType<BusWorld['backlog']> = null;
  leaseUntil = Number.POSITIVE_INFINITY;
  replicates = true;
  /** The names of the replicas that have synchronized. */
  synced = new Set<string>();
  writesAof = false;
  verbosity: BusWorld['verbosity'] = 'debug';

  constructor(cluster: SavedCluster | null, settings: Partial<BusSettings> = {}) {
    const random = new Random(1);
    this.settings = {
      ...DEFAULT_SETTINGS,
      nodeTimeout: TIMEOUT,
      tcpPort: 6379,
      busPort: 16379,
      announced: NOTHING_ANNOUNCED,
      ...settings,
    };
    const world: BusWorld = {
      now: () => this.now,
      wallOffset: () => this.wallOffset,
      random: (below) => random.below(below),
      verbosity: 'debug',
      log: (_level, text) => this.log.push(text),
      allocate: (bytes) => Buffer.allocUnsafe(bytes),
      connect: (link) => this.connecting.push(link),
      resolve: (node, hostname) => this.done.push(`resolve ${node[0]} ${hostname}`),
      send: (link, bytes) => {
        const decoded = decode(bytes);
        if (!decoded.ok) throw new Error(`what was sent is no message: ${decoded.reason}`);
        this.sent.push({ link, message: decoded.message });
      },
      sendPublished: (link, bytes) => world.send(link, bytes),
      backlog: () => this.backlog,
      isPathBroken: () => false,
      close: (link) => this.done.push(`close ${link.inbound ? 'from' : 'to'} ${link.node?.id[0] ?? '?'}`),
      buffered: () => this.buffered,
      offset: () => this.offset,
      dataAge: () => this.dataAge,
      diverged: () => this.diverged,
      dataIncomplete: () => this.dataIncomplete,
      replicates: () => this.replicates,
      hasSynced: (node) => this.synced.has(node.id[0]!),
      writesAof: () => this.writesAof,
      keysInSlot: (slot) => this.keys.get(slot) ?? 0,
      slotsWithKeys: (ranges) => slotsIn(ranges).filter((slot) => (this.keys.get(slot) ?? 0) > 0),
      hasKeys: () => this.keys.size > 0,
      saveNodes: (fsync) => this.saves.push(fsync),
      slotsChanged: () => {},
      stateChanged: (up) => this.done.push(up ? 'up' : 'down'),
      replicate: ({ id: primary }, fullSync, moved) =>
        this.done.push(`replicate ${primary[0]}${fullSync ? ' fully' : ''}${moved ? ' moved' : ''}`),
      becomePrimary: () => this.done.push('primary'),
      flush: () => this.done.push('flush'),
      deleteKeys: (slots, line) => {
        this.done.push(`delete ${slots.join(' ')}`);
        for (const slot of slots) this.log.push(line(slot));
      },
      pauseWrites: (until) => this.done.push(`pause ${until - this.now}`),
      resumeWrites: () => this.done.push('resume'),
      setWriteLease: (until) => {
        this.leaseUntil = until;
      },
      publish: (bytes, channelAt, messageAt, end, sharded) =>
        this.done.push(
          `${sharded ? 's' : ''}publish ${bytes.subarray(channelAt, messageAt)} ${bytes.subarray(messageAt, end)}`,
        ),
      moduleMessage: (sender, module, event, payload) =>
        this.done.push(`module ${sender[0]} ${module} ${event} ${payload}`),
    };
    Object.defineProperty(world, 'verbosity', { get: () => this.verbosity });
    this.bus = new ClusterBus(world, this.settings, cluster);
  }

  /** Creates a cluster that is up, with all nodes connected and answering. */
  static up(myself: string, members: readonly Member[], settings: Partial<BusSettings> = {}): Harness {
    const harness = new Harness(saved(myself, members), settings);
    harness.bus.settle();
    harness.connectAll();
    harness.pass(2000);
    harness.forget();
    return harness;
  }

  get myself(): ClusterNode {
    return this.bus.myself;
  }

  node(name: string): ClusterNode {
    const node = this.bus.table.find(id(name));
    if (node === undefined) throw new Error(`no node ${name}`);
    return node;
  }

  /** Clears the recorded side effects, messages, log lines and saves. */
  forget(): void {
    this.done = [];
    this.sent.length = 0;
    this.log.length = 0;
    this.saves = [];
  }

  /** Connects every node in both directions, and exchanges a ping and a pong with it. */
  connectAll(): void {
    this.bus.tick();
    for (const link of this.connecting.splice(0)) {
      this.bus.linkUp(link);
      const name = link.node!.id[0]!;
      this.links.set(name, { out: link, in: this.bus.accepted(link.node!.ip, this.myself.ip, null) });
      this.receive(name, MessageType.pong);
      this.receiveInbound(name, MessageType.ping);
    }
  }

  /** Advances time tick by tick. All nodes except those in `silent` answer pings. */
  pass(ms: number, silent: readonly string[] = []): void {
    for (let passed = 0; passed < ms; passed += 100) {
      this.now += 100;
      this.bus.tick();
      for (const name of this.links.keys()) {
        const { out } = this.links.get(name)!;
        if (silent.includes(name) || out.closed) continue;
        if (out.node!.pingSent !== 0 || out.pongs < out.pings) this.receive(name, MessageType.pong);
      }
      this.bus.settle();
      this.bus.verify();
    }
  }

  /** Delivers a message from the node on our outbound link. */
  receive(name: string, type: number, words: Words = {}): void {
    this.bus.received(this.links.get(name)!.out, this.bytes(name, type, words));
  }

  /** Delivers a message from the node on its inbound link. */
  receiveInbound(name: string, type: number, words: Words = {}): void {
    this.bus.received(this.links.get(name)!.in, this.bytes(name, type, words));
  }

  /** Builds a message from the node. Fields default to the node's state in our table. */
  bytes(name: string, type: number, words: Words = {}): Buffer {
    const node = this.bus.table.find(id(name));
    const { slots, gossip = [], extensions, body, ...header } = words;
    const encoded = encodeExtensions({
      announced: node?.announced ?? NOTHING_ANNOUNCED,
      forgotten: [],
      shardId: node?.shardId ?? id(name),
      ...extensions,
    });
    const pings = type <= MessageType.meet;
    const entries = pings ? gossip.map(entry) : [];
    const rest = body ?? (pings ? Buffer.concat([...entries, encoded.bytes]) : Buffer.alloc(0));
    const bytes = Buffer.alloc(FULL_HEADER + rest.length);
    const replica = (header.replicaOf === undefined ? node?.primary?.id : header.replicaOf) ?? null;
    writeHeader(bytes, type, bytes.length, {
      currentEpoch: this.bus.currentEpoch,
      configEpoch: node?.epoch ?? 0,
      offset: node?.offset ?? 0,
      sender: id(name),
      slots: slots ?? (node?.primary ?? node)?.slots ?? new SlotSet(),
      ip: '',
      port: node?.tcpPort ?? 6379,
      otherPort: 0,
      busPort: node?.busPort ?? 16379,
      flags: (replica === null ? Flag.primary : Flag.replica) | Flag.lightPublish | Flag.lightModule,
      state: 0,
      messageFlags: MessageFlag.extensions,
      ...header,
      replicaOf: replica,
    });
    if (pings) writeCounts(bytes, gossip.length, encoded.count);
    bytes.set(rest, FULL_HEADER);
    return bytes;
  }

  /** Removes the recorded messages to a node, and returns their kinds. */
  sentTo(name: string): string[] {
    const mine = this.sent.filter(({ link }) => link.node?.id === id(name));
    for (const one of mine) this.sent.splice(this.sent.indexOf(one), 1);
    return mine.map(({ message }) => message.body.kind);
  }

  /** The last message of a kind that was sent to a node. */
  lastTo(name: string, kind: string): Message {
    const found = this.sent.filter(
      ({ link, message }) => link.node?.id === id(name) && message.body.kind === kind,
    );
    if (found.length === 0) throw new Error(`no ${kind} was sent to ${name}`);
    return found.at(-1)!.message;
  }

  logged(pattern: RegExp): boolean {
    return this.log.some((line) => pattern.test(line));
  }
}

function entry(gossip: NonNullable<Words['gossip']>[number]): Buffer {
  const bytes = Buffer.alloc(GOSSIP_ENTRY);
  bytes.write(gossip.id ?? id('z'), Gossip.id, 'latin1');
  bytes.write(gossip.ip ?? '10.0.0.99', Gossip.ip, 'latin1');
  bytes.writeUInt32BE(gossip.pongReceived ?? 0, Gossip.pongReceived);
  bytes.writeUInt16BE(gossip.port ?? 6379, Gossip.port);
  bytes.writeUInt16BE(16379, Gossip.busPort);
  bytes.writeUInt16BE(gossip.flags ?? Flag.primary, Gossip.flags);
  return bytes;
}

/** An inclusive range of slots. */
export function slotRange(first: number, last: number): SlotSet {
  const set = new SlotSet();
  for (let slot = first; slot <= last; slot++) set.add(slot);
  return set;
}

/** A message buffer with `text` at byte `at`. */
export function messageWith(text: string, at = 0): WordBuffer {
  const message = new WordBuffer(at + text.length);
  message.bytes.write(text, at, 'latin1');
  return message;
}
