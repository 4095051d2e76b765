/** A node that returns from a stall, a partition or a restart must not act on what is no longer true. */
import { describe, expect, test } from 'vitest';
import { Flag, MessageFlag, MessageType } from '../../../src/cluster/bus/wire.js';
import { Bench, id, type Member, saved, slotRange, TIMEOUT } from './bench.js';

const A: Member = { name: 'a', slots: [0, 5000], epoch: 1 };
const OTHERS: Member[] = [
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
  { name: 'r', of: 'a' },
];
const CLUSTER = [A, ...OTHERS];

describe('a FAIL message about our primary', () => {
  function forcesVotes(before: (bench: Bench) => void, after = (_: Bench) => {}): boolean {
    const bench = Bench.up('r', CLUSTER);
    bench.offset = 100;
    before(bench);
    bench.sayIn('b', MessageType.fail, { body: Buffer.from(id('a')) });
    after(bench);
    bench.bus.settle();
    bench.pass(300, ['a']);
    return (bench.lastTo('b', 'auth-req').header!.messageFlags & MessageFlag.forceAck) !== 0;
  }

  test('forces the votes if it is current', () => {
    expect(forcesVotes((bench) => bench.pass(TIMEOUT, ['a']))).toBe(true);
  });

  test.each([0, 100])('does not if it is read %i ms after a stall', (ms) => {
    const stall = (bench: Bench) => {
      bench.now += 3 * TIMEOUT;
      bench.pass(ms, ['a']);
    };
    expect(forcesVotes(stall)).toBe(false);
  });

  test('does not after a partition', () => {
    const partition = (bench: Bench) => {
      bench.pass(3 * TIMEOUT, ['a', 'b', 'c']);
      bench.connecting.splice(
        0,
        Infinity,
        ...bench.connecting.filter((link) => !link.closed && link.node!.id !== id('a')),
      );
      bench.connectAll();
      bench.bus.settle();
    };
    expect(forcesVotes(partition)).toBe(false);
  });

  test('does not if the primary has answered since', () => {
    const answer = (bench: Bench) => {
      bench.now += 1;
      bench.say('a', MessageType.pong);
    };
    expect(forcesVotes(() => {}, answer)).toBe(false);
  });
});

test('a FAIL flag from nodes.conf is cleared by the first PONG', () => {
  const bench = new Bench(saved('r', [{ ...A, flags: Flag.primary | Flag.fail }, ...OTHERS]));
  bench.bus.settle();
  expect(bench.node('a').failed).toBe(true);
  bench.connectAll();
  bench.bus.settle();
  expect([bench.node('a').failed, bench.bus.up]).toEqual([false, true]);
});

describe('a node whose saved address now belongs to another node', () => {
  function restarted(): Bench {
    const bench = new Bench(saved('b', CLUSTER));
    bench.bus.tick();
    const [link] = bench.connecting.splice(
      bench.connecting.findIndex(({ node }) => node!.id === id('a')),
      1,
    );
    bench.connectAll();
    bench.bus.linkUp(link!);
    bench.bus.received(link!, bench.bytes('x', MessageType.pong));
    bench.pass(TIMEOUT / 2);
    expect([bench.node('a').ip, bench.node('a').failed]).toEqual(['', false]);
    expect(bench.sentTo('c')).not.toContain('fail');
    return bench;
  }

  test('is found again by gossip', () => {
    const bench = restarted();
    bench.say('c', MessageType.pong, { gossip: [{ id: id('a'), ip: '10.0.1.1' }] });
    bench.connectAll();
    bench.pass(2 * TIMEOUT);
    expect([bench.node('a').ip, bench.node('a').failed]).toEqual(['10.0.1.1', false]);
    expect(bench.sentTo('c')).not.toContain('fail');
  });

  test('fails after a node timeout without an address', () => {
    const bench = restarted();
    bench.pass(TIMEOUT);
    expect(bench.node('a').failed).toBe(true);
    expect(bench.sentTo('c').filter((kind) => kind === 'fail')).toHaveLength(1);
  });
});

describe.each(['a', 'r'])(
  '%s without replica migration, when an unknown node has all slots of its shard',
  (myself) => {
    test.each([
      ['follows it in the same shard', 'a', id('n')],
      ['stays if it is in another shard', 'n', myself === 'r' ? id('a') : undefined],
    ])('%s', (_, shard, primary) => {
      const bench = Bench.up(myself, CLUSTER, { allowReplicaMigration: false });
      bench.say('b', MessageType.pong, { gossip: [{ id: id('n') }] });
      const claim = { configEpoch: 4, slots: slotRange(0, 5000), extensions: { shardId: id(shard) } };
      bench.bus.received(
        bench.bus.accepted('10.0.0.99', '', null),
        bench.bytes('n', MessageType.ping, claim),
      );
      expect(bench.myself.primary?.id).toBe(primary);
    });
  },
);

describe('an UPDATE does not take back a slot that moved while we were away', () => {
  function updatesNewOwner(bench: Bench): boolean {
    bench.sentTo('b');
    bench.sayIn('b', MessageType.ping, { configEpoch: 4, slots: slotRange(5000, 10000) });
    bench.bus.settle();
    return bench.sentTo('b').includes('update');
  }

  test("when the replication log has our primary's next epoch", () => {
    const bench = Bench.up('r', CLUSTER);
    bench.bus.primaryTook([16383], 5);
    expect(updatesNewOwner(bench)).toBe(false);
  });

  test('when a former primary reports the epoch of its successor', () => {
    const bench = Bench.up('c', CLUSTER);
    bench.sayIn('a', MessageType.ping, { replicaOf: id('r'), configEpoch: 5, slots: slotRange(0, 4999) });
    expect(updatesNewOwner(bench)).toBe(false);
    expect(bench.bus.table.owner(5000)?.id).toBe(id('b'));
  });
});

test('a restarted primary still waits for a replica that is declared failed meanwhile', () => {
  const bench = new Bench(saved('a', CLUSTER));
  bench.bus.loaded(0);
  bench.bus.tick();
  bench.connecting.splice(
    bench.connecting.findIndex(({ node }) => node!.id === id('r')),
    1,
  );
  bench.connectAll();
  bench.sayIn('b', MessageType.fail, { body: Buffer.from(id('r')) });
  bench.pass(500, ['r']);
  expect([bench.node('r').failed, bench.bus.recovering]).toEqual([true, true]);
  bench.pass(3000, ['r']);
  expect(bench.bus.recovering).toBe(false);
});

test.each([
  ['keeps a slot that its primary offers', MessageFlag.withholds, 0, 'a'],
  ['keeps a slot in which it has keys', 0, 1, 'a'],
  ['yields a slot that its primary has handed over', 0, 0, 'o'],
])('against a replaced primary of another shard, a replica %s', (_, flag, keys, owner) => {
  const bench = Bench.up('r', [{ ...A, epoch: 5 }, ...OTHERS, { name: 'o', shard: 'b', epoch: 1 }]);
  bench.keys.set(5000, keys);
  bench.sayIn('a', MessageType.ping, {
    slots: slotRange(0, 4999),
    messageFlags: MessageFlag.extensions | flag,
  });
  expect(bench.bus.table.isUnclaimed(5000)).toBe(true);
  bench.sayIn('o', MessageType.ping, { slots: slotRange(5000, 10000) });
  expect(bench.bus.table.owner(5000)?.id).toBe(id(owner));
});
