/** Builds messages of the cluster bus, as another node would. */
import { lightHeader } from '../../src/bus/wire/codec.js';
import { LIGHT_HEADER } from '../../src/bus/wire/wire.js';

export function lightMessage(type: number, body: Uint8Array): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(LIGHT_HEADER), body]);
  lightHeader(bytes, type, bytes.length);
  return bytes;
}

export function publishBody(channel: Uint8Array, message: Uint8Array): Buffer {
  const lengths = Buffer.alloc(8);
  lengths.writeUInt32BE(channel.length, 0);
  lengths.writeUInt32BE(message.length, 4);
  return Buffer.concat([lengths, channel, message]);
}
