import { describe, expect, test } from 'vitest';
import { MessageType } from '../../../src/bus/wire/wire.js';
import { SlotSet } from '../../../src/cluster/view/slot-set.js';
import { Harness, id, saved } from './harness.js';

const CLUSTER = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
  { name: 'r', of: 'a' },
  { name: 's', of: 'a' },
] as const;

test('a primary that restarts in a minority waits for its replicas from when a majority answers', () => {
  const nodeTimeout = 15_000;
  const harness = new Harness(saved('a', CLUSTER), { nodeTimeout });
  harness.bus.loaded(0);
  harness.bus.settle();
  harness.pass(3 * nodeTimeout);
  expect(harness.bus.recovering).toBe(true);

  for (const link of harness.connecting.splice(0)) harness.bus.linkFailed(link, 'refused');
  harness.now += nodeTimeout / 10;
  harness.bus.tick();
  for (const link of harness.connecting.splice(0)) {
    const name = link.node!.id[0]!;
    if (name === 'b') harness.links.set(name, { out: link, in: harness.bus.accepted('', '', null) });
  }
  harness.pass(nodeTimeout - 1000);
  expect(harness.bus.recovering).toBe(true);
  harness.pass(2000);
  expect(harness.bus.recovering).toBe(false);
});

describe.each(['a', 's'])('a replica with a high epoch that leaves the shard of %s', (myself) => {
  const leave = (harness: Harness) => {
    const extensions = { shardId: id('9') };
    harness.receive('r', MessageType.pong, {
      replicaOf: null,
      configEpoch: 4,
      slots: new SlotSet(),
      extensions,
    });
    harness.bus.settle();
  };

  test('gets no slots that are in doubt', () => {
    const harness = Harness.up(myself, CLUSTER);
    harness.bus.table.unclaim(7);
    leave(harness);
    expect(harness.bus.table.owner(7)!.id).toBe(id('a'));
  });
});

describe('a failover that is ordered at shutdown', () => {
  function ordered(): Harness {
    const harness = Harness.up('r', CLUSTER, { nodeTimeout: 15_000 });
    expect(harness.bus.commands.failover('force', 'test', true)).toBeNull();
    harness.bus.settle();
    return harness;
  }
  const asksForVotes = (harness: Harness) => harness.sentTo('b').includes('auth-req');

  test('starts when the primary refuses a connection', () => {
    const harness = ordered();
    harness.bus.linkDown(harness.node('a').link!);
    harness.pass(100);
    expect(asksForVotes(harness)).toBe(false);
    harness.bus.linkDown(harness.node('a').link!);
    harness.bus.settle();
    expect(asksForVotes(harness)).toBe(true);
  });

  test('starts when the primary is silent', () => {
    const harness = ordered();
    harness.pass(1000, ['a']);
    expect(asksForVotes(harness)).toBe(true);
  });

  test('is dropped when the primary answers, also after a stall', () => {
    const harness = ordered();
    harness.now += 2000;
    harness.pass(2000);
    expect(asksForVotes(harness)).toBe(false);
    expect(harness.bus.handingOver).toBe(false);
  });
});

test('votes for a manual failover that has timed out do not count after a later failure', () => {
  const harness = Harness.up('r', CLUSTER, { nodeTimeout: 15_000, manualFailoverTimeout: 1000 });
  harness.bus.commands.failover('force', 'test');
  harness.pass(1500);
  for (const voter of ['b', 'c']) harness.receive(voter, MessageType.authAck);
  harness.receive('b', MessageType.fail, { body: Buffer.from(id('a')) });
  harness.bus.settle();
  expect(harness.node('a').failed).toBe(true);
  expect(harness.myself.isReplica).toBe(true);
});

test.each([
  ['REPLICATE on a primary', null, id('b')],
  ['REPLICATE on a replica', id('a'), id('b')],
  ['REPLICATE NO ONE', id('a'), null],
])('a late PONG that undoes %s is checked by a ping', (_, before, after) => {
  const harness = Harness.up('c', CLUSTER, { nodeTimeout: 15_000 });
  const role = (replicaOf: string | null) => ({
    replicaOf,
    slots: new SlotSet(),
    extensions: { shardId: replicaOf ?? id('9') },
  });
  harness.receiveInbound('r', MessageType.pong, role(before));
  harness.receiveInbound('r', MessageType.pong, role(after));
  expect(harness.sentTo('r')).toEqual([]);
  harness.receive('r', MessageType.pong, role(before));
  let pings = 0;
  while (harness.sentTo('r').includes('ping') && ++pings < 9)
    harness.receive('r', MessageType.pong, role(after));
  expect([harness.node('r').primary?.id ?? null, pings]).toEqual([after, 2]);
});
