/** Which replica's offset a restarted primary compares with that of its files. */

import { expect, test } from 'vitest';
import { KvasirEvent, MessageType } from '../../../src/bus/wire/wire.js';
import { parseNodesConf, type SavedHistory } from '../../../src/cluster/view/nodes-conf.js';
import { parseDurability } from '../../../src/node/durability.js';
import { Harness, id, type Member, saved } from './harness.js';

const SHARD: Member[] = [
  { name: 'a', slots: [0, 16383], epoch: 1 },
  { name: 'b', of: 'a' },
  { name: 'c', of: 'a' },
];
const AFTER_FAILOVER: SavedHistory = { start: 100, unsynced: [id('b')], isInAof: false };

function savedHistory({ bus }: Harness, durability = ''): SavedHistory | undefined {
  const parsed = parseNodesConf(bus.nodesConf(parseDurability(durability)), false);
  if (!parsed.ok) throw new Error(parsed.reason);
  return parsed.saved.history;
}

/** The replica that is asked to take over, or null. */
function successor(history: SavedHistory, loaded: [number, boolean?, number?], b: number, c: number) {
  const harness = new Harness(saved('a', SHARD, { history }));
  harness.bus.loaded(...loaded);
  harness.bus.settle();
  harness.connectAll();
  harness.receive('b', MessageType.pong, { offset: b });
  harness.receive('c', MessageType.pong, { offset: c });
  harness.pass(200);
  const request = harness.sent.find(
    ({ message: { body } }) => body.kind === 'module' && body.event === KvasirEvent.takeOver,
  );
  expect(harness.bus.recovering).toBe(request !== undefined);
  return request?.link.node?.id[0] ?? null;
}

test.each<[string, [number, boolean?, number?], number, string | null]>([
  ['an RDB file of its history', [150], 150, null],
  ['an RDB file that a synced replica is ahead of', [150], 151, 'c'],
  ['an RDB file from before its promotion', [50], 0, 'b'],
  ['no file, and a synced replica with a lower offset than the other', [0], 120, 'c'],
  ['an AOF', [0, true, 150], 150, null],
  ['an AOF that a synced replica is ahead of', [0, true, 150], 151, 'c'],
  ['an AOF that is left from an earlier history', [0, false, 5000], 120, 'c'],
])('a primary with %s', (_, loaded, offset, expected) => {
  expect(successor(AFTER_FAILOVER, loaded, 900, offset)).toBe(expected);
});

test('an AOF that was turned off during the history still has its offset', () => {
  const harness = new Harness(saved('a', SHARD));
  harness.synced = new Set('bc');
  harness.writesAof = true;
  harness.bus.loaded();
  harness.bus.settle();
  expect(savedHistory(harness, 'aof-synced')).toBeUndefined();
  expect(successor(savedHistory(harness)!, [0, false, 150], 140, 150)).toBeNull();
});

test('offsets that restart from 0 after an AOF are not compared with those of a replica from before', () => {
  const harness = new Harness(saved('a', SHARD));
  harness.bus.loaded(null, true, 900);
  harness.bus.settle();
  expect(successor(savedHistory(harness, 'aof-synced')!, [0, true, 0], 800, 900)).toBeNull();
});

test('the record is synced with the promotion, and when a replica has synchronized', () => {
  const harness = Harness.up('b', SHARD);
  harness.bus.loaded();
  harness.offset = 70;
  harness.bus.commands.failover('takeover', 'test');
  harness.bus.settle();
  expect(harness.saves).toEqual([true]);
  expect(savedHistory(harness)).toMatchObject({ start: 70, unsynced: [id('a'), id('c')] });
  harness.synced.add('c');
  expect([harness.bus.replicasChanged(), harness.bus.replicasChanged()]).toEqual([true, false]);
  harness.bus.settle();
  expect([harness.saves, savedHistory(harness)!.unsynced]).toEqual([[true, true], [id('a')]]);
});

test('the record stays until the offsets have been compared', () => {
  const harness = new Harness(saved('a', SHARD, { history: AFTER_FAILOVER }));
  harness.bus.settle();
  harness.bus.loaded(50);
  harness.pass(1500);
  expect([harness.bus.recovering, savedHistory(harness)]).toEqual([true, AFTER_FAILOVER]);
});

test("a promotion begins the history at the current offset, not at that of the replica's file", () => {
  const harness = Harness.up('b', SHARD);
  harness.bus.loaded(null, false, 0, 20);
  harness.bus.settle();
  harness.offset = 70;
  harness.bus.commands.failover('takeover', 'test');
  harness.bus.settle();
  expect(savedHistory(harness)!.start).toBe(70);
});

test('the compared offset is recorded while the next start loads, and until the comparison has ended', () => {
  const harness = new Harness(saved('a', SHARD, { recoveryOffset: 50 }));
  const recorded = () => /recoveryOffset (\d+)/.exec(harness.bus.nodesConf())?.[1];
  harness.writesAof = true;
  expect(recorded()).toBe('50');
  harness.bus.loaded(0);
  harness.bus.settle();
  expect([recorded(), harness.saves.at(-1)]).toEqual(['0', true]);
  harness.connectAll();
  for (const name of 'bc') harness.receive(name, MessageType.pong, { offset: 0 });
  harness.pass(200);
  expect([harness.bus.recovering, recorded()]).toEqual([false, undefined]);
});
