/** CLUSTER subcommands that would lose data or leave a node in an impossible role. */
import { expect, test } from 'vitest';
import { Flag } from '../../../src/bus/wire/wire.js';
import { RECOVERING } from '../../../src/cluster/gossip/failover/recovery.js';
import { Harness, id, saved, TIMEOUT } from './harness.js';

const MEMBERS = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16382], epoch: 3 },
  { name: 'r', of: 'a' },
] as const;

function restartedEmpty(): Harness {
  const harness = new Harness(saved('a', MEMBERS));
  harness.bus.loaded(0);
  harness.bus.settle();
  return harness;
}

test('a replica takes no slots', () => {
  const harness = Harness.up('r', MEMBERS);
  expect(harness.bus.commands.addSlots([16383])).toBe('Please use ADDSLOTS only with masters.');
  expect(harness.bus.table.owner(16383)).toBeNull();
});

test('a node in a handshake cannot be replicated under its temporary ID', () => {
  const harness = Harness.up('r', MEMBERS);
  harness.bus.commands.meet('10.0.0.99', 6379, 16379, 'test');
  const stranger = harness.bus.table.nodes.find((node) => node.is(Flag.handshake))!;
  expect(harness.bus.commands.replicate(stranger.id)).toBe(`Unknown node ${stranger.id}`);
  expect(harness.myself.primary?.id).toBe(id('a'));
});

test('a restarted primary keeps its slots while a replica may have their keys', () => {
  const { bus } = restartedEmpty();
  expect(bus.commands.reset(false, 'test')).toBe(RECOVERING);
  expect(bus.commands.flushSlots()).toBe(RECOVERING);
  expect(bus.commands.delSlots([0])).toBe(RECOVERING);
  expect(bus.myself.slots.count).toBe(5001);
});

test('a restarted primary that reaches no other node can be reset', () => {
  const harness = restartedEmpty();
  harness.pass(2 * TIMEOUT);
  expect(harness.bus.recovering).toBe(true);
  expect(harness.bus.commands.reset(true, 'test')).toBeNull();
});
