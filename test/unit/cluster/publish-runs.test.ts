/** The fast path for pub/sub messages has the same effects as the general one. */

import { expect, test } from 'vitest';
import { lightHeader } from '../../../src/bus/wire/codec.js';
import { Framer } from '../../../src/bus/wire/framer.js';
import { LIGHT_HEADER, MessageType } from '../../../src/bus/wire/wire.js';
import { publishBody } from '../../support/bus-messages.js';
import { Harness } from './harness.js';

function light(type: number, channel: string, message: string) {
  const bytes = Buffer.concat([
    Buffer.alloc(LIGHT_HEADER),
    publishBody(Buffer.from(channel), Buffer.from(message)),
  ]);
  lightHeader(bytes, type, bytes.length);
  return bytes;
}

const STREAM = Buffer.concat([
  light(MessageType.publish, 'news', 'rain'),
  light(MessageType.publishshard, 'shard', 'sun'),
  light(MessageType.publish, '', ''),
]);

/** Returns the number of bytes that took the fast path. */
function compare(chunks: Buffer[], prepare = (_: Harness) => {}) {
  let taken = 0;
  const [general, fast] = [false, true].map((isFast) => {
    const harness = Harness.up('a', [{ name: 'a', slots: [0, 16383], epoch: 1 }, { name: 'b' }]);
    prepare(harness);
    harness.now += 50;
    const link = harness.links.get('b')!.in;
    const takeMessage = (bytes: Buffer) => {
      harness.bus.received(link, bytes);
      return !link.closed;
    };
    const takeRun = (bytes: Buffer) => {
      const length = isFast ? harness.bus.receivedPublishes(link, bytes) : 0;
      taken += length;
      return length;
    };
    const framer = new Framer();
    const sound = chunks.map((chunk) => framer.push(chunk, takeMessage, takeRun));
    return [sound, harness.done, harness.log, harness.bus.stats, harness.node('b').dataReceived];
  });
  expect(fast).toEqual(general);
  return taken;
}

test('wherever the stream is cut', () => {
  expect(compare([STREAM])).toBe(STREAM.length);
  for (let at = 1; at < STREAM.length; at++) compare([STREAM.subarray(0, at), STREAM.subarray(at)]);
});

test('whichever byte is damaged', () => {
  for (let at = 0; at < STREAM.length; at++)
    for (const bit of [1, 128]) compare([Buffer.from(STREAM).fill(STREAM[at]! ^ bit, at, at + 1)]);
});

test.each<[string, (harness: Harness) => void]>([
  ['from an unknown node', ({ links }) => (links.get('b')!.in.node = null)],
  ['on a closed link', ({ bus, links }) => bus.linkDown(links.get('b')!.in)],
  ['with a drop filter', ({ bus }) => (bus.debug.dropType = MessageType.publish)],
])('%s', (_, prepare) => {
  expect(compare([STREAM], prepare)).toBe(0);
});
