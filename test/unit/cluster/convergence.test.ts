/** The rules by which a cluster forms and recovers soon, and with few messages. */
import { describe, expect, test } from 'vitest';
import { NOTHING_ANNOUNCED } from '../../../src/base/announced.js';
import type { Message } from '../../../src/bus/wire/codec.js';
import { Flag, GOSSIP_ENTRY, MessageType } from '../../../src/bus/wire/wire.js';
import { Harness, id, type Member, slotRange } from './harness.js';

const NODE_TIMEOUT = 15_000;
const PRIMARIES = [...'abcdefghijklmnop'];
const slotsOf = (shard: number) => [1024 * shard, 1024 * shard + 1023] as const;
/** The replicas 0 to 3 belong to the primaries a to d. */
const CLUSTER: Member[] = [
  ...PRIMARIES.map((name, i) => ({ name, slots: slotsOf(i), epoch: i + 1 })),
  ...PRIMARIES.slice(0, 4).map((of, i) => ({ name: `${i}`, of })),
];

function start(myself: string): Harness {
  const harness = Harness.up(myself, CLUSTER, { nodeTimeout: NODE_TIMEOUT });
  harness.offset = 100;
  // A replica that has just started never skips its election delay.
  harness.pass(NODE_TIMEOUT);
  harness.forget();
  return harness;
}

function gossiped({ body }: Message): string[] {
  const { gossip } = body as { gossip: Buffer };
  const length = gossip.length / GOSSIP_ENTRY;
  return Array.from({ length }, (_, i) => String.fromCharCode(gossip[i * GOSSIP_ENTRY]!));
}

/** Drops the links of these nodes and refuses new ones for `ms`. Returns the number of attempts. */
function refuse(harness: Harness, names: readonly string[], ms: number): number {
  for (const name of names) harness.bus.killLinks(harness.node(name), 'all');
  let attempts = 0;
  for (let passed = 0; passed < ms; passed += 100) {
    harness.pass(100);
    attempts += harness.connecting.length;
    for (const link of harness.connecting.splice(0)) harness.bus.linkFailed(link, 'Connection refused');
  }
  return attempts;
}

function fail(harness: Harness, names: string): void {
  for (const name of names) harness.receive('p', MessageType.fail, { body: Buffer.from(id(name)) });
  harness.bus.settle();
}

const asked = (harness: Harness) => harness.sentTo('p').includes('auth-req');

describe('gossip', () => {
  test('introduces a newcomer and all other nodes to each other', () => {
    const harness = start('a');
    harness.bus.commands.meet('10.0.1.1', 6379, 16379, 'me');
    harness.pass(100);
    const link = harness.connecting.pop()!;
    harness.bus.linkUp(link);
    harness.bus.received(link, harness.bytes('z', MessageType.pong));
    const others = CLUSTER.slice(1).map(({ name }) => name);
    expect(gossiped(harness.lastTo('z', 'meet')).sort()).toEqual(others.sort());
    expect(gossiped(harness.lastTo('z', 'ping'))).toEqual([]);
    // Another handshake delays the introductions, but not until it times out.
    harness.bus.commands.meet('10.0.1.2', 6379, 16379, 'me');
    harness.pass(2900);
    expect(harness.sentTo('z')).not.toContain('pong');
    harness.pass(100);
    expect(gossiped(harness.lastTo('z', 'pong'))).toEqual(expect.arrayContaining(others));
    for (const name of others) expect(gossiped(harness.lastTo(name, 'pong'))).toEqual(['z']);
  });

  test('adds the nodes with a recent pong to the random ones', () => {
    const harness = start('a');
    const recent = [...'cegikm'];
    harness.now += NODE_TIMEOUT / 4;
    for (const name of recent) harness.receive(name, MessageType.pong);
    harness.receiveInbound('b', MessageType.ping);
    const names = gossiped(harness.lastTo('b', 'pong'));
    expect(names).toEqual(expect.arrayContaining(recent));
    expect(names.length).toBeLessThanOrEqual(recent.length + 3);
  });

  test('about other shards shares a save, while a command is saved at once', () => {
    const harness = start('a');
    const announced = { ...NOTHING_ANNOUNCED, hostname: 'host' };
    for (const name of 'bcdef') {
      harness.receiveInbound(name, MessageType.ping, { extensions: { announced } });
      harness.bus.settle();
    }
    expect(harness.saves).toHaveLength(1);
    harness.pass(1000);
    expect(harness.saves).toHaveLength(2);
    harness.bus.configured({ ...harness.settings, announced });
    harness.receiveInbound('b', MessageType.ping);
    harness.bus.settle();
    expect(harness.saves).toHaveLength(3);
  });
});

describe('a node that refuses connections', () => {
  test('is suspected after one node timeout, and reported to all primaries at once', () => {
    const harness = start('a');
    refuse(harness, ['b'], NODE_TIMEOUT);
    expect(harness.node('b').is(Flag.pfail)).toBe(false);
    harness.forget();
    refuse(harness, ['b'], 300);
    expect(harness.node('b').is(Flag.pfail)).toBe(true);
    for (const name of PRIMARIES.slice(2)) expect(gossiped(harness.lastTo(name, 'ping'))).toContain('b');
  });

  test('is tried less often if it is one of many', () => {
    expect(refuse(start('a'), ['b'], NODE_TIMEOUT)).toBe(19);
    expect(refuse(start('a'), PRIMARIES.slice(1, 11), NODE_TIMEOUT) / 10).toBe(8);
  });
});

describe('an election', () => {
  test('waits for a shard whose primary is only suspected so far', () => {
    const harness = start('1');
    harness.bus.table.markPfail(harness.node('a'));
    fail(harness, 'b');
    expect(asked(harness)).toBe(false);
    harness.pass(1500, ['a', 'b']);
    expect(asked(harness)).toBe(true);
  });

  test('starts with the claim of the shard before it, without a tick', () => {
    const harness = start('1');
    fail(harness, 'ab');
    const epoch = harness.bus.currentEpoch + 1;
    harness.receive('0', MessageType.authRequest, { currentEpoch: epoch });
    harness.bus.settle();
    expect(asked(harness)).toBe(false);
    harness.now += 1;
    harness.receive('0', MessageType.pong, {
      replicaOf: null,
      configEpoch: epoch,
      slots: slotRange(...slotsOf(0)),
    });
    harness.bus.settle();
    expect(asked(harness)).toBe(true);
  });

  test('leaves the next shard its turn after slow elections', () => {
    const harness = start('3');
    const dead = [...'abcd'];
    const promote = (shard: number) => {
      const epoch = harness.bus.currentEpoch + 1;
      harness.receive(`${shard}`, MessageType.authRequest, { currentEpoch: epoch });
      harness.receive(`${shard}`, MessageType.pong, {
        replicaOf: null,
        configEpoch: epoch,
        slots: slotRange(...slotsOf(shard)),
      });
    };
    fail(harness, 'abcd');
    harness.pass(1800, dead);
    promote(0);
    promote(1);
    harness.pass(400, dead);
    expect(asked(harness)).toBe(false);
    promote(2);
    harness.pass(100, dead);
    expect(asked(harness)).toBe(true);
  });

  test('is repeated early only if another shard may have split the votes', () => {
    const harness = start('0');
    const asksWithin = (ms: number) => {
      harness.pass(ms, ['a']);
      return asked(harness);
    };
    fail(harness, 'a');
    expect(asked(harness)).toBe(true);
    for (const wait of [2000, 4000]) {
      harness.receive('1', MessageType.authRequest);
      expect(asksWithin(wait)).toBe(false);
      expect(asksWithin(100)).toBe(true);
    }
    expect(asksWithin(NODE_TIMEOUT)).toBe(false);
  });

  test('of the best replica starts at once although the clock advances meanwhile', () => {
    const harness = start('0');
    let { now } = harness;
    Object.defineProperty(harness, 'now', { get: () => now++ });
    fail(harness, 'a');
    expect(asked(harness)).toBe(true);
  });
});

describe('a reshard', () => {
  function reshard() {
    const harness = start('a');
    const told = () =>
      CLUSTER.map(({ name }) => name).filter((name) => harness.sentTo(name).includes('pong'));
    const take = (slot: number) => {
      harness.bus.commands.setSlot(slot, { action: 'importing', id: id('b') }, false);
      harness.bus.commands.setSlot(slot, { action: 'node', id: id('a') }, false);
      harness.bus.settle();
      return told();
    };
    // The first slot brings a new epoch.
    expect(take(1024)).toHaveLength(CLUSTER.length - 1);
    return { harness, told, take };
  }

  test('tells the two shards of each slot, and the other nodes once a second', () => {
    const { harness, told, take } = reshard();
    for (const slot of [1025, 1026]) expect(take(slot)).toEqual(['b', '0', '1']);
    harness.pass(900);
    expect([told(), harness.bus.idleTicks]).toEqual([[], 0]);
    harness.pass(100);
    expect(slotRange(0, 1026).equals(harness.lastTo('p', 'pong').header!.slots)).toBe(true);
    expect(told()).toHaveLength(CLUSTER.length - 1);
    harness.pass(2000);
    expect(told()).toEqual([]);
  });

  test("tells all nodes at once of the source's last slot", () => {
    const { harness, take } = reshard();
    for (let slot = 1025; slot < 2046; slot++)
      harness.bus.commands.setSlot(slot, { action: 'node', id: id('a') }, false);
    expect(take(2046)).toEqual(['b', '0', '1']);
    expect(take(2047)).toHaveLength(CLUSTER.length - 1);
  });

  test('tells all nodes at once when another node has a newer epoch', () => {
    const { harness, told, take } = reshard();
    take(1025);
    harness.bus.observeEpoch(harness.bus.currentEpoch + 1);
    harness.bus.settle();
    expect(told()).toHaveLength(CLUSTER.length - 1);
  });
});
