/**
 * Encodes and decodes cluster bus messages (wire.ts, extensions.ts).
 *
 * Decoding never throws: invalid input yields the reason, worded as Valkey logs it. Gossip entries are decoded on demand
 * (node-table.ts), because a ping in a large cluster carries hundreds of them.
 */
import { addressOrNone } from '../../base/announced.js';
import { type ExtensionSpan, scanExtensions, text } from './extensions.js';
import {
  BITMAP_BYTES,
  Field,
  FULL_HEADER,
  GOSSIP_ENTRY,
  Gossip,
  ID_BYTES,
  IP_BYTES,
  LIGHT,
  LIGHT_HEADER,
  MessageFlag,
  MessageType,
  messageName,
  SIGNATURE,
  VERSION,
} from './wire.js';

/** The sender's state, included in every message except light ones. */
export interface Header {
  readonly currentEpoch: number;
  /** The config epoch of the sender, or of its primary. */
  readonly configEpoch: number;
  /** The sender's replication offset. */
  readonly offset: number;
  readonly sender: string;
  /** 2048 bytes: the slots of the sender, or of its primary. */
  readonly slots: Uint8Array;
  /** null if the sender is a primary. */
  readonly replicaOf: string | null;
  /** '': use the connection's peer address. */
  readonly ip: string;
  /** The TLS client port if the bus uses TLS, otherwise the plain one. */
  readonly port: number;
  readonly otherPort: number;
  readonly busPort: number;
  readonly flags: number;
  /** The cluster state as the sender sees it. 0: ok, 1: fail. */
  readonly state: number;
  readonly messageFlags: number;
}

export type Body =
  | {
      readonly kind: 'ping' | 'pong' | 'meet';
      readonly gossip: Buffer;
      readonly extensions: readonly ExtensionSpan[];
    }
  /** `about` is not validated as a node ID. */
  | { readonly kind: 'fail'; readonly about: string }
  | { readonly kind: 'publish' | 'publishshard'; readonly channel: Buffer; readonly message: Buffer }
  | { readonly kind: 'auth-req' | 'auth-ack' | 'mfstart' }
  | {
      readonly kind: 'update';
      readonly configEpoch: number;
      readonly about: string;
      readonly slots: Uint8Array;
    }
  | { readonly kind: 'module'; readonly module: bigint; readonly event: number; readonly payload: Buffer }
  | { readonly kind: 'unknown' };

export interface Message {
  readonly type: number;
  /** null for a light message, whose sender is identified by the link. */
  readonly header: Header | null;
  readonly body: Body;
  /** The whole message. Gossip and extensions refer to ranges of it. */
  readonly bytes: Buffer;
}

export type Decoded =
  | { readonly ok: true; readonly message: Message }
  /** `reason`: the log line; '' where Valkey logs nothing. */
  | {
      readonly ok: false;
      readonly type: number;
      readonly reason: string;
      readonly level: 'notice' | 'warning';
    };

/** Decodes one complete message from the framer. */
export function decode(bytes: Buffer): Decoded {
  const rawType = bytes.length >= LIGHT_HEADER ? bytes.readUInt16BE(Field.type) : 0;
  const light = (rawType & LIGHT) !== 0;
  const type = rawType & ~LIGHT;
  const invalid = (reason: string, level: 'notice' | 'warning' = 'warning'): Decoded => ({
    ok: false,
    type,
    reason,
    level,
  });
  const name = messageName(type);
  if (
    light &&
    type !== MessageType.publish &&
    type !== MessageType.publishshard &&
    type !== MessageType.module
  ) {
    const what = `Packet of type '${name}' (${type})`;
    return invalid(`${what} does not support light cluster header. Marking packet as invalid.`, 'notice');
  }
  const head = light ? LIGHT_HEADER : FULL_HEADER;
  if (bytes.length < head || bytes.readUInt16BE(Field.version) !== VERSION) return invalid('');
  const header = light ? null : decodeHeader(bytes);
  if (header !== null && !plausible(header))
    return invalid(`Received invalid ${name} packet with impossible epochs`);
  const exceeds = (what: string) => invalid(`Received invalid ${name} packet with ${what} (${bytes.length})`);
  const done = (body: Body, expected: number): Decoded =>
    bytes.length === expected
      ? { ok: true, message: { type, header, body, bytes } }
      : invalid(`Received invalid ${name} packet of length ${bytes.length} but expected length ${expected}`);

  switch (type) {
    case MessageType.ping:
    case MessageType.pong:
    case MessageType.meet: {
      const count = bytes.readUInt16BE(Field.count);
      const end = head + count * GOSSIP_ENTRY;
      if (bytes.length < end) return exceeds(`gossip count ${count} that exceeds total packet length`);
      const hasExtensions = (header!.messageFlags & MessageFlag.extensions) !== 0;
      const found = scanExtensions(bytes, end, hasExtensions ? bytes.readUInt16BE(Field.extensions) : 0);
      if ('broken' in found) {
        return found.broken === 'padding'
          ? invalid(`Received a ${name} packet without proper padding (${found.length} bytes)`)
          : exceeds('extension data that exceeds total packet length');
      }
      const kind = name as 'ping' | 'pong' | 'meet';
      return done({ kind, gossip: bytes.subarray(head, end), extensions: found.spans }, found.rest);
    }
    case MessageType.fail:
      if (bytes.length < head + ID_BYTES) return done({ kind: 'unknown' }, head + ID_BYTES);
      return done({ kind: 'fail', about: bytes.toString('latin1', head, head + ID_BYTES) }, head + ID_BYTES);
    case MessageType.publish:
    case MessageType.publishshard: {
      const at = head + 8;
      if (bytes.length < at) return exceeds('channel length that exceeds total packet length');
      const middle = at + bytes.readUInt32BE(head);
      if (bytes.length < middle) return exceeds('channel length that exceeds total packet length');
      const end = middle + bytes.readUInt32BE(head + 4);
      if (bytes.length < end) return exceeds('message length that exceeds total packet length');
      const kind = type === MessageType.publish ? 'publish' : 'publishshard';
      return done({ kind, channel: bytes.subarray(at, middle), message: bytes.subarray(middle, end) }, end);
    }
    case MessageType.authRequest:
      return done({ kind: 'auth-req' }, head);
    case MessageType.authAck:
      return done({ kind: 'auth-ack' }, head);
    case MessageType.mfstart:
      return done({ kind: 'mfstart' }, head);
    case MessageType.update: {
      const end = head + 8 + ID_BYTES + BITMAP_BYTES;
      if (bytes.length < end) return done({ kind: 'unknown' }, end);
      const configEpoch = readNumber(bytes, head);
      if (!Number.isSafeInteger(configEpoch))
        return invalid(`Received invalid ${name} packet with impossible epochs`);
      const about = bytes.toString('latin1', head + 8, head + 8 + ID_BYTES);
      return done(
        { kind: 'update', configEpoch, about, slots: bytes.subarray(head + 8 + ID_BYTES, end) },
        end,
      );
    }
    case MessageType.module: {
      const at = head + 13;
      if (bytes.length < at) return exceeds('module payload length that exceeds total packet length');
      const end = at + bytes.readUInt32BE(head + 8);
      if (bytes.length < end) return exceeds('module payload length that exceeds total packet length');
      // The module ID is sent in host byte order.
      const module = bytes.readBigUInt64LE(head);
      return done(
        { kind: 'module', module, event: bytes[head + 12]!, payload: bytes.subarray(at, end) },
        end,
      );
    }
    default:
      return done({ kind: 'unknown' }, bytes.length);
  }
}

/** Visits the leading messages that are complete, valid, light and of a PUBLISH type. Returns their total length. */
export function scanLightPublishes(
  bytes: Buffer,
  visit: (type: number, length: number, channelAt: number, messageAt: number, end: number) => void,
): number {
  const head = LIGHT_HEADER + 8;
  let at = 0;
  while (at + head <= bytes.length) {
    const type = bytes.readUInt16BE(at + Field.type) ^ LIGHT;
    if (type !== MessageType.publish && type !== MessageType.publishshard) break;
    if (bytes.readUInt32BE(at) !== SIGNATURE || bytes.readUInt16BE(at + Field.version) !== VERSION) break;
    const messageAt = at + head + bytes.readUInt32BE(at + LIGHT_HEADER);
    const end = messageAt + bytes.readUInt32BE(at + LIGHT_HEADER + 4);
    if (end > bytes.length || end - at !== bytes.readUInt32BE(at + Field.length)) break;
    visit(type, end - at, at + head, messageAt, end);
    at = end;
  }
  return at;
}

function decodeHeader(bytes: Buffer): Header {
  return {
    currentEpoch: readNumber(bytes, Field.currentEpoch),
    configEpoch: readNumber(bytes, Field.configEpoch),
    offset: readNumber(bytes, Field.offset),
    sender: bytes.toString('latin1', Field.sender, Field.sender + ID_BYTES),
    slots: bytes.subarray(Field.slots, Field.slots + BITMAP_BYTES),
    replicaOf:
      bytes[Field.replicaOf] === 0
        ? null
        : bytes.toString('latin1', Field.replicaOf, Field.replicaOf + ID_BYTES),
    ip: addressOrNone(text(bytes, Field.ip, Field.ip + IP_BYTES - 1)),
    port: bytes.readUInt16BE(Field.port),
    otherPort: bytes.readUInt16BE(Field.otherPort),
    busPort: bytes.readUInt16BE(Field.busPort),
    flags: bytes.readUInt16BE(Field.flags),
    state: bytes[Field.state]!,
    messageFlags: bytes.readUIntLE(Field.messageFlags, 3),
  };
}

/** Epochs only grow by increments, so an epoch beyond the safe integer range is invalid. */
function plausible(header: Header): boolean {
  return Number.isSafeInteger(header.currentEpoch) && Number.isSafeInteger(header.configEpoch);
}

function readNumber(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at) * 2 ** 32 + bytes.readUInt32BE(at + 4);
}

/** `value` is an integer below 2^53. */
function writeNumber(bytes: Buffer, value: number, at: number): void {
  bytes.writeUInt32BE(Math.floor(value / 2 ** 32), at);
  bytes.writeUInt32BE(value >>> 0, at + 4);
}

/** Writes the full header of a message of `length` bytes. `slots` fills in the bitmap. */
export function writeHeader(
  target: Buffer,
  type: number,
  length: number,
  header: Omit<Header, 'slots'> & { readonly slots: { writeTo(target: Uint8Array, at: number): void } },
): void {
  target.fill(0, 0, FULL_HEADER);
  writePrefix(target, type, length);
  target.writeUInt16BE(header.port, Field.port);
  writeNumber(target, header.currentEpoch, Field.currentEpoch);
  writeNumber(target, header.configEpoch, Field.configEpoch);
  writeNumber(target, header.offset, Field.offset);
  writeShortText(target, header.sender, Field.sender, ID_BYTES);
  header.slots.writeTo(target, Field.slots);
  if (header.replicaOf !== null) writeShortText(target, header.replicaOf, Field.replicaOf, ID_BYTES);
  writeShortText(target, header.ip, Field.ip, IP_BYTES - 1);
  target.writeUInt16BE(header.otherPort, Field.otherPort);
  target.writeUInt16BE(header.busPort, Field.busPort);
  target.writeUInt16BE(header.flags, Field.flags);
  target[Field.state] = header.state;
  target.writeUIntLE(header.messageFlags, Field.messageFlags, 3);
}

/**
 * Writes `value` as latin1. For a few dozen bytes, a loop is faster than the native call of Buffer.write().
 */
function writeShortText(target: Buffer, value: string, at: number, maxBytes: number): void {
  const length = Math.min(value.length, maxBytes);
  for (let i = 0; i < length; i++) target[at + i] = value.charCodeAt(i);
}

function writePrefix(target: Buffer, type: number, length: number): void {
  target.writeUInt32BE(SIGNATURE, 0);
  target.writeUInt32BE(length, Field.length);
  target.writeUInt16BE(VERSION, Field.version);
  target.writeUInt16BE(type, Field.type);
}

/** Writes the gossip and extension counts of a ping. Call after writeHeader(). */
export function writeCounts(target: Buffer, gossip: number, extensions: number): void {
  target.writeUInt16BE(gossip, Field.count);
  target.writeUInt16BE(extensions, Field.extensions);
}

export function lightHeader(target: Buffer, type: number, length: number): void {
  target.fill(0, 0, LIGHT_HEADER);
  writePrefix(target, type | LIGHT, length);
}

/** A whole light PUBLISH or PUBLISHSHARD, in a buffer from `allocate`. The strings are latin1 bytes. */
export function lightPublish(
  type: number,
  channel: string,
  message: string,
  allocate: (length: number) => Buffer,
): Buffer {
  const channelAt = LIGHT_HEADER + 8;
  const bytes = allocate(channelAt + channel.length + message.length);
  lightHeader(bytes, type, bytes.length);
  bytes.writeUInt32BE(channel.length, LIGHT_HEADER);
  bytes.writeUInt32BE(message.length, LIGHT_HEADER + 4);
  bytes.write(channel, channelAt, 'latin1');
  bytes.write(message, channelAt + channel.length, 'latin1');
  return bytes;
}

/** The module ID, the payload's length and the event. */
export const MODULE_HEADER = 13;

/** `body` has room for the header, followed by the payload. */
export function writeModuleHeader(body: Buffer, module: bigint, event: number): void {
  body.writeBigUInt64LE(module, 0);
  body.writeUInt32BE(body.length - MODULE_HEADER, 8);
  body[12] = event;
}

export function moduleBody(module: bigint, event: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(MODULE_HEADER + payload.length);
  writeModuleHeader(bytes, module, event);
  bytes.set(payload, MODULE_HEADER);
  return bytes;
}

export function updateBody(configEpoch: number, about: string, slots: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(8 + ID_BYTES + BITMAP_BYTES);
  writeNumber(bytes, configEpoch, 0);
  bytes.write(about, 8, 'latin1');
  bytes.set(slots, 8 + ID_BYTES);
  return bytes;
}

export interface GossipEntry {
  readonly id: string;
  /** Unix time in seconds; 0 if no ping is outstanding. */
  readonly pingSent: number;
  readonly pongReceived: number;
  readonly ip: string;
  readonly port: number;
  readonly otherPort: number;
  readonly busPort: number;
  readonly flags: number;
}

export function decodeGossip(gossip: Buffer, index: number): GossipEntry {
  const at = index * GOSSIP_ENTRY;
  return {
    id: gossip.toString('latin1', at, at + ID_BYTES),
    pingSent: gossip.readUInt32BE(at + Gossip.pingSent),
    pongReceived: gossip.readUInt32BE(at + Gossip.pongReceived),
    ip: addressOrNone(text(gossip, at + Gossip.ip, at + Gossip.ip + IP_BYTES - 1)),
    port: gossip.readUInt16BE(at + Gossip.port),
    otherPort: gossip.readUInt16BE(at + Gossip.otherPort),
    busPort: gossip.readUInt16BE(at + Gossip.busPort),
    flags: gossip.readUInt16BE(at + Gossip.flags),
  };
}
