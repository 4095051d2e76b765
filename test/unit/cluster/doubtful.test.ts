import { describe, expect, test } from 'vitest';
import { updateBody } from '../../../src/bus/wire/codec.js';
import { MessageFlag, MessageType } from '../../../src/bus/wire/wire.js';
import { parseNodesConf } from '../../../src/cluster/view/nodes-conf.js';
import { Harness, id, saved, slotRange } from './harness.js';

const CLUSTER = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
  { name: 'r', of: 'a' },
] as const;
const TIMEOUT = 1000;

function bitmap(first: number, last: number): Buffer {
  const bytes = Buffer.alloc(2048);
  slotRange(first, last).writeTo(bytes, 0);
  return bytes;
}

/** r has taken over from a, which had just stopped claiming slot 7. */
function inDoubt(): Harness {
  const harness = Harness.up('r', CLUSTER, { manualFailoverTimeout: TIMEOUT });
  const slots = slotRange(0, 5000);
  slots.delete(7);
  harness.receive('a', MessageType.pong, { slots });
  harness.keys.set(7, 1);
  harness.bus.commands.failover('takeover', 'me');
  harness.bus.settle();
  return harness;
}

const claimed = (harness: Harness) => {
  const { slots } = harness.lastTo('b', 'pong').header!;
  return [6, 7, 8].filter((slot) => (slots[slot >> 3]! & (1 << (slot & 7))) !== 0);
};

describe('a slot that our former primary had given up', () => {
  test('is not claimed by us, and goes to the first claimer, even with an epoch older than ours', () => {
    const harness = inDoubt();
    expect(claimed(harness)).toEqual([6, 8]);
    expect(harness.done).not.toContain('delete 7');
    const slots = slotRange(5001, 10000);
    slots.add(7);
    harness.receive('b', MessageType.pong, { slots, configEpoch: 3 });
    expect(harness.bus.table.owner(7)).toBe(harness.node('b'));
    expect(harness.done).toContain('delete 7');
    expect(harness.myself.slots.count).toBe(5000);
  });

  test.each([
    [9, true],
    [2, false],
  ])('while a primary of epoch %i has slots in doubt too, stays in doubt: %s', (configEpoch, stays) => {
    const harness = inDoubt();
    const messageFlags = MessageFlag.extensions | MessageFlag.withholds;
    for (let i = 0; i < 40; i++) {
      harness.pass(100, ['b']);
      harness.receive('b', MessageType.pong, { configEpoch, messageFlags });
    }
    expect(harness.bus.table.isUnclaimed(7)).toBe(stays);
    harness.receive('b', MessageType.pong);
    harness.pass(1000);
    expect(harness.bus.table.isUnclaimed(7)).toBe(false);
  });

  test('is ours once every primary has had time to claim it', () => {
    const harness = inDoubt();
    harness.pass(2 * TIMEOUT);
    harness.pass(400, ['b']);
    expect(harness.bus.table.isUnclaimed(7)).toBe(true);
    harness.pass(1000);
    expect(harness.bus.table.isUnclaimed(7)).toBe(false);
    expect(claimed(harness)).toEqual([6, 7, 8]);
    expect(harness.logged(/^No node has claimed 1 slot\(s\) of an interrupted migration\./)).toBe(true);
  });

  test('does not go back to the former primary when it returns and claims it', () => {
    const harness = inDoubt();
    harness.receive('a', MessageType.pong, { slots: slotRange(0, 5000), configEpoch: 1, replicaOf: null });
    expect(harness.bus.table.owner(7)).toBe(harness.myself);
    const { body } = harness.lastTo('a', 'update');
    expect(body).toMatchObject({ about: id('r'), configEpoch: 4 });
    expect(bitmap(0, 5000).equals((body as { slots: Uint8Array }).slots)).toBe(true);
  });
});

test('a slot stays in doubt after a restart', () => {
  const text = inDoubt().bus.nodesConf();
  expect(text).toMatch(/^vars currentEpoch 4 lastVoteEpoch \d+ doubtfulSlots 7$/m);
  const parsed = parseNodesConf(text, false);
  if (!parsed.ok) throw new Error(parsed.reason);
  const harness = new Harness(parsed.saved, { manualFailoverTimeout: TIMEOUT });
  harness.connectAll();
  harness.receive('b', MessageType.ping);
  expect(claimed(harness)).toEqual([6, 8]);
  harness.pass(2 * TIMEOUT + 2000);
  expect(claimed(harness)).toEqual([6, 7, 8]);
});

test('nodes.conf marks slots that their owner has ceased to claim', () => {
  const harness = Harness.up('a', CLUSTER);
  harness.receive('b', MessageType.pong, { slots: slotRange(5002, 10000) });
  expect(harness.bus.nodesConf()).toMatch(/^b{40} .* 5001-10000$/m);
  expect(harness.bus.nodesConf()).toMatch(/ doubtfulSlots 5001$/m);
});

test('a primary that has just started takes no new epoch for a collision: it may have been replaced', () => {
  const harness = new Harness(saved('a', [CLUSTER[0], { ...CLUSTER[1], epoch: 1 }, CLUSTER[2]]));
  harness.bus.settle();
  harness.connectAll();
  harness.receive('b', MessageType.pong);
  expect(harness.myself.configEpoch).toBe(1);
  harness.pass(2000);
  harness.receive('b', MessageType.pong);
  expect(harness.myself.configEpoch).toBe(4);
});

test('an UPDATE with an epoch that we already know still moves the slots that we missed', () => {
  const harness = Harness.up('a', CLUSTER);
  const update = (epoch: number) =>
    harness.receive('c', MessageType.update, { body: updateBody(epoch, id('b'), bitmap(4000, 10000)) });
  update(1);
  expect(harness.myself.slots.count).toBe(5001);
  update(2);
  expect(harness.myself.slots.ranges()).toEqual([[0, 3999]]);
  expect(harness.node('b').slots.count).toBe(6001);
});
