import { expect, test } from 'vitest';
import { encodeReply } from '../../../src/base/reply.js';
import { MessageType } from '../../../src/bus/wire/wire.js';
import { TopologyReplies } from '../../../src/cluster/topology-replies.js';
import { SlotSet } from '../../../src/cluster/view/slot-set.js';
import { Harness, id } from './harness.js';

const PLAIN = { tls: false, ipv6: false };
const CLUSTER = [
  { name: 'a', slots: [0, 100], epoch: 1 },
  { name: 'b', slots: [101, 16383], epoch: 2 },
  { name: 'r', of: 'a' },
] as const;

test('cached replies follow every change', () => {
  const harness = Harness.up('a', CLUSTER);
  const { table, views, myself } = harness.bus;
  const cached = new TopologyReplies(views);
  let endpoint: 'ip' | 'hostname' = 'ip';
  const read = (replies: () => TopologyReplies) =>
    ([2, 3] as const).flatMap((resp) => [
      encodeReply(replies().slots(PLAIN, endpoint, resp), resp),
      encodeReply(replies().shards(PLAIN, endpoint), resp),
    ]);
  for (const change of [
    () => table.setOwners(500, 600, myself),
    () => table.setOwners(7, 7, null),
    () => harness.receive('r', MessageType.pong, { offset: 3 }),
    () => harness.receive('b', MessageType.fail, { body: Buffer.from(id('r')) }),
    () => table.setAddress(myself, '10.9.9.9', 1, 0, 2),
    () => (myself.announced = { ...myself.announced, hostname: 'a.example' }),
    () => (endpoint = 'hostname'),
    () => table.delete(table.find(id('b'))!),
  ]) {
    const before = read(() => cached);
    change();
    cached.invalidate();
    const after = read(() => cached);
    expect(after).toEqual(read(() => new TopologyReplies(views)));
    for (const reply of after) expect(before).not.toContain(reply);
  }
});

test('CLUSTER SLOTS lists ranges in ascending order and is encoded once', () => {
  const { table, views, myself } = Harness.up('a', CLUSTER).bus;
  table.setOwners(1000, 1001, myself);
  const replies = new TopologyReplies(views);
  const reply = replies.slots(PLAIN, 'ip', 2);
  expect(encodeReply(reply, 2).match(/(?<=\*3\r\n:)\d+/g)).toEqual(['0', '101', '1000', '1002']);
  replies.invalidate();
  expect(replies.slots(PLAIN, 'ip', 2)).toBe(reply);
});

test('a replica lists itself as soon as it has data', () => {
  const harness = Harness.up('r', CLUSTER);
  const replies = new TopologyReplies(harness.bus.views);
  expect(encodeReply(replies.slots(PLAIN, 'ip', 2), 2)).not.toContain(id('r'));
  harness.offset = 1;
  expect(encodeReply(replies.slots(PLAIN, 'ip', 2), 2)).toContain(id('r'));
});

test('every mutation of a slot set renews its cached ranges', () => {
  const set = new SlotSet();
  for (const change of [
    () => set.add(1),
    () => set.addRange(5, 50),
    () => set.delete(9),
    () => set.deleteRange(0, 20),
  ]) {
    expect(set.cachedRanges()).toBe(set.cachedRanges());
    change();
    expect(set.cachedRanges()).toEqual(set.ranges());
  }
});
