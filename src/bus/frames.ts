/** The controller's messages on the bus: JSON in MODULE messages with the light header. Other servers close a link that begins with one. */

import { parseAs } from '../controller/guards.js';
import type { Image } from '../controller/metadata/state.js';
import type { Envelope } from '../controller/node/messages.js';
import { isEnvelope } from '../controller/shapes.js';
import { lightHeader, MODULE_HEADER, writeModuleHeader } from './wire/codec.js';
import {
  Field,
  ID_BYTES,
  KVASIR_MODULE,
  KvasirEvent,
  LIGHT,
  LIGHT_HEADER,
  MessageType,
} from './wire/wire.js';

const PAYLOAD_AT = LIGHT_HEADER + MODULE_HEADER;

/** `publisher`: the link carries only published messages from here on. */
export type FrameKind = 'controller' | 'publisher';

/** The JSON of entries, states and their records, which the leader sends to every node. They are immutable. */
const encoded = new WeakMap<object, Buffer>();

function shared<T extends object>(value: T, encode: (value: T) => Buffer): Buffer {
  let json = encoded.get(value);
  if (json === undefined) {
    json = encode(value);
    encoded.set(value, json);
  }
  return json;
}

/** The JSON of an object to which more members follow. */
const openObject = (value: object): string => `${JSON.stringify(value).slice(0, -1)},`;
const laterElement = (value: object): Buffer => Buffer.from(`,${JSON.stringify(value)}`);

function elements(values: readonly object[]): Buffer[] {
  const parts = values.map((value) => shared(value, laterElement));
  if (parts.length > 0) parts[0] = parts[0]!.subarray(1);
  return parts;
}

/** Most records are those of the previous state. */
function imageJson({ nodes, shards, ...rest }: Image): Buffer {
  return Buffer.concat([
    Buffer.from(`${openObject(rest)}"nodes":[`),
    ...elements(nodes),
    Buffer.from('],"shards":['),
    ...elements(shards),
    Buffer.from(']}'),
  ]);
}

function jsonOf(envelope: Envelope): Buffer[] {
  const { message } = envelope;
  const entries = message.type === 'update' ? message.entries : [];
  const image = message.type === 'update' || message.type === 'state' ? message.image : null;
  if (image === null && entries.length === 0) return [Buffer.from(JSON.stringify(envelope))];
  const sender = openObject({ ...envelope, message: undefined });
  const rest = openObject({ ...message, image: undefined, entries: undefined });
  return [
    Buffer.from(`${sender}"message":${rest}"image":`),
    image === null ? Buffer.from('null') : shared(image, imageJson),
    Buffer.from(',"entries":['),
    ...elements(entries),
    Buffer.from(']}}'),
  ];
}

/** Copies the payload only once, because it may be the whole state. */
function moduleMessage(event: number, payload: readonly Buffer[]): Buffer {
  const bytes = Buffer.concat([Buffer.allocUnsafe(PAYLOAD_AT), ...payload]);
  lightHeader(bytes, MessageType.module, bytes.length);
  writeModuleHeader(bytes.subarray(LIGHT_HEADER), KVASIR_MODULE, event);
  return bytes;
}

export function encodeFrame(envelope: Envelope, kind: FrameKind = 'controller'): Buffer {
  return moduleMessage(KvasirEvent[kind], jsonOf(envelope));
}

export function frameOf(event: number, value: object): Buffer {
  return moduleMessage(event, [Buffer.from(JSON.stringify(value))]);
}

function eventOf(bytes: Buffer): number | null {
  if (bytes.length < PAYLOAD_AT || bytes.readUInt16BE(Field.type) !== (MessageType.module | LIGHT))
    return null;
  return bytes.readBigUInt64LE(LIGHT_HEADER) === KVASIR_MODULE ? bytes[PAYLOAD_AT - 1]! : null;
}

/** Null unless the message has this event. */
export function payloadOf(bytes: Buffer, event: number): string | null {
  return eventOf(bytes) === event ? bytes.toString('utf8', PAYLOAD_AT) : null;
}

/** Null for any other message of the bus. */
export function frameKind(bytes: Buffer): FrameKind | null {
  const event = eventOf(bytes);
  return event === KvasirEvent.controller
    ? 'controller'
    : event === KvasirEvent.publisher
      ? 'publisher'
      : null;
}

/** The node that a message of gossip or of the controller names as its sender. Null for one that relies on its link. */
export function senderOf(bytes: Buffer): string | null {
  if (frameKind(bytes) !== null) return decodeFrame(bytes)?.from ?? '';
  const isLight = (bytes.readUInt16BE(Field.type) & LIGHT) !== 0;
  return isLight ? null : bytes.toString('latin1', Field.sender, Field.sender + ID_BYTES);
}

/** Null if the message is malformed, or of a type that this release does not know. */
export function decodeFrame(bytes: Buffer): Envelope | null {
  return parseAs(isEnvelope, bytes.toString('utf8', PAYLOAD_AT));
}
