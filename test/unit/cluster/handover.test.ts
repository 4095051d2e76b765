import { expect, test } from 'vitest';
import { Flag, Gossip, MessageType } from '../../../src/bus/wire/wire.js';
import { parseNodesConf } from '../../../src/cluster/view/nodes-conf.js';
import { bitmapHas } from '../../../src/cluster/view/slot-set.js';
import { Harness, id, slotRange } from './harness.js';

const CLUSTER = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
  { name: 'r', of: 'a' },
] as const;

function restarted(harness: Harness): Harness {
  const parsed = parseNodesConf(harness.bus.nodesConf(), false);
  if (!parsed.ok) throw new Error(parsed.reason);
  return new Harness(parsed.saved);
}

function offer(harness: Harness): string | null {
  const obstacle = harness.bus.handover.offer([[0, 0]], harness.node('b'));
  harness.bus.settle();
  return obstacle;
}

test('a grant waits until the replica has seen the offer, which other shards do not see', () => {
  const harness = Harness.up('a', CLUSTER);
  offer(harness);
  expect(offer(harness)).toContain(`replica ${id('r')} does not answer`);
  expect(bitmapHas(harness.lastTo('r', 'ping').header!.slots, 0)).toBe(false);
  harness.receive('r', MessageType.pong);
  expect(offer(harness)).toBeNull();
  harness.receiveInbound('c', MessageType.ping);
  expect(bitmapHas(harness.lastTo('c', 'pong').header!.slots, 0)).toBe(true);
  harness.bus.handover.revoke([[0, 0]]);
  expect(bitmapHas(harness.lastTo('r', 'pong').header!.slots, 0)).toBe(true);
});

test('a grant skips a failed replica only while a majority answers', () => {
  const harness = Harness.up('a', CLUSTER);
  harness.pass(100, ['r']);
  harness.node('r').flags |= Flag.fail;
  offer(harness);
  expect(offer(harness)).toBeNull();
  harness.pass(2 * harness.settings.nodeTimeout, ['b', 'c', 'r']);
  expect(offer(harness)).toContain(`replica ${id('r')} does not answer`);
});

test('a promoted source waits for a node that still replicates its predecessor', () => {
  const harness = Harness.up('r', [...CLUSTER, { name: 'f', of: 'a' }]);
  harness.bus.commands.failover('takeover', 'me');
  harness.node('b').currentEpoch = harness.myself.configEpoch;
  offer(harness);
  harness.receive('a', MessageType.pong, { replicaOf: id('r') });
  expect(offer(harness)).toContain(`replica ${id('f')} does not answer`);
});

test('an offered slot is in doubt after a restart of the source', () => {
  const harness = Harness.up('a', CLUSTER);
  offer(harness);
  const { bus } = restarted(harness);
  expect(bus.table.unclaimedOf(bus.myself)).toEqual([0]);
});

test('an offered slot is in doubt on a replica that restarts and takes over', () => {
  const harness = Harness.up('r', CLUSTER);
  harness.receive('a', MessageType.pong, { slots: slotRange(1, 5000) });
  const { bus } = restarted(harness);
  bus.commands.failover('takeover', 'me');
  expect(bus.table.unclaimedOf(bus.myself)).toEqual([0]);
});

test('a source follows its promoted replica, which does not claim the offered slot', () => {
  const harness = Harness.up('a', CLUSTER);
  offer(harness);
  harness.receive('r', MessageType.pong, { replicaOf: null, configEpoch: 4, slots: slotRange(1, 5000) });
  expect(harness.myself.primary).toBe(harness.node('r'));
  expect(harness.bus.table.unclaimedOf(harness.node('r'))).toEqual([0]);
});

test('a slot that a replaced primary imported after the failover can be assigned by hand', () => {
  const harness = Harness.up('r', CLUSTER);
  const { commands, table } = harness.bus;
  commands.failover('takeover', 'me');
  harness.receive('a', MessageType.pong, { configEpoch: 4, slots: slotRange(0, 5001) });
  harness.receive('a', MessageType.pong, { replicaOf: id('r'), configEpoch: harness.myself.configEpoch });
  expect([table.owner(5001), table.isUnclaimed(5001)]).toEqual([harness.node('a'), true]);
  expect(commands.setSlot(5001, { action: 'node', id: id('r') }, false)).toBeNull();
  expect([table.owner(5001), table.isUnclaimed(5001)]).toEqual([harness.myself, false]);
});

test('a restarted target with a partial import does not treat a slot in doubt as unassigned', () => {
  const before = Harness.up('b', CLUSTER);
  before.receive('a', MessageType.pong, { slots: slotRange(1, 5000) });
  const harness = restarted(before);
  harness.keys.set(0, 1);
  harness.bus.loaded();
  expect(harness.bus.table.owner(0)).toBe(harness.node('a'));
});

test('a step of the wall clock shows in gossip and replies, and fails no node', () => {
  const harness = Harness.up('a', CLUSTER);
  harness.wallOffset = 3_600_000;
  harness.pass(100);
  expect(harness.bus.table.pfail.size).toBe(0);
  expect(harness.bus.nodesConf()).toContain(` 0 ${harness.node('b').pongReceived + 3_600_000} 2 `);
  harness.receiveInbound('c', MessageType.ping);
  const { gossip } = harness.lastTo('c', 'pong').body as { gossip: Buffer };
  expect(gossip.readUInt32BE(Gossip.pongReceived) * 1000).toBeGreaterThan(harness.now + 3_500_000);
});
