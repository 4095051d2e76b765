import { describe, expect, test } from 'vitest';
import { updateBody } from '../../../src/cluster/bus/codec.js';
import { parseNodesConf } from '../../../src/cluster/bus/nodes-conf.js';
import { MessageFlag, MessageType } from '../../../src/cluster/bus/wire.js';
import { Bench, id, saved, slotRange } from './bench.js';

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
function inDoubt(): Bench {
  const bench = Bench.up('r', CLUSTER, { manualFailoverTimeout: TIMEOUT });
  const slots = slotRange(0, 5000);
  slots.delete(7);
  bench.say('a', MessageType.pong, { slots });
  bench.keys.set(7, 1);
  bench.bus.commands.failover('takeover', 'me');
  bench.bus.settle();
  return bench;
}

const claimed = (bench: Bench) => {
  const { slots } = bench.lastTo('b', 'pong').header!;
  return [6, 7, 8].filter((slot) => (slots[slot >> 3]! & (1 << (slot & 7))) !== 0);
};

describe('a slot that our former primary had given up', () => {
  test('is not claimed by us, and goes to the first claimer, even with an epoch older than ours', () => {
    const bench = inDoubt();
    expect(claimed(bench)).toEqual([6, 8]);
    expect(bench.done).not.toContain('delete 7');
    const slots = slotRange(5001, 10000);
    slots.add(7);
    bench.say('b', MessageType.pong, { slots, configEpoch: 3 });
    expect(bench.bus.table.owner(7)).toBe(bench.node('b'));
    expect(bench.done).toContain('delete 7');
    expect(bench.myself.slots.count).toBe(5000);
  });

  test.each([
    [9, true],
    [2, false],
  ])('while a primary of epoch %i has slots in doubt too, stays in doubt: %s', (configEpoch, stays) => {
    const bench = inDoubt();
    const messageFlags = MessageFlag.extensions | MessageFlag.withholds;
    for (let i = 0; i < 40; i++) {
      bench.pass(100, ['b']);
      bench.say('b', MessageType.pong, { configEpoch, messageFlags });
    }
    expect(bench.bus.table.isUnclaimed(7)).toBe(stays);
    bench.say('b', MessageType.pong);
    bench.pass(1000);
    expect(bench.bus.table.isUnclaimed(7)).toBe(false);
  });

  test('is ours once every primary has had time to claim it', () => {
    const bench = inDoubt();
    bench.pass(2 * TIMEOUT);
    bench.pass(400, ['b']);
    expect(bench.bus.table.isUnclaimed(7)).toBe(true);
    bench.pass(1000);
    expect(bench.bus.table.isUnclaimed(7)).toBe(false);
    expect(claimed(bench)).toEqual([6, 7, 8]);
    expect(bench.logged(/^No node has claimed 1 slot\(s\) of an interrupted migration\./)).toBe(true);
  });

  test('does not go back to the former primary when it returns and claims it', () => {
    const bench = inDoubt();
    bench.say('a', MessageType.pong, { slots: slotRange(0, 5000), configEpoch: 1, replicaOf: null });
    expect(bench.bus.table.owner(7)).toBe(bench.myself);
    const { body } = bench.lastTo('a', 'update');
    expect(body).toMatchObject({ about: id('r'), configEpoch: 4 });
    expect(bitmap(0, 5000).equals((body as { slots: Uint8Array }).slots)).toBe(true);
  });
});

test('a slot stays in doubt after a restart', () => {
  const text = inDoubt().bus.nodesConf();
  expect(text).toMatch(/^vars currentEpoch 4 lastVoteEpoch \d+ doubtfulSlots 7$/m);
  const parsed = parseNodesConf(text, false);
  if (!parsed.ok) throw new Error(parsed.reason);
  const bench = new Bench(parsed.saved, { manualFailoverTimeout: TIMEOUT });
  bench.connectAll();
  bench.say('b', MessageType.ping);
  expect(claimed(bench)).toEqual([6, 8]);
  bench.pass(2 * TIMEOUT + 2000);
  expect(claimed(bench)).toEqual([6, 7, 8]);
});

test('nodes.conf marks slots that their owner has ceased to claim', () => {
  const bench = Bench.up('a', CLUSTER);
  bench.say('b', MessageType.pong, { slots: slotRange(5002, 10000) });
  expect(bench.bus.nodesConf()).toMatch(/^b{40} .* 5001-10000$/m);
  expect(bench.bus.nodesConf()).toMatch(/ doubtfulSlots 5001$/m);
});

test('a primary that has just started takes no new epoch for a collision: it may have been replaced', () => {
  const bench = new Bench(saved('a', [CLUSTER[0], { ...CLUSTER[1], epoch: 1 }, CLUSTER[2]]));
  bench.bus.settle();
  bench.connectAll();
  bench.say('b', MessageType.pong);
  expect(bench.myself.configEpoch).toBe(1);
  bench.pass(2000);
  bench.say('b', MessageType.pong);
  expect(bench.myself.configEpoch).toBe(4);
});

test('an UPDATE with an epoch that we already know still moves the slots that we missed', () => {
  const bench = Bench.up('a', CLUSTER);
  const update = (epoch: number) =>
    bench.say('c', MessageType.update, { body: updateBody(epoch, id('b'), bitmap(4000, 10000)) });
  update(1);
  expect(bench.myself.slots.count).toBe(5001);
  update(2);
  expect(bench.myself.slots.ranges()).toEqual([[0, 3999]]);
  expect(bench.node('b').slots.count).toBe(6001);
});
