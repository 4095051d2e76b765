/** One scripted scenario for each safety rule of gossip that no other file covers. Each fails without its rule. */
import { describe, expect, test } from 'vitest';
import { moduleBody, updateBody } from '../../../src/bus/wire/codec.js';
import {
  BITMAP_BYTES,
  KVASIR_MODULE,
  KvasirEvent,
  MessageFlag,
  MessageType,
} from '../../../src/bus/wire/wire.js';
import type { BusSettings } from '../../../src/cluster/gossip/world.js';
import { SlotSet } from '../../../src/cluster/view/slot-set.js';
import { Harness, id, type Member, saved, slotRange, TIMEOUT } from './harness.js';

/** Shard a has the newest epoch, so the other shards' claims are older. */
const CLUSTER: Member[] = [
  { name: 'a', slots: [0, 5000], epoch: 5 },
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
  { name: 'r', of: 'a' },
  { name: 's', of: 'a' },
];
/** The primary that b has replaced. */
const REPLACED: Member = { name: 'o', shard: 'b', epoch: 1 };
/** A second primary in shard a. */
const RIVAL: Member = { name: 'x', shard: 'a', epoch: 1 };

function start(myself: string, more: Member[] = [], settings: Partial<BusSettings> = {}): Harness {
  return Harness.up(myself, [...CLUSTER, ...more], settings);
}

/** The node claims `slot` in addition to its own slots. */
function claim(
  harness: Harness,
  name: string,
  slot: number,
  configEpoch = harness.node(name).configEpoch,
): void {
  const slots = slotRange(slot, slot);
  for (const [first, last] of harness.node(name).slots.ranges()) slots.addRange(first, last);
  const currentEpoch = Math.max(configEpoch, harness.bus.currentEpoch);
  harness.receiveInbound(name, MessageType.ping, { slots, configEpoch, currentEpoch });
}

function bitmap(first: number, last = first): Buffer {
  const bytes = Buffer.alloc(BITMAP_BYTES);
  slotRange(first, last).writeTo(bytes, 0);
  return bytes;
}

const ownerOf = (harness: Harness, slot: number) => harness.bus.table.owner(slot)?.id[0];
const fail = (harness: Harness, name: string) =>
  harness.receiveInbound('b', MessageType.fail, { body: Buffer.from(id(name)) });
const offer = (harness: Harness, slot = 0, target = 'b') =>
  harness.bus.handover.offer([[slot, slot]], harness.node(target));
/** Node a stops claiming slot 0. */
const withhold = (harness: Harness) =>
  harness.receiveInbound('a', MessageType.ping, { slots: slotRange(1, 5000) });

function grant(harness: Harness, target = 'b'): void {
  offer(harness, 0, target);
  harness.bus.handover.grant([[0, 0]], harness.node(target));
}

function stall(harness: Harness): void {
  harness.now += 3 * TIMEOUT;
}

describe('a claim without a newer epoch', () => {
  test('does not win a slot that is only offered', () => {
    const harness = start('a');
    offer(harness);
    claim(harness, 'b', 0);
    expect(ownerOf(harness, 0)).toBe('a');
  });

  test('does not redeem a grant from within our shard', () => {
    const harness = start('a', [RIVAL]);
    grant(harness, 'x');
    claim(harness, 'c', 10001, 8);
    harness.bus.commands.bumpEpoch();
    claim(harness, 'x', 0, 6);
    expect(ownerOf(harness, 0)).toBe('a');
  });

  test.each([
    ['a working primary of another shard', 'b', 2, 'b'],
    ['a replaced primary', 'o', 1, 'a'],
    ['our own shard', 'x', 5, 'a'],
  ])('to a slot in doubt, from %s', (_, claimer, epoch, owner) => {
    const harness = start('a', [REPLACED, RIVAL]);
    harness.bus.doubt([0]);
    claim(harness, claimer, 0, epoch);
    expect(ownerOf(harness, 0)).toBe(owner);
  });

  test('from a replaced primary does not win a slot that our failed primary had stopped claiming', () => {
    const harness = start('r', [REPLACED]);
    withhold(harness);
    fail(harness, 'a');
    claim(harness, 'o', 0);
    expect(ownerOf(harness, 0)).toBe('a');
  });

  test('in the replication log does not override the bus', () => {
    const harness = start('r');
    harness.bus.applyPrimaryClaim([[5001, 5001]], 1);
    expect(ownerOf(harness, 5001)).toBe('b');
  });
});

describe('a primary', () => {
  test('keeps its offered slots when a second primary of its shard has other slots', () => {
    const harness = start('a', [RIVAL]);
    offer(harness);
    claim(harness, 'x', 10001, 9);
    expect([ownerOf(harness, 0), ownerOf(harness, 10001)]).toEqual(['a', 'x']);
  });

  test('follows its successor, not the shard to which the successor has moved its last slot', () => {
    const harness = start('a');
    harness.receiveInbound('r', MessageType.ping, {
      replicaOf: null,
      configEpoch: 6,
      slots: slotRange(1, 5000),
    });
    claim(harness, 'b', 0, 7);
    expect(harness.myself.primary?.id).toBe(id('r'));
  });

  test('that loses its last slot stays a primary while it imports keys', () => {
    const harness = start('c');
    harness.bus.commands.setSlot(0, { action: 'importing', id: id('a') }, false);
    harness.receiveInbound('b', MessageType.ping, { configEpoch: 6, slots: slotRange(5001, 16383) });
    expect([harness.myself.slots.count, harness.myself.isPrimary]).toEqual([0, true]);
  });

  test('that has just started resolves no epoch collision, even with a valid lease', () => {
    const harness = new Harness(saved('a', CLUSTER));
    harness.bus.settle();
    harness.connectAll();
    harness.pass(1500);
    expect(harness.bus.isInTouch).toBe(true);
    claim(harness, 'b', 5001, 5);
    expect(harness.myself.configEpoch).toBe(5);
  });

  test('does not pair a new epoch with slots that the sender of any message has handed over', () => {
    const harness = start('c');
    const words = { configEpoch: 6, slots: slotRange(1, 5000), body: Buffer.from(id('z')) };
    harness.receiveInbound('a', MessageType.fail, words);
    expect(harness.bus.table.isUnclaimed(0)).toBe(true);
  });
});

describe('a handover', () => {
  function withholdsTo(harness: Harness, name: string): boolean {
    harness.receiveInbound(name, MessageType.ping);
    return (harness.lastTo(name, 'pong').header!.messageFlags & MessageFlag.withholds) !== 0;
  }

  test('sets the withholds flag for replicas from the offer on, and for all nodes from the grant on', () => {
    const harness = start('a');
    offer(harness);
    expect([withholdsTo(harness, 'r'), withholdsTo(harness, 'c')]).toEqual([true, false]);
    grant(harness);
    expect(withholdsTo(harness, 'c')).toBe(true);
  });

  test('sends the list of withheld slots to the replicas', () => {
    const harness = start('a');
    offer(harness);
    expect(harness.lastTo('r', 'module').body).toMatchObject({
      event: KvasirEvent.withheld,
      payload: bitmap(0),
    });
  });

  test('ends with any change of owner', () => {
    const harness = start('a');
    grant(harness);
    harness.bus.commands.setSlot(0, { action: 'node', id: id('b') }, false);
    expect([withholdsTo(harness, 'c'), harness.bus.isSteady]).toEqual([false, true]);
  });

  test('does not begin for a slot that is lost or in doubt', () => {
    const harness = start('a');
    harness.bus.doubt([1]);
    expect(offer(harness, 1)).toMatch(/outcome of an earlier migration/);
    expect(offer(harness, 5001)).toMatch(/no longer owned/);
  });

  test('waits until the offer is on disk, and the target knows our epoch', () => {
    const harness = start('c');
    expect(offer(harness, 10001)).toMatch(/not saved yet/);
    harness.bus.settle();
    expect(offer(harness, 10001)).toBeNull();
    harness.bus.commands.bumpEpoch();
    harness.bus.settle();
    expect(offer(harness, 10001)).toMatch(/target does not answer/);
  });
});

describe('a slot in doubt', () => {
  function doubting(more: Member[] = []): Harness {
    const harness = start('a', more);
    harness.bus.doubt([0]);
    return harness;
  }
  const isInDoubt = (harness: Harness) => harness.bus.table.isUnclaimed(0);

  test('is not served on answers from before a stall', () => {
    const harness = doubting();
    harness.pass(100);
    stall(harness);
    harness.pass(100);
    expect(isInDoubt(harness)).toBe(true);
    harness.pass(1000);
    expect(isInDoubt(harness)).toBe(false);
  });

  test.each<[string, Member[], string]>([
    ['slots', [], 'c'],
    ['a working replica', [{ name: 'e' }, { name: 'f', of: 'e' }], 'e'],
  ])('waits for a failed primary that has %s', (_, more, failed) => {
    const harness = doubting(more);
    fail(harness, failed);
    harness.pass(3000, [failed]);
    expect(isInDoubt(harness)).toBe(true);
  });

  test('is served under an epoch above any that a silent target may have saved', () => {
    const harness = doubting([{ name: 'e' }]);
    fail(harness, 'e');
    harness.pass(1000, ['e']);
    expect([isInDoubt(harness), harness.myself.configEpoch]).toEqual([false, 7]);
  });
});

test('a ceded import is not taken on answers from before a stall', () => {
  const harness = start('a');
  const ceding = { slots: slotRange(5002, 10000) };
  harness.bus.commands.setSlot(5001, { action: 'importing', id: id('b') }, false);
  harness.receiveInbound('b', MessageType.ping, ceding);
  harness.bus.settle();
  harness.receive('b', MessageType.pong, ceding);
  harness.receive('c', MessageType.pong);
  stall(harness);
  harness.bus.settle();
  expect(ownerOf(harness, 5001)).toBe('b');
  harness.pass(1000, ['b']);
  expect(ownerOf(harness, 5001)).toBe('a');
});

describe('a replica', () => {
  test.each([
    ['accepts it from its primary', 'a', 2, 'a'],
    ['prefers a newer claim', 'a', 9, 'b'],
    ['ignores it from another node', 'c', 2, 'b'],
  ])('that gets a list of withheld slots %s', (_, sender, ownersEpoch, owner) => {
    const harness = start('r');
    claim(harness, 'b', 5001, ownersEpoch);
    const body = moduleBody(KVASIR_MODULE, KvasirEvent.withheld, bitmap(5001));
    harness.receiveInbound(sender, MessageType.module, { body });
    expect(ownerOf(harness, 5001)).toBe(owner);
  });

  test('remembers an offer despite an older PONG on the other link', () => {
    const harness = start('r');
    withhold(harness);
    harness.receive('a', MessageType.pong, { slots: slotRange(0, 5000) });
    expect(harness.bus.table.isUnclaimed(0)).toBe(true);
  });

  test('remembers an offer despite an UPDATE from a node that has not seen it', () => {
    const harness = start('r');
    withhold(harness);
    harness.receiveInbound('b', MessageType.update, { body: updateBody(6, id('a'), bitmap(0, 5000)) });
    expect([harness.node('a').configEpoch, harness.bus.table.isUnclaimed(0)]).toEqual([6, true]);
  });

  test("is promoted with the slots in doubt that its primary's predecessor has left", () => {
    const harness = start('s');
    const successor = { configEpoch: 6, currentEpoch: 6, slots: slotRange(1, 5000) };
    harness.keys.set(0, 1);
    harness.receiveInbound('r', MessageType.ping, { ...successor, replicaOf: null });
    harness.receiveInbound('a', MessageType.ping, { ...successor, replicaOf: id('r') });
    harness.bus.commands.failover('takeover', 'test');
    expect(harness.bus.table.unclaimedOf(harness.myself)).toEqual([0]);
    expect(harness.done).not.toContain('delete 0');
  });

  test("gets no vote before it knows of its primary's slots", () => {
    const harness = start('c');
    const request = {
      currentEpoch: 6,
      configEpoch: 0,
      slots: new SlotSet(),
      messageFlags: MessageFlag.forceAck,
    };
    harness.receiveInbound('r', MessageType.authRequest, request);
    expect(harness.sentTo('r')).toEqual(['update']);
  });

  test('that has never synced has not caught up with a primary that paused at offset 0', () => {
    const harness = start('r');
    harness.dataAge = Infinity;
    harness.bus.commands.failover('default', 'test');
    harness.receiveInbound('a', MessageType.ping, {
      messageFlags: MessageFlag.extensions | MessageFlag.paused,
    });
    harness.pass(300);
    expect(harness.sentTo('b')).not.toContain('auth-req');
    harness.dataAge = 0;
    harness.pass(100);
    expect(harness.sentTo('b')).toContain('auth-req');
  });
});

describe('during a manual failover, the primary', () => {
  test('resumes writes after the timeout only when the replica has answered', () => {
    const harness = start('a', [], { nodeTimeout: 15_000, manualFailoverTimeout: 1000 });
    harness.receiveInbound('r', MessageType.mfstart);
    harness.pass(1500, ['r']);
    expect(harness.done).not.toContain('resume');
    for (const { out } = harness.links.get('r')!; out.pongs < out.pings;)
      harness.receive('r', MessageType.pong);
    harness.pass(100);
    expect(harness.done).toContain('resume');
  });

  test('does not end its recovery', () => {
    const harness = new Harness(saved('a', CLUSTER), { manualFailoverTimeout: 1000 });
    harness.bus.loaded(0);
    harness.bus.settle();
    harness.connectAll();
    harness.receiveInbound('r', MessageType.mfstart);
    harness.pass(500);
    expect(harness.bus.recovering).toBe(true);
    harness.pass(2000);
    expect(harness.bus.recovering).toBe(false);
  });
});

describe('the write lease', () => {
  const isValid = (harness: Harness) => harness.now <= harness.leaseUntil;

  test('of a restarted primary waits for a replica that may have been promoted', () => {
    const harness = new Harness(saved('a', CLUSTER), { nodeTimeout: 15_000 });
    harness.bus.settle();
    harness.bus.tick();
    harness.connecting.splice(
      harness.connecting.findIndex(({ node }) => node!.id === id('r')),
      1,
    );
    harness.connectAll();
    harness.pass(3000);
    expect([harness.bus.up, isValid(harness)]).toEqual([true, false]);
    harness.pass(3000);
    expect(isValid(harness)).toBe(true);
  });

  test('is not renewed by the pong times of gossip alone', () => {
    const harness = start('a');
    const others = ['b', 'c', 'r', 's'];
    for (let i = 0; i < 20; i++) {
      for (const name of others) {
        harness.receiveInbound(name, MessageType.ping);
        harness.node(name).pongReceived = harness.now;
      }
      harness.pass(100, others);
    }
    expect([harness.bus.up, isValid(harness)]).toEqual([true, false]);
  });

  test('is not renewed by answers that waited in a socket during a second stall', () => {
    const harness = start('a');
    const others = ['b', 'c', 'r', 's'];
    stall(harness);
    harness.pass(100, others);
    stall(harness);
    for (const name of others)
      for (const { out } = harness.links.get(name)!; out.pongs < out.pings;)
        harness.receive(name, MessageType.pong);
    harness.pass(100, others);
    expect(isValid(harness)).toBe(false);
    harness.pass(300);
    expect(isValid(harness)).toBe(true);
  });
});

describe('nodes.conf', () => {
  type Step = (harness: Harness) => unknown;
  const importing: Step = ({ bus }) =>
    bus.commands.setSlot(5001, { action: 'importing', id: id('b') }, false);

  function savesAfter(myself: string, change: Step, before?: Step): boolean[] {
    const harness = start(myself, [
      { name: 't', of: 'b' },
      { name: 'u', of: 'a' },
    ]);
    before?.(harness);
    harness.bus.settle();
    harness.forget();
    change(harness);
    harness.bus.settle();
    return harness.saves;
  }

  test.each<[string, string, Step, Step?]>([
    ['a new epoch', 'b', ({ bus }) => bus.commands.bumpEpoch()],
    ['an offer', 'a', (harness) => offer(harness)],
    ["our primary's offer", 'r', withhold],
    ["our primary's new slot", 'r', (harness) => claim(harness, 'a', 5001)],
    ['an open slot', 'a', importing],
    [
      'a new replica',
      'a',
      (harness) => harness.receiveInbound('t', MessageType.ping, { replicaOf: id('a') }),
    ],
    [
      "a sibling's new primary",
      'r',
      (harness) => harness.receiveInbound('s', MessageType.ping, { replicaOf: id('u') }),
    ],
    ['the end of a recovery', 'a', ({ bus }) => bus.tick(), ({ bus }) => bus.loaded(0)],
  ])('is synced for %s', (...[, myself, change, before]) => {
    expect(savesAfter(myself, change, before)).toEqual([true]);
  });

  test.each<[string, Step, Step?]>([
    ['DELSLOTS', ({ bus }) => bus.commands.delSlots([0])],
    ['ADDSLOTS', ({ bus }) => bus.commands.addSlots([0]), ({ bus }) => bus.commands.delSlots([0])],
    [
      'SETSLOT NODE',
      ({ bus }) => bus.commands.setSlot(5001, { action: 'node', id: id('a') }, false),
      importing,
    ],
  ])('is written without a sync for %s', (...[, change, before]) => {
    expect(savesAfter('a', change, before)).toEqual([false]);
  });

  test('is not written when nothing has changed', () => {
    expect(savesAfter('a', (harness) => harness.pass(3000))).toEqual([]);
  });
});
