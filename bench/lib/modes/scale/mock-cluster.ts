/**
 * Mocks the other nodes of a large cluster for one real node. Each mock has a port and a link in each
 * direction, and answers pings.
 */
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { NOTHING_ANNOUNCED } from '../../../../src/base/announced.js';
import { SLOTS } from '../../../../src/base/slots.js';
import { writeCounts, writeHeader } from '../../../../src/bus/wire/codec.js';
import { encodeExtensions } from '../../../../src/bus/wire/extensions.js';
import { Framer } from '../../../../src/bus/wire/framer.js';
import {
  Field,
  Flag,
  FULL_HEADER,
  GOSSIP_ENTRY,
  Gossip,
  MessageFlag,
  MessageType,
} from '../../../../src/bus/wire/wire.js';
import { SlotSet } from '../../../../src/cluster/view/slot-set.js';

const HOST = '127.0.0.1';
/** Well below a server's listen backlog. */
const JOIN_AT_ONCE = 50;
const EMPTY = Buffer.alloc(0);
const randomId = (): string => randomBytes(20).toString('hex');

interface Shard {
  readonly id: string;
  readonly slots: SlotSet;
}

interface Peer {
  readonly id: string;
  readonly shard: Shard;
  primary: Peer | null;
  configEpoch: number;
  port: number;
  /** A failed mock answers nothing, as after a power loss. */
  failed: boolean;
  /** The link that this mock opened to the real node. */
  link?: Socket;
  onMessage?: (type: number, bytes: Buffer) => void;
}

export class MockCluster {
  /** The first primary is the real node. Each primary's replica is at the same index. */
  readonly #primaries: Peer[] = [];
  readonly #replicas: Peer[] = [];
  readonly #mocks: Peer[];
  readonly #listeners: Server[] = [];
  readonly #sockets = new Set<Socket>();
  #epoch: number;
  /** The gossip entries of all mocks, and the second in which they were written. */
  #gossip = { bytes: EMPTY, second: 0 };

  constructor(shards: number) {
    for (let i = 0; i < shards; i++) {
      const shard = { id: randomId(), slots: new SlotSet() };
      shard.slots.addRange(Math.floor((i * SLOTS) / shards), Math.floor(((i + 1) * SLOTS) / shards) - 1);
      const primary = { id: randomId(), shard, primary: null, configEpoch: i + 1, port: 0, failed: false };
      this.#primaries.push(primary);
      this.#replicas.push({ ...primary, id: randomId(), primary });
    }
    this.#mocks = [...this.#primaries.slice(1), ...this.#replicas];
    this.#epoch = shards;
  }

  /** Opens the mocks' ports, and returns the real node's nodes.conf. */
  async listen(): Promise<string> {
    for (const peer of this.#mocks) {
      const listener = createServer((socket) => this.#serve(peer, socket)).listen(0, HOST);
      this.#listeners.push(listener);
      await once(listener, 'listening');
      peer.port = (listener.address() as AddressInfo).port;
    }
    const lines = [this.#primaries[0]!, ...this.#mocks].map(
      ({ id, port, shard, primary, configEpoch }, i) => {
        const role = primary ? `slave ${primary.id}` : `${i === 0 ? 'myself,' : ''}master -`;
        const slots = primary ? '' : ` ${shard.slots.ranges()[0]!.join('-')}`;
        return `${id} ${HOST}:${port}@${port},,tls-port=0,shard-id=${shard.id} ${role} 0 1 ${configEpoch} connected${slots}\n`;
      },
    );
    return `${lines.join('')}vars currentEpoch ${this.#epoch} lastVoteEpoch 0\n`;
  }

  /** Every mock connects to the real node and exchanges a ping with it. */
  async join(busPort: number): Promise<void> {
    const join = async (peer: Peer): Promise<void> => {
      peer.link = this.#serve(peer, connect(busPort, HOST));
      await this.#ping(peer);
    };
    for (let i = 0; i < this.#mocks.length; i += JOIN_AT_ONCE)
      await Promise.all(this.#mocks.slice(i, i + JOIN_AT_ONCE).map(join));
  }

  /** Pings the real node from a random mock replica, and resolves on the answer. */
  ping(): Promise<void> {
    return this.#ping(this.#replicas[randomInt(this.#replicas.length)]!);
  }

  /** The primaries of shards 1 to `count` stop answering, and the real node is told that they have failed. */
  async fail(count: number): Promise<void> {
    const reporter = this.#replicas[0]!;
    for (const peer of this.#primaries.slice(1, count + 1)) {
      peer.failed = true;
      reporter.link!.write(this.#message(reporter, MessageType.fail, Buffer.from(peer.id)));
    }
    this.#gossip.second = 0;
    await this.#ping(reporter);
  }

  /** A failed shard's replica asks for a vote in a new epoch. Resolves when it is granted. */
  requestVote(shard: number): Promise<void> {
    const replica = this.#replicas[shard]!;
    this.#epoch++;
    replica.link!.write(this.#message(replica, MessageType.authRequest, EMPTY));
    return this.#receive(replica, MessageType.authAck);
  }

  /** Makes the replica that got the last vote claim its shard's slots. Returns the number of slots. */
  async claim(shard: number): Promise<number> {
    const replica = this.#replicas[shard]!;
    replica.primary = null;
    replica.configEpoch = this.#epoch;
    await this.#ping(replica);
    return replica.shard.slots.count;
  }

  /** Resolves when every live mock has had a PONG in which the real node's epoch is the newest. */
  async announcement(): Promise<void> {
    const isNewest = (bytes: Buffer) => bytes.readBigUInt64BE(Field.configEpoch) > this.#epoch;
    const live = this.#mocks.filter(({ failed }) => !failed);
    await Promise.all(live.map((peer) => this.#receive(peer, MessageType.pong, isNewest)));
  }

  close(): void {
    for (const listener of this.#listeners) listener.close();
    // Reset, so that thousands of ports do not sit in TIME_WAIT during the next round.
    for (const socket of this.#sockets) socket.resetAndDestroy();
  }

  #serve(peer: Peer, socket: Socket): Socket {
    const framer = new Framer();
    const handle = (bytes: Buffer): boolean => {
      const type = bytes.readUInt16BE(Field.type);
      if (type === MessageType.ping && !peer.failed) socket.write(this.#withGossip(peer, MessageType.pong));
      peer.onMessage?.(type, bytes);
      return true;
    };
    this.#sockets.add(socket);
    return socket
      .setNoDelay()
      .on('data', (chunk: Buffer) => framer.push(chunk, handle))
      .on('error', () => {})
      .on('close', () => this.#sockets.delete(socket));
  }

  #receive(peer: Peer, wanted: number, matches?: (bytes: Buffer) => boolean): Promise<void> {
    return new Promise((resolve) => {
      peer.onMessage = (type, bytes) => {
        if (type === wanted && matches?.(bytes) !== false) resolve();
      };
    });
  }

  #ping(peer: Peer): Promise<void> {
    peer.link!.write(this.#withGossip(peer, MessageType.ping));
    return this.#receive(peer, MessageType.pong);
  }

  /** Builds a message with gossip about a tenth of the nodes, which is the default share. */
  #withGossip(from: Peer, type: number): Buffer {
    const count = Math.floor((this.#mocks.length + 1) / 10);
    const at = randomInt(this.#mocks.length - count + 1) * GOSSIP_ENTRY;
    const gossip = this.#gossipEntries().subarray(at, at + count * GOSSIP_ENTRY);
    const extensions = encodeExtensions({
      announced: NOTHING_ANNOUNCED,
      forgotten: [],
      shardId: from.shard.id,
    });
    const bytes = this.#message(from, type, Buffer.concat([gossip, extensions.bytes]));
    writeCounts(bytes, count, extensions.count);
    return bytes;
  }

  #gossipEntries(): Buffer {
    const second = Math.floor(Date.now() / 1000);
    if (second === this.#gossip.second) return this.#gossip.bytes;
    const bytes = Buffer.alloc(this.#mocks.length * GOSSIP_ENTRY);
    for (const [i, peer] of this.#mocks.entries()) {
      const at = i * GOSSIP_ENTRY;
      bytes.write(peer.id, at + Gossip.id);
      bytes.writeUInt32BE(peer.failed ? 0 : second, at + Gossip.pongReceived);
      bytes.write(HOST, at + Gossip.ip);
      bytes.writeUInt16BE(peer.port, at + Gossip.port);
      bytes.writeUInt16BE(peer.port, at + Gossip.busPort);
      bytes.writeUInt16BE(roleFlag(peer) | (peer.failed ? Flag.fail : 0), at + Gossip.flags);
    }
    this.#gossip = { bytes, second };
    return bytes;
  }

  #message(from: Peer, type: number, body: Buffer): Buffer {
    const bytes = Buffer.allocUnsafe(FULL_HEADER + body.length);
    writeHeader(bytes, type, bytes.length, {
      currentEpoch: this.#epoch,
      configEpoch: from.configEpoch,
      // Report offset 0. Otherwise the real node would conclude at start-up that its data are outdated, and
      // hand its shard to this mock.
      offset: 0,
      sender: from.id,
      slots: from.shard.slots,
      replicaOf: from.primary?.id ?? null,
      ip: HOST,
      port: from.port,
      otherPort: 0,
      busPort: from.port,
      flags: roleFlag(from) | Flag.myself | Flag.extensions,
      state: 0,
      messageFlags: MessageFlag.extensions,
    });
    bytes.set(body, FULL_HEADER);
    return bytes;
  }
}

function roleFlag({ primary }: Peer): number {
  return primary ? Flag.replica : Flag.primary;
}
