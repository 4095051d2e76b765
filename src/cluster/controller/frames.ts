/** The controller's messages on the bus: JSON in MODULE messages with the light header. Other servers close a link that begins with one. */
import { lightHeader, moduleBody } from '../wire/codec.js';
import { Field, KVASIR_MODULE, KvasirEvent, LIGHT, LIGHT_HEADER, MessageType } from '../wire/wire.js';
import { parseAs } from './guards.js';
import type { Envelope } from './node/messages.js';
import { isEnvelope } from './shapes.js';

/** The module ID, the payload's length and the event. */
const MODULE_HEADER = 13;
const PAYLOAD_AT = LIGHT_HEADER + MODULE_HEADER;

/** `publisher`: the link carries only published messages from here on. */
export type FrameKind = 'controller' | 'publisher';

export function lightMessage(type: number, body: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(LIGHT_HEADER + body.length);
  lightHeader(bytes, type, bytes.length);
  bytes.set(body, LIGHT_HEADER);
  return bytes;
}

export function encodeFrame(envelope: Envelope, kind: FrameKind = 'controller'): Buffer {
  const payload = Buffer.from(JSON.stringify(envelope));
  return lightMessage(MessageType.module, moduleBody(KVASIR_MODULE, KvasirEvent[kind], payload));
}

/** Null for any other message of the bus. */
export function frameKind(bytes: Buffer): FrameKind | null {
  if (bytes.length < PAYLOAD_AT || bytes.readUInt16BE(Field.type) !== (MessageType.module | LIGHT))
    return null;
  if (bytes.readBigUInt64LE(LIGHT_HEADER) !== KVASIR_MODULE) return null;
  const event = bytes[PAYLOAD_AT - 1];
  return event === KvasirEvent.controller
    ? 'controller'
    : event === KvasirEvent.publisher
      ? 'publisher'
      : null;
}

/** Null if the message is malformed, or of a type that this release does not know. */
export function decodeFrame(bytes: Buffer): Envelope | null {
  return parseAs(isEnvelope, bytes.toString('utf8', PAYLOAD_AT));
}
