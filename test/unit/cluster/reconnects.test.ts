/** The messages that a node sends, and the state that it keeps, after lost links and restarts. */

import { expect, test } from 'vitest';
import { NOTHING_ANNOUNCED } from '../../../src/base/announced.js';
import { lightHeader, writeCounts } from '../../../src/bus/wire/codec.js';
import { Field, Flag, FULL_HEADER, LIGHT_HEADER, MessageType } from '../../../src/bus/wire/wire.js';
import type { Link } from '../../../src/cluster/view/node.js';
import { parseNodesConf } from '../../../src/cluster/view/nodes-conf.js';
import { publishBody } from '../../support/bus-messages.js';
import { Harness, id, TIMEOUT } from './harness.js';

const THIRDS = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
] as const;
const NAMED = { extensions: { announced: { ...NOTHING_ANNOUNCED, hostname: 'b.example' } } };

/** Drops the outbound link to b, and returns the next one, which is still connecting. */
function reconnect(harness: Harness): Link {
  harness.bus.linkDown(harness.node('b').link!);
  harness.pass(100);
  return harness.node('b').link!;
}

function restart(harness: Harness): Harness {
  const parsed = parseNodesConf(harness.bus.nodesConf(), false);
  if (!parsed.ok) throw new Error(parsed.reason);
  return new Harness(parsed.saved, { busPort: harness.settings.busPort });
}

test('no MEET goes to the address of a known node that has not answered there', () => {
  const harness = Harness.up('a', THIRDS);
  harness.bus.linkDown(harness.links.get('b')!.in);
  const link = reconnect(harness);
  harness.pass(3 * TIMEOUT);
  harness.bus.linkUp(link);
  harness.bus.linkUp(reconnect(harness));
  const sent = harness.sentTo('b');
  expect(sent).toContain('ping');
  expect(sent).not.toContain('meet');
});

test('an unanswered MEET to a known node is not repeated on a new link', () => {
  const harness = Harness.up('a', THIRDS);
  harness.bus.linkDown(harness.links.get('b')!.in);
  harness.pass(TIMEOUT);
  harness.pass(100, ['b']);
  expect(harness.sentTo('b')).toContain('meet');
  harness.bus.linkUp(reconnect(harness));
  expect(new Set(harness.sentTo('b'))).toEqual(new Set(['ping']));
});

test('a MODULE message has a full header until the new link is answered, whatever gossip says', () => {
  const harness = Harness.up('a', THIRDS);
  harness.receive('b', MessageType.pong);
  const link = reconnect(harness);
  harness.now += 1000;
  harness.receive('c', MessageType.pong, {
    gossip: [{ id: id('b'), pongReceived: Math.floor(harness.now / 1000) }],
  });
  expect(harness.node('b').pongReceived).toBeGreaterThanOrEqual(link.createdAt);
  const isLight = () => {
    harness.bus.sendModule(harness.node('b'), 1n, 1, Buffer.alloc(1));
    return harness.lastTo('b', 'module').header === null;
  };
  expect(isLight()).toBe(false);
  harness.bus.linkUp(link);
  harness.bus.received(link, harness.bytes('b', MessageType.pong));
  expect(isLight()).toBe(true);
});

test("a restarted node's first PING, which has no extensions, does not erase its hostname", () => {
  const harness = Harness.up('a', THIRDS);
  harness.receiveInbound('b', MessageType.ping, NAMED);
  const bare = harness.bytes('b', MessageType.ping).subarray(0, FULL_HEADER);
  bare.writeUInt32BE(FULL_HEADER, Field.length);
  writeCounts(bare, 0, 0);
  harness.bus.received(harness.links.get('b')!.in, bare);
  expect(harness.node('b').announced.hostname).toBe('b.example');
  harness.receiveInbound('b', MessageType.ping, { extensions: { announced: NOTHING_ANNOUNCED } });
  expect(harness.node('b').announced.hostname).toBe('');
});

test('a node that lost its address is probed at its former bus port after a restart', () => {
  const before = Harness.up('a', THIRDS, { busPort: 17000 });
  before.receiveInbound('b', MessageType.ping, NAMED);
  before.receive('b', MessageType.pong, { sender: id('x') });
  const harness = restart(restart(before));
  expect(harness.node('b').is(Flag.noaddr)).toBe(true);
  expect(harness.node('b').busPort).toBe(0);
  harness.pass(1200);
  harness.bus.resolved(id('b'), ['10.0.1.2']);
  expect(harness.node('b').formerBusPort).toBe(16379);
  expect(harness.connecting.at(-1)).toMatchObject({ probe: true, peerIp: '10.0.1.2' });
});

test.each(['RESET', 'FLUSHSLOTS'])('slots on offer do not come back after %s and a restart', (command) => {
  const harness = Harness.up('a', THIRDS);
  harness.bus.handover.offer([[5, 6]], harness.node('b'));
  const { commands } = harness.bus;
  expect(command === 'RESET' ? commands.reset(false, 'me') : commands.flushSlots()).toBeNull();
  expect(restart(harness).myself.slots.count).toBe(0);
});

test('a light PUBLISH is delivered if gossip has introduced its sender since the last ping', () => {
  const harness = Harness.up('a', THIRDS);
  const link = harness.bus.accepted('10.0.0.99', '10.0.0.1', null);
  harness.bus.received(link, harness.bytes('z', MessageType.ping));
  harness.receive('b', MessageType.pong, { gossip: [{ id: id('z') }] });
  const body = publishBody(Buffer.from('channel'), Buffer.from('text'));
  const message = Buffer.concat([Buffer.alloc(LIGHT_HEADER), body]);
  lightHeader(message, MessageType.publish, message.length);
  harness.bus.received(link, message);
  expect(harness.done).toEqual(['publish channel text']);
  expect(harness.node('z').inbound).toBe(link);
});

test.each([
  [4_500_000, true, false],
  [5_500_000, true, true],
  [1_500_000, false, true],
])('a send buffer limit of 1 MB, with %i unsent bytes (published: %s)', (bytes, isPublished, isClosed) => {
  const harness = Harness.up('a', THIRDS, { sendBufferLimit: 1_000_000 });
  const { link } = harness.node('b');
  harness.buffered = bytes;
  harness.backlog = isPublished ? { bytes, age: 0, sinceDrain: 0 } : null;
  harness.pass(100);
  expect(link!.closed).toBe(isClosed);
});
