/**
 * Each node's gossip entry in wire format, with a lookup by the node ID at the start of an entry.
 *
 * A node in a cluster of 2,000 receives thousands of entries per second. So entries are copied and IDs compared in 4-byte
 * words, which requires 4-byte alignment on both sides, and IDs are never converted to strings.
 */

import { GOSSIP_ENTRY, Gossip, ID_BYTES, IP_BYTES } from '../../bus/wire/wire.js';
import { type ClusterNode, unixTime } from './node.js';

const FIRST_CAPACITY = 16;
const WORD = 4;
const ENTRY_WORDS = GOSSIP_ENTRY / WORD;
const ID_WORDS = ID_BYTES / WORD;

/** Memory seen as bytes and as words. */
export class WordBuffer {
  readonly bytes: Buffer;
  readonly words: Int32Array;
  /** For big-endian fields. Buffer's methods cost several times as much until V8 has optimized their caller. */
  readonly fields: DataView;

  constructor(length: number) {
    const memory = new ArrayBuffer(WORD * Math.ceil(length / WORD));
    this.bytes = Buffer.from(memory);
    this.words = new Int32Array(memory);
    this.fields = new DataView(memory);
  }

  /** A big-endian field of 64 bits. */
  numberAt(at: number): number {
    return this.fields.getUint32(at) * 2 ** 32 + this.fields.getUint32(at + WORD);
  }

  setNumber(at: number, value: number): void {
    this.fields.setUint32(at, value / 2 ** 32);
    this.fields.setUint32(at + WORD, value);
  }

  /** Returns this buffer if it is long enough, otherwise a longer copy. */
  atLeast(length: number): WordBuffer {
    if (length <= this.bytes.length) return this;
    const longer = new WordBuffer(2 * length);
    longer.bytes.set(this.bytes);
    return longer;
  }
}

export class GossipRecords {
  /** By the index of the node. */
  #records = new WordBuffer(FIRST_CAPACITY * GOSSIP_ENTRY);
  /** Node index + 1, by hash of the ID, with open addressing. At most half full, so that probes are short and terminate. */
  #hashes = new Int32Array(4 * FIRST_CAPACITY);
  /** The index of the node that was found last. */
  #found = 0;

  /** `port`: the TLS client port if the bus uses TLS, otherwise the plain one. */
  set(node: ClusterNode, port: number, otherPort: number): void {
    const at = node.index * GOSSIP_ENTRY;
    this.#records = this.#records.atLeast(at + GOSSIP_ENTRY);
    const record = this.#records.bytes.subarray(at, at + GOSSIP_ENTRY);
    record.fill(0);
    record.write(node.id, Gossip.id, ID_BYTES, 'latin1');
    record.write(node.ip, Gossip.ip, IP_BYTES - 1, 'latin1');
    record.writeUInt16BE(port, Gossip.port);
    record.writeUInt16BE(node.busPort, Gossip.busPort);
    record.writeUInt16BE(otherPort, Gossip.otherPort);
  }

  /** Writes the nodes' gossip entries from byte `start`, a multiple of four. */
  write(
    { words, fields }: WordBuffer,
    start: number,
    nodes: readonly ClusterNode[],
    wallOffset: number,
  ): void {
    // Most of them are neighbours in the table, so their records are copied in runs.
    for (let first = 0, end = 1; first < nodes.length; first = end++) {
      const { index } = nodes[first]!;
      while (end < nodes.length && nodes[end]!.index === index + end - first) end++;
      const run = this.#records.words.subarray(index * ENTRY_WORDS, (index + end - first) * ENTRY_WORDS);
      words.set(run, start / WORD + first * ENTRY_WORDS);
    }
    for (let i = 0, at = start; i < nodes.length; i++, at += GOSSIP_ENTRY) {
      const node = nodes[i]!;
      if (node.pingSent !== 0)
        fields.setUint32(at + Gossip.pingSent, unixTime(node.pingSent, wallOffset) / 1000);
      fields.setUint32(at + Gossip.pongReceived, unixTime(node.pongReceived, wallOffset) / 1000);
      fields.setUint16(at + Gossip.flags, node.flags);
    }
  }

  // ------------------------------------------------------------------ by id

  /** The index of the node whose id is at byte `at`, a multiple of four; -1: it is not known. */
  find(message: WordBuffer, at: number): number {
    const { words } = message;
    const place = at / WORD;
    // Try the next index first: nodes that are adjacent in the sender's table are mostly adjacent in ours.
    if (this.#isAt(this.#found + 1, words, place)) return ++this.#found;
    const mask = this.#hashes.length - 1;
    for (let probe = hash(words, place) & mask; ; probe = (probe + 1) & mask) {
      const index = this.#hashes[probe]! - 1;
      if (index < 0) return index;
      if (!this.#isAt(index, words, place)) continue;
      this.#found = index;
      return index;
    }
  }

  isAt(message: WordBuffer, at: number, node: ClusterNode): boolean {
    return this.#isAt(node.index, message.words, at / WORD);
  }

  #isAt(index: number, words: Int32Array, place: number): boolean {
    const from = index * ENTRY_WORDS;
    const ours = this.#records.words;
    for (let i = 0; i < ID_WORDS; i++) if (ours[from + i] !== words[place + i]) return false;
    return true;
  }

  /** `nodes` lists all nodes, including the new one. */
  added(node: ClusterNode, nodes: readonly ClusterNode[]): void {
    if (2 * nodes.length <= this.#hashes.length) this.#enter(node);
    else this.changed(nodes);
  }

  /** `nodes` lists the remaining nodes. */
  removed(node: ClusterNode, nodes: readonly ClusterNode[]): void {
    this.#records.words.fill(0, node.index * ENTRY_WORDS, (node.index + 1) * ENTRY_WORDS);
    this.changed(nodes);
  }

  /** Rebuilds the hash table after node IDs have changed. */
  changed(nodes: readonly ClusterNode[]): void {
    while (2 * nodes.length > this.#hashes.length) this.#hashes = new Int32Array(2 * this.#hashes.length);
    this.#hashes.fill(0);
    for (const node of nodes) this.#enter(node);
  }

  #enter(node: ClusterNode): void {
    const mask = this.#hashes.length - 1;
    let probe = hash(this.#records.words, node.index * ENTRY_WORDS) & mask;
    while (this.#hashes[probe] !== 0) probe = (probe + 1) & mask;
    this.#hashes[probe] = node.index + 1;
  }
}

/** Hashes only the first eight characters, because IDs are random. */
function hash(words: Int32Array, place: number): number {
  const value = Math.imul(words[place]!, 0x9e3779b1) + Math.imul(words[place + 1]!, 0x85ebca6b);
  return (value ^ (value >>> 15)) >>> 0;
}
