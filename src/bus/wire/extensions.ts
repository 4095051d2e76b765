/** The extensions that follow the gossip in PING, PONG and MEET: names, client addresses, forgotten nodes, the shard ID. */
import { type Announced, NOTHING_ANNOUNCED } from '../../base/announced.js';
import { ExtensionType, ID_BYTES, isNodeIdAt } from './wire.js';

export interface Extensions {
  readonly announced: Announced;
  /** ttl in seconds. */
  readonly forgotten: readonly { readonly id: string; readonly ttl: number }[];
  /** null for an old node without shard support. */
  readonly shardId: string | null;
  /** cluster-replica-priority; absent: 0. */
  readonly replicaPriority?: number;
}

const STRINGS = [
  [ExtensionType.hostname, 'hostname'],
  [ExtensionType.nodename, 'nodename'],
  [ExtensionType.clientIpv4, 'clientIpv4'],
  [ExtensionType.clientIpv6, 'clientIpv6'],
  [ExtensionType.availabilityZone, 'availabilityZone'],
] as const;
const PORTS = [
  [ExtensionType.clientPort, 'clientPort'],
  [ExtensionType.clientTlsPort, 'clientTlsPort'],
] as const;
/** The order on the wire; forgotten nodes, the shard and the priority come after them. */
const ANNOUNCED = [...STRINGS.slice(0, 4), ...PORTS, ...STRINGS.slice(4)];

const HEAD = 8;

function padded(length: number): number {
  return HEAD + ((length + 7) & ~7);
}

/** The bytes that follow the gossip, and the number of extensions in them. */
export interface EncodedExtensions {
  readonly bytes: Buffer;
  readonly count: number;
}

export function encodeExtensions(extensions: Extensions): EncodedExtensions {
  const parts: Buffer[] = [];
  const part = (type: number, length: number): Buffer => {
    const bytes = Buffer.alloc(padded(length));
    bytes.writeUInt32BE(bytes.length, 0);
    bytes.writeUInt16BE(type, 4);
    parts.push(bytes);
    return bytes;
  };
  for (const [type, name] of ANNOUNCED) {
    const value = extensions.announced[name];
    if (typeof value === 'number') {
      if (value !== 0) part(type, 2).writeUInt16BE(value, HEAD);
    } else if (value !== '') {
      part(type, value.length + 1).write(value, HEAD, 'latin1');
    }
  }
  for (const { id, ttl } of extensions.forgotten) {
    const bytes = part(ExtensionType.forgotten, ID_BYTES + 8);
    bytes.write(id, HEAD, 'latin1');
    bytes.writeBigUInt64BE(BigInt(ttl), HEAD + ID_BYTES);
  }
  if (extensions.shardId !== null)
    part(ExtensionType.shardId, ID_BYTES).write(extensions.shardId, HEAD, 'latin1');
  if (extensions.replicaPriority)
    part(ExtensionType.replicaPriority, 4).writeUInt32BE(extensions.replicaPriority, HEAD);
  return { bytes: Buffer.concat(parts), count: parts.length };
}

/** The extensions of one node that has forgotten no other. They are encoded again only after a change. */
export class ExtensionCache {
  #values: Extensions | null = null;
  #encoded!: EncodedExtensions;

  encode(announced: Announced, shardId: string, replicaPriority: number): EncodedExtensions {
    const last = this.#values;
    if (
      last?.announced !== announced ||
      last.shardId !== shardId ||
      last.replicaPriority !== replicaPriority
    ) {
      this.#values = { announced, forgotten: [], shardId, replicaPriority };
      this.#encoded = encodeExtensions(this.#values);
    }
    return this.#encoded;
  }
}

/** One extension's payload. The offsets are relative to the message. */
export interface ExtensionSpan {
  readonly type: number;
  readonly at: number;
  readonly end: number;
}

/**
 * Locates the extensions between `at` and the end of a message. `rest` is the offset after the last one. `broken` gives the
 * reason for an invalid message: `long`, an extension overruns the message; `padding`, a length is not a multiple of eight;
 * `content`, an extension is too short or invalid for its type.
 */
export function scanExtensions(
  message: Buffer,
  at: number,
  count: number,
):
  | { spans: ExtensionSpan[]; rest: number }
  | { broken: 'long' | 'content' }
  | { broken: 'padding'; length: number } {
  const spans: ExtensionSpan[] = [];
  let rest = at;
  for (let i = 0; i < count; i++) {
    if (message.length - rest < HEAD) return { broken: 'long' };
    const length = message.readUInt32BE(rest);
    if (length % 8 !== 0) return { broken: 'padding', length };
    if (message.length - rest < length) return { broken: 'long' };
    if (length < HEAD) return { broken: 'content' };
    const span = { type: message.readUInt16BE(rest + 4), at: rest + HEAD, end: rest + length };
    if (!holds(message, span)) return { broken: 'content' };
    spans.push(span);
    rest += length;
  }
  return { spans, rest };
}

function holds(message: Buffer, { type, at, end }: ExtensionSpan): boolean {
  switch (type) {
    case ExtensionType.forgotten:
      return end - at >= ID_BYTES + 8;
    case ExtensionType.shardId:
      return end - at >= ID_BYTES && isNodeIdAt(message, at);
    case ExtensionType.clientPort:
    case ExtensionType.clientTlsPort:
      return end - at >= 2;
    case ExtensionType.replicaPriority:
      return end - at >= 4;
    default:
      // A string must be NUL-terminated within its extension. Unknown types are not validated.
      return !STRINGS.some(([known]) => known === type) || message.subarray(at, end).includes(0);
  }
}

/** Decodes the extensions at `spans`. `unknown` lists unrecognized types, for the log. */
export function decodeExtensions(
  message: Buffer,
  spans: readonly ExtensionSpan[],
): { extensions: Extensions; unknown: number[] } {
  const announced: { -readonly [K in keyof Announced]: Announced[K] } = { ...NOTHING_ANNOUNCED };
  const forgotten: { id: string; ttl: number }[] = [];
  let shardId: string | null = null;
  const priority: { replicaPriority?: number } = {};
  const unknown: number[] = [];
  for (const { type, at, end } of spans) {
    const string = STRINGS.find(([known]) => known === type);
    const port = PORTS.find(([known]) => known === type);
    if (string !== undefined) {
      announced[string[1]] = text(message, at, end);
    } else if (port !== undefined) {
      announced[port[1]] = message.readUInt16BE(at);
    } else if (type === ExtensionType.forgotten) {
      const ttl = message.readBigUInt64BE(at + ID_BYTES);
      forgotten.push({ id: message.toString('latin1', at, at + ID_BYTES), ttl: Number(ttl) });
    } else if (type === ExtensionType.shardId) {
      shardId = message.toString('latin1', at, at + ID_BYTES);
    } else if (type === ExtensionType.replicaPriority) {
      priority.replicaPriority = message.readUInt32BE(at);
    } else {
      unknown.push(type);
    }
  }
  return { extensions: { announced, forgotten, shardId, ...priority }, unknown };
}

/** Up to the first NUL. */
export function text(bytes: Buffer, at: number, end: number): string {
  if (bytes[at] === 0) return '';
  const nul = bytes.indexOf(0, at);
  return bytes.toString('latin1', at, nul >= 0 && nul < end ? nul : end);
}
