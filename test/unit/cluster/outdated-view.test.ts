/**
 * A node that returns from a stall, a partition or a restart must not act on its outdated view of the
 * cluster.
 */
import { describe, expect, test } from 'vitest';
import { Flag, MessageFlag, MessageType } from '../../../src/bus/wire/wire.js';
import { Harness, id, type Member, saved, slotRange, TIMEOUT } from './harness.js';

const A: Member = { name: 'a', slots: [0, 5000], epoch: 1 };
const OTHERS: Member[] = [
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
  { name: 'r', of: 'a' },
];
const CLUSTER = [A, ...OTHERS];

describe('a FAIL message about our primary', () => {
  function forcesVotes(before: (harness: Harness) => void, after = (_: Harness) => {}): boolean {
    const harness = Harness.up('r', CLUSTER);
    harness.offset = 100;
    before(harness);
    harness.receiveInbound('b', MessageType.fail, { body: Buffer.from(id('a')) });
    after(harness);
    harness.bus.settle();
    harness.pass(300, ['a']);
    return (harness.lastTo('b', 'auth-req').header!.messageFlags & MessageFlag.forceAck) !== 0;
  }

  test('forces the votes if it is current', () => {
    expect(forcesVotes((harness) => harness.pass(TIMEOUT, ['a']))).toBe(true);
  });

  test.each([0, 100])('does not if it is read %i ms after a stall', (ms) => {
    const stall = (harness: Harness) => {
      harness.now += 3 * TIMEOUT;
      harness.pass(ms, ['a']);
    };
    expect(forcesVotes(stall)).toBe(false);
  });

  test('does not after a partition', () => {
    const partition = (harness: Harness) => {
      harness.pass(3 * TIMEOUT, ['a', 'b', 'c']);
      harness.connecting.splice(
        0,
        Infinity,
        ...harness.connecting.filter((link) => !link.closed && link.node!.id !== id('a')),
      );
      harness.connectAll();
      harness.bus.settle();
    };
    expect(forcesVotes(partition)).toBe(false);
  });

  test('does not if the primary has answered since', () => {
    const answer = (harness: Harness) => {
      harness.now += 1;
      harness.receive('a', MessageType.pong);
    };
    expect(forcesVotes(() => {}, answer)).toBe(false);
  });
});

test('a FAIL flag from nodes.conf is cleared by the first PONG', () => {
  const harness = new Harness(saved('r', [{ ...A, flags: Flag.primary | Flag.fail }, ...OTHERS]));
  harness.bus.settle();
  expect(harness.node('a').failed).toBe(true);
  harness.connectAll();
  harness.bus.settle();
  expect([harness.node('a').failed, harness.bus.up]).toEqual([false, true]);
});

describe('a node whose saved address now belongs to another node', () => {
  function restarted(): Harness {
    const harness = new Harness(saved('b', CLUSTER));
    harness.bus.tick();
    const [link] = harness.connecting.splice(
      harness.connecting.findIndex(({ node }) => node!.id === id('a')),
      1,
    );
    harness.connectAll();
    harness.bus.linkUp(link!);
    harness.bus.received(link!, harness.bytes('x', MessageType.pong));
    harness.pass(TIMEOUT / 2);
    expect([harness.node('a').ip, harness.node('a').failed]).toEqual(['', false]);
    expect(harness.sentTo('c')).not.toContain('fail');
    return harness;
  }

  test('is found again by gossip', () => {
    const harness = restarted();
    harness.receive('c', MessageType.pong, { gossip: [{ id: id('a'), ip: '10.0.1.1' }] });
    harness.connectAll();
    harness.pass(2 * TIMEOUT);
    expect([harness.node('a').ip, harness.node('a').failed]).toEqual(['10.0.1.1', false]);
    expect(harness.sentTo('c')).not.toContain('fail');
  });

  test('fails after a node timeout without an address', () => {
    const harness = restarted();
    harness.pass(TIMEOUT);
    expect(harness.node('a').failed).toBe(true);
    expect(harness.sentTo('c').filter((kind) => kind === 'fail')).toHaveLength(1);
  });
});

describe.each(['a', 'r'])(
  '%s without replica migration, when an unknown node has all slots of its shard',
  (myself) => {
    test.each([
      ['follows it in the same shard', 'a', id('n')],
      ['stays if it is in another shard', 'n', myself === 'r' ? id('a') : undefined],
    ])('%s', (_, shard, primary) => {
      const harness = Harness.up(myself, CLUSTER, { allowReplicaMigration: false });
      harness.receive('b', MessageType.pong, { gossip: [{ id: id('n') }] });
      const claim = { configEpoch: 4, slots: slotRange(0, 5000), extensions: { shardId: id(shard) } };
      harness.bus.received(
        harness.bus.accepted('10.0.0.99', '', null),
        harness.bytes('n', MessageType.ping, claim),
      );
      expect(harness.myself.primary?.id).toBe(primary);
    });
  },
);

describe('an UPDATE does not take back a slot that moved while we were away', () => {
  function updatesNewOwner(harness: Harness): boolean {
    harness.sentTo('b');
    harness.receiveInbound('b', MessageType.ping, { configEpoch: 4, slots: slotRange(5000, 10000) });
    harness.bus.settle();
    return harness.sentTo('b').includes('update');
  }

  test("when the replication log has our primary's next epoch", () => {
    const harness = Harness.up('r', CLUSTER);
    harness.bus.applyPrimaryClaim([[16383, 16383]], 5);
    expect(updatesNewOwner(harness)).toBe(false);
  });

  test('when a former primary reports the epoch of its successor', () => {
    const harness = Harness.up('c', CLUSTER);
    harness.receiveInbound('a', MessageType.ping, {
      replicaOf: id('r'),
      configEpoch: 5,
      slots: slotRange(0, 4999),
    });
    expect(updatesNewOwner(harness)).toBe(false);
    expect(harness.bus.table.owner(5000)?.id).toBe(id('b'));
  });
});

test('a restarted primary still waits for a replica that is declared failed meanwhile', () => {
  const harness = new Harness(saved('a', CLUSTER));
  harness.bus.loaded(0);
  harness.bus.tick();
  harness.connecting.splice(
    harness.connecting.findIndex(({ node }) => node!.id === id('r')),
    1,
  );
  harness.connectAll();
  harness.receiveInbound('b', MessageType.fail, { body: Buffer.from(id('r')) });
  harness.pass(500, ['r']);
  expect([harness.node('r').failed, harness.bus.recovering]).toEqual([true, true]);
  harness.pass(3000, ['r']);
  expect(harness.bus.recovering).toBe(false);
});

test.each([
  ['keeps a slot that its primary offers', MessageFlag.withholds, 0, 'a'],
  ['keeps a slot in which it has keys', 0, 1, 'a'],
  ['yields a slot that its primary has handed over', 0, 0, 'o'],
])('against a replaced primary of another shard, a replica %s', (_, flag, keys, owner) => {
  const harness = Harness.up('r', [{ ...A, epoch: 5 }, ...OTHERS, { name: 'o', shard: 'b', epoch: 1 }]);
  harness.keys.set(5000, keys);
  harness.receiveInbound('a', MessageType.ping, {
    slots: slotRange(0, 4999),
    messageFlags: MessageFlag.extensions | flag,
  });
  expect(harness.bus.table.isUnclaimed(5000)).toBe(true);
  harness.receiveInbound('o', MessageType.ping, { slots: slotRange(5000, 10000) });
  expect(harness.bus.table.owner(5000)?.id).toBe(id(owner));
});
