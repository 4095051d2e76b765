import { describe, expect, test } from 'vitest';
import { updateBody } from '../../../src/bus/wire/codec.js';
import { Flag, MessageFlag, MessageType } from '../../../src/bus/wire/wire.js';
import { slotsOf } from '../../../src/cluster/view/slot-set.js';
import { Harness, id, messageWith, slotRange } from './harness.js';

const CLUSTER = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
  { name: 'r', of: 'a' },
  { name: 's', of: 'b' },
] as const;

const TO_B = { action: 'node', id: id('b') } as const;

function bitmap(first: number, last: number): Buffer {
  const bytes = Buffer.alloc(2048);
  slotRange(first, last).writeTo(bytes, 0);
  return bytes;
}

function update(harness: Harness, about: string, epoch: number, first: number, last: number): void {
  harness.receive('c', MessageType.update, { body: updateBody(epoch, id(about), bitmap(first, last)) });
  harness.bus.settle();
}

describe('a claim', () => {
  test('wins with a newer epoch but not with an older or equal one, and an outdated claimer gets an UPDATE', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.receive('b', MessageType.pong, { slots: slotRange(5001, 10002), configEpoch: 3 });
    expect(harness.node('b').slots.ranges()).toEqual([[5001, 10000]]);
    harness.receive('b', MessageType.pong, { slots: slotRange(5001, 10002), configEpoch: 2 });
    expect(harness.node('c').slots.has(10001)).toBe(true);
    expect(harness.lastTo('b', 'update').body).toMatchObject({ about: id('c'), configEpoch: 3 });
    harness.receive('b', MessageType.pong, {
      slots: slotRange(5001, 10002),
      configEpoch: 4,
      currentEpoch: 4,
    });
    expect(harness.node('b').slots.ranges()).toEqual([[5001, 10002]]);
    expect(harness.bus.currentEpoch).toBe(4);
    expect(
      harness.logged(/^Mismatch in topology information for sender node b+ \(10.0.0.2:6379\) in shard b+$/),
    ).toBe(true);
    expect(
      harness.logged(
        /^Slot range \[10001, 10002\] is migrated from node c+ .* in shard c+ to node b+ .* in shard b+\.$/,
      ),
    ).toBe(true);
    // The save can wait: our shard is not involved, and b and c have the change on disk.
    harness.bus.settle();
    expect(harness.saves).toEqual([]);
    harness.pass(100);
    expect(harness.saves).toEqual([false]);
  });

  test('by the target of a migrating slot needs no fsync', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.bus.commands.setSlot(5000, { action: 'migrating', id: id('b') }, false);
    // Get the save of the new epoch out of the way first.
    harness.receive('b', MessageType.pong, {
      slots: slotRange(5001, 10000),
      configEpoch: 4,
      currentEpoch: 4,
    });
    harness.bus.settle();
    harness.saves.length = 0;
    // Only the loss of a slot that was not migrating needs an fsync.
    for (const [first, synced] of [
      [5000, false],
      [4999, true],
    ] as const) {
      harness.receive('b', MessageType.pong, {
        slots: slotRange(first, 10000),
        configEpoch: 4,
        currentEpoch: 4,
      });
      expect(harness.bus.table.owner(first)).toBe(harness.node('b'));
      harness.bus.settle();
      expect(harness.saves).toEqual([synced]);
      harness.saves.length = 0;
    }
  });

  test('to an unassigned slot wins with any epoch', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.bus.commands.delSlots([12000]);
    harness.receive('b', MessageType.pong, { slots: slotRange(12000, 12000), configEpoch: 0 });
    expect(harness.bus.table.owner(12000)).toBe(harness.node('b'));
  });

  test('that omits a slot leaves it assigned until another node claims it, and UPDATEs omit it too', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.receive('c', MessageType.pong, { slots: slotRange(10002, 16383) });
    const { table } = harness.bus;
    expect(table.owner(10001)).toBe(harness.node('c'));
    expect(table.isUnclaimed(10001)).toBe(true);
    harness.receive('b', MessageType.pong, { slots: slotRange(5001, 10100), configEpoch: 2 });
    // b gets the unclaimed slot, but not the others.
    expect(table.owner(10001)).toBe(harness.node('b'));
    expect(table.isUnclaimed(10001)).toBe(false);
    const told = harness.lastTo('b', 'update').body;
    if (told.kind !== 'update') throw new Error(told.kind);
    expect([...slotsOf(told.slots)][0]).toBe(10002);

    harness.receive('c', MessageType.pong, { slots: slotRange(10003, 16383) });
    harness.receive('c', MessageType.pong, { slots: slotRange(10002, 16383) });
    expect(table.isUnclaimed(10002)).toBe(false);
  });

  test('by the target of a grant wins even after our epoch has grown, unlike one by another node', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.bus.take([]);
    expect(harness.myself.configEpoch).toBe(4);
    harness.bus.handover.offer(
      [
        [1, 3],
        [7, 7],
      ],
      harness.node('b'),
    );
    harness.bus.handover.grant(
      [
        [1, 3],
        [7, 7],
      ],
      harness.node('b'),
    );
    harness.bus.handover.revoke([[3, 3]]);
    harness.receive('c', MessageType.pong, { slots: slotRange(10002, 16383), configEpoch: 8 });
    harness.bus.take([]);
    expect(harness.myself.configEpoch).toBe(9);
    const owners = () => [1, 2, 3].map((slot) => harness.bus.table.owner(slot)!.id[0]);
    // A claim that predates the grant (the permission to take the slots), by a former owner that has lost its
    // disk.
    harness.receive('b', MessageType.pong, { slots: slotRange(1, 3), configEpoch: 4 });
    harness.receive('c', MessageType.pong, { slots: slotRange(1, 1), configEpoch: 8 });
    expect(owners()).toEqual(['a', 'a', 'a']);
    harness.receive('b', MessageType.pong, { slots: slotRange(1, 3), configEpoch: 5 });
    expect(owners()).toEqual(['b', 'b', 'a']);
    // A grant applies only once.
    harness.bus.take([[1, 1]]);
    harness.receive('b', MessageType.pong, { slots: slotRange(1, 2), configEpoch: 5 });
    expect(harness.bus.table.owner(1)).toBe(harness.myself);
    // The grant also applies to a replica that has replaced the target.
    harness.receive('s', MessageType.pong, { replicaOf: null, configEpoch: 6, slots: slotRange(7, 7) });
    expect(harness.bus.table.owner(7)).toBe(harness.node('s'));
  });

  test('of ours omits slots that we granted before our epoch grew', () => {
    const harness = Harness.up('a', CLUSTER);
    const claimed = () => {
      harness.bus.settle();
      return slotsOf(harness.lastTo('b', 'pong').header!.slots).next().value;
    };
    harness.bus.take([]);
    harness.bus.handover.offer([[0, 0]], harness.node('b'));
    harness.bus.handover.offer([[0, 0]], harness.node('b'));
    harness.bus.handover.grant([[0, 0]], harness.node('b'));
    harness.bus.commands.bumpEpoch();
    harness.receive('c', MessageType.pong, { configEpoch: 9, currentEpoch: 9 });
    expect(claimed()).toBe(0);
    harness.bus.take([]);
    expect(harness.myself.configEpoch).toBe(10);
    expect(claimed()).toBe(1);
    // The target did not take the slot.
    harness.bus.handover.revoke([[0, 0]]);
    harness.receive('c', MessageType.pong, { configEpoch: 11, currentEpoch: 11 });
    harness.bus.take([]);
    expect(claimed()).toBe(0);
  });

  test('wins a slot that is still assigned to a former primary of another shard', () => {
    const harness = Harness.up('a', [...CLUSTER, { name: 't', of: 'b' }]);
    // While we were away, b gave a slot to c, whose epoch is older, and then t replaced b.
    harness.node('b').configEpoch = 8;
    harness.receive('t', MessageType.pong, { replicaOf: null, configEpoch: 9, slots: slotRange(5001, 9999) });
    harness.receive('b', MessageType.pong, { replicaOf: id('t'), configEpoch: 9 });
    expect(harness.bus.table.owner(10000)).toBe(harness.node('b'));
    harness.receive('c', MessageType.pong, { slots: slotRange(10000, 16383) });
    expect(harness.bus.table.owner(10000)).toBe(harness.node('c'));
  });

  test('by the target needs our epoch, which counts as shared only once the target has reported it', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.receive('b', MessageType.pong);
    harness.bus.take([]);
    harness.forget();
    expect(harness.bus.handover.shareEpoch(harness.node('b'))).toBe(false);
    expect(harness.sentTo('b')).toEqual(['ping']);
    harness.receive('b', MessageType.pong);
    expect(harness.bus.handover.shareEpoch(harness.node('b'))).toBe(true);
  });

  test('to slots in which we have keys deletes those keys', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.keys.set(7, 3).set(9, 1).set(100, 1);
    harness.receive('b', MessageType.pong, { slots: slotRange(0, 50), configEpoch: 9 });
    expect(harness.done).toEqual(['delete 7 9']);
    expect(harness.logged(/^Deleting keys in dirty slot 7 on node a+ \(10.0.0.1:6379\) in shard a+$/)).toBe(
      true,
    );
  });

  test('to our last slots makes us a replica of the claimer, if replica migration is allowed', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.keys.set(7, 3);
    harness.receive('b', MessageType.pong, { slots: slotRange(0, 10000), configEpoch: 9 });
    expect(harness.done).toEqual(['replicate b fully']);
    expect(harness.myself.primary).toBe(harness.node('b'));
    expect(harness.myself.shardId).toBe(id('b'));
    harness.bus.settle();
    expect(harness.lastTo('c', 'pong').header).toMatchObject({ replicaOf: id('b'), configEpoch: 9 });
    const other = Harness.up('a', CLUSTER, { allowReplicaMigration: false });
    other.keys.set(7, 3);
    other.receive('b', MessageType.pong, { slots: slotRange(0, 10000), configEpoch: 9 });
    expect(other.myself.isPrimary).toBe(true);
    expect(other.done).toEqual(['delete 7']);
    expect(
      other.logged(/^My last slot was migrated to node b+ .* in shard b+\. I am now an empty primary\.$/),
    ).toBe(true);
  });

  test('by a sibling replica to the slots of our primary makes us follow it without a full sync', () => {
    const harness = Harness.up('r', [...CLUSTER, { name: 'q', of: 'a' }], { allowReplicaMigration: false });
    harness.receive('q', MessageType.pong, { replicaOf: null, configEpoch: 9, slots: slotRange(0, 5000) });
    expect(harness.myself.primary).toBe(harness.node('q'));
    expect(harness.done).toEqual(['replicate q']);
  });

  test('without slots, in a shard without slots, selects the primary by epoch', () => {
    const harness = Harness.up('x', [...CLUSTER, { name: 'x', epoch: 5 }, { name: 'y', of: 'x' }]);
    harness.receive('y', MessageType.pong, { replicaOf: null, configEpoch: 6 });
    expect(harness.myself.primary).toBe(harness.node('y'));
    const other = Harness.up('x', [...CLUSTER, { name: 'x', epoch: 5 }, { name: 'y', of: 'x' }]);
    other.receive('y', MessageType.pong, { replicaOf: null, configEpoch: 4 });
    expect(other.myself.isPrimary).toBe(true);
  });
});

describe('UPDATE', () => {
  test('applies the slots and the epoch of a third node', () => {
    const harness = Harness.up('a', CLUSTER);
    update(harness, 's', 8, 5001, 10000);
    expect(harness.node('s')).toMatchObject({ isPrimary: true, configEpoch: 8 });
    expect(harness.node('s').slots.count).toBe(5000);
    expect(harness.node('b').slots.count).toBe(0);
    update(harness, 'b', 9, 5001, 10000);
    expect(harness.node('s').slots.count).toBe(0);
  });

  test('is ignored if it is stale or about an unknown node, and moves no slots if it is about us', () => {
    const harness = Harness.up('a', CLUSTER);
    update(harness, 'b', 1, 0, 10);
    update(harness, 'x', 9, 0, 10);
    update(harness, 'a', 9, 0, 16383);
    expect(harness.myself.slots.ranges()).toEqual([[0, 5000]]);
    expect(harness.logged(/^Discarding UPDATE message about myself\.$/)).toBe(true);
  });

  test('makes a replaced primary a replica of the new owner of its slots', () => {
    const harness = Harness.up('a', CLUSTER);
    update(harness, 'r', 8, 0, 5000);
    expect(harness.myself.primary).toBe(harness.node('r'));
    expect(harness.done).toContain('replicate r');
  });
});

describe('role changes', () => {
  test('a primary that now replicates its former replica passes its slots to it, before that node claims them', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.receive('b', MessageType.pong, {
      replicaOf: id('s'),
      configEpoch: 8,
      slots: slotRange(5001, 10000),
    });
    expect(harness.node('s')).toMatchObject({ isPrimary: true, configEpoch: 8 });
    expect(harness.node('s').slots.count).toBe(5000);
    expect(harness.node('b').primary).toBe(harness.node('s'));
    expect(
      harness.logged(
        /^A failover occurred in shard b+; node b+ .* lost 5000 slot\(s\) and failed over to node s+ /,
      ),
    ).toBe(true);
  });

  test('a role change with an old epoch is ignored', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.receive('b', MessageType.pong, { replicaOf: id('s'), configEpoch: 1 });
    expect(harness.node('b').isPrimary).toBe(true);
    expect(
      harness.logged(/^Ignore stale message from b+ .*; gossip config epoch: 1, current config epoch: 2$/),
    ).toBe(true);
  });

  test('a primary that moves to another shard loses its slots', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.receive('b', MessageType.pong, { replicaOf: id('c') });
    expect(harness.bus.table.owner(5001)).toBeNull();
    expect(harness.node('b')).toMatchObject({ isReplica: true, shardId: id('c') });
    expect(
      harness.logged(
        /^Node b+ .* is no longer primary of shard b+; removed all 5000 slot\(s\) it used to own$/,
      ),
    ).toBe(true);
    expect(
      harness.logged(/^Node b+ \(10.0.0.2:6379\) is now a replica of node c+ \(10.0.0.3:6379\) in shard c+$/),
    ).toBe(true);
  });

  test('a sub-replica follows the top-level primary', () => {
    const harness = Harness.up('r', CLUSTER);
    harness.receive('a', MessageType.pong, { replicaOf: id('c') });
    expect(harness.myself.primary).toBe(harness.node('c'));
    expect(harness.logged(/^I'm a sub-replica! Reconfiguring myself as a replica of c+ from a+$/)).toBe(true);
    expect(harness.done).toContain('replicate c fully');
  });

  test('of two primaries with the same epoch, the one with the smaller ID takes a new epoch', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.receive('b', MessageType.pong, { configEpoch: 1 });
    expect(harness.myself.configEpoch).toBe(1);
    harness.receive('c', MessageType.pong, { configEpoch: 3 });
    harness.bus.take([]);
    harness.receive('b', MessageType.pong, { configEpoch: 4, currentEpoch: 4 });
    expect(harness.myself.configEpoch).toBe(5);
    expect(
      harness.logged(/^configEpoch collision with node b+ \(10.0.0.2:6379\)\. configEpoch set to 5$/),
    ).toBe(true);
    const greater = Harness.up('b', CLUSTER);
    greater.receive('a', MessageType.pong, { configEpoch: 2 });
    expect(greater.myself.configEpoch).toBe(2);
  });

  test('a replica starts replicating as soon as the address of its primary is known', () => {
    const harness = Harness.up('r', CLUSTER);
    harness.replicates = false;
    harness.bus.tick();
    expect(harness.done).toEqual(['replicate a']);
  });
});

describe('key-by-key slot migration', () => {
  const nodeB = { action: 'migrating', id: id('b') } as const;
  const fromB = { action: 'importing', id: id('b') } as const;

  test('refuses invalid SETSLOT commands', () => {
    const harness = Harness.up('a', CLUSTER);
    const { commands } = harness.bus;
    const replica = Harness.up('r', CLUSTER).bus.commands;
    expect(replica.setSlot(1, TO_B, false)).toBe('Please use SETSLOT only with masters.');
    expect(replica.setSlot(1, TO_B, true)).toBeNull();
    expect(commands.setSlot(5001, nodeB, false)).toBe("I'm not the owner of hash slot 5001");
    expect(commands.setSlot(1, fromB, false)).toBe("I'm already the owner of hash slot 1");
    expect(commands.setSlot(1, { action: 'migrating', id: id('x') }, false)).toBe(
      `I don't know about node ${id('x')}`,
    );
    expect(commands.setSlot(1, { action: 'node', id: id('x') }, false)).toBe(`Unknown node ${id('x')}`);
    expect(commands.setSlot(1, { action: 'migrating', id: id('a') }, false)).toBe('Target node is myself');
    expect(commands.setSlot(1, { action: 'node', id: id('r') }, false)).toBe('Target node is not a master');
    harness.keys.set(1, 1);
    expect(commands.setSlot(1, TO_B, false)).toBe(
      "Can't assign hashslot 1 to a different node while I still hold keys for this hash slot.",
    );
  });

  test('shows in CLUSTER NODES, and ends with STABLE or NODE', () => {
    const harness = Harness.up('a', CLUSTER);
    const { commands, table, views } = harness.bus;
    const own = () => views.line(harness.myself, { tls: false, ipv6: false });
    commands.setSlot(1, nodeB, false);
    commands.setSlot(5001, fromB, false);
    expect(own().endsWith(` 0-5000 [1->-${id('b')}] [5001-<-${id('b')}]`)).toBe(true);
    commands.setSlot(1, { action: 'stable' }, false);
    expect(table.migrating.size).toBe(0);
    commands.setSlot(1, nodeB, false);
    commands.setSlot(1, TO_B, false);
    expect(table.migrating.size).toBe(0);
    expect(table.owner(1)).toBe(harness.node('b'));
    expect(harness.myself.configEpoch).toBe(1);
    // The importing node takes a new epoch and broadcasts it.
    commands.setSlot(5001, { action: 'node', id: id('a') }, false);
    expect(table.importing.size).toBe(0);
    expect(harness.myself.configEpoch).toBe(4);
    expect(harness.logged(/^ConfigEpoch updated after importing slot 5001$/)).toBe(true);
    harness.bus.settle();
    expect(harness.lastTo('c', 'pong').header!.configEpoch).toBe(4);
  });

  test.each([
    ['b', 4, 'b'],
    ['b', 3, 'a'],
    ['c', 4, 'a'],
  ])('to b, at our epoch 4: a claim of %s with epoch %i leaves the slot with %s', (name, epoch, owner) => {
    const harness = Harness.up('a', CLUSTER);
    const { commands, table } = harness.bus;
    commands.setSlot(1, nodeB, false);
    commands.bumpEpoch();
    expect(harness.myself.configEpoch).toBe(4);
    harness.receive(name, MessageType.pong, { slots: slotRange(1, 2), configEpoch: epoch });
    expect([table.owner(1)!.id, table.owner(2)!.id]).toEqual([id(owner), id('a')]);
  });

  test('of the last slot makes us a replica, or an empty primary', () => {
    for (const allowReplicaMigration of [true, false]) {
      const harness = Harness.up('a', CLUSTER, { allowReplicaMigration });
      for (let slot = 0; slot <= 5000; slot++) harness.bus.commands.setSlot(slot, TO_B, false);
      expect(harness.myself.isReplica).toBe(allowReplicaMigration);
      expect(harness.done).toEqual(allowReplicaMigration ? ['replicate b fully'] : []);
    }
  });

  test('continues with the new primary after a failover in the other shard', () => {
    const harness = Harness.up('a', CLUSTER);
    const { commands, table } = harness.bus;
    commands.setSlot(1, nodeB, false);
    commands.setSlot(5001, fromB, false);
    harness.receive('s', MessageType.pong, {
      replicaOf: null,
      configEpoch: 8,
      slots: slotRange(5001, 10000),
    });
    expect(table.importing.get(5001)).toBe(harness.node('s'));
    expect(table.migrating.get(1)).toBe(harness.node('s'));
  });

  test('ends when another shard claims the slot, and when the source gives it up', () => {
    const harness = Harness.up('a', CLUSTER);
    const { commands, table } = harness.bus;
    commands.setSlot(1, nodeB, false);
    harness.receive('c', MessageType.pong, { slots: slotRange(1, 1), configEpoch: 8 });
    expect(table.migrating.size).toBe(0);
    expect(harness.logged(/^Slot 1 is no longer being migrated to node b+ .* in shard b+\.$/)).toBe(true);
    commands.setSlot(5001, fromB, false);
    commands.setSlot(5002, fromB, false);
    harness.receive('b', MessageType.pong, { slots: slotRange(5002, 10000) });
    harness.bus.settle();
    harness.receive('c', MessageType.pong);
    harness.receive('b', MessageType.pong, { slots: slotRange(5002, 10000) });
    harness.bus.settle();
    expect(table.owner(5001)).toBe(harness.myself);
    expect([...table.importing.keys()]).toEqual([5002]);
    expect(harness.myself.configEpoch).toBe(9);
    harness.receive('c', MessageType.pong, { slots: slotRange(5002, 5002), configEpoch: 12 });
    expect(table.importing.size).toBe(0);
  });

  test('does not take a slot that the source has given to a third shard', () => {
    const harness = Harness.up('a', CLUSTER);
    const { commands, table } = harness.bus;
    commands.setSlot(10000, fromB, false);
    for (let i = 0; i < 3; i++) {
      harness.receive('b', MessageType.pong, { slots: slotRange(5001, 9999) });
      harness.bus.settle();
    }
    harness.receive('c', MessageType.pong, { slots: slotRange(10000, 16383) });
    harness.bus.settle();
    expect(table.owner(10000)).toBe(harness.node('c'));
    expect(table.importing.size).toBe(0);
  });

  test.each([
    ['has in doubt', 10000, MessageFlag.withholds, 'b'],
    ['never owned', 10001, 0, 'c'],
  ])('does not take a slot that the source %s', (_, slot, flag, owner) => {
    const harness = Harness.up('a', CLUSTER);
    harness.bus.commands.setSlot(slot, fromB, false);
    for (let i = 0; i < 3; i++) {
      harness.receive('b', MessageType.pong, {
        slots: slotRange(5001, 9999),
        messageFlags: MessageFlag.extensions | flag,
      });
      harness.receive('c', MessageType.pong);
      harness.bus.settle();
    }
    expect(harness.bus.table.owner(slot)).toBe(harness.node(owner));
  });

  test('a source sets the withholds flag when its claim omits slots in doubt', () => {
    const harness = Harness.up('a', CLUSTER);
    const flag = () => {
      harness.receiveInbound('b', MessageType.ping);
      return harness.lastTo('b', 'pong').header!.messageFlags & MessageFlag.withholds;
    };
    expect(flag()).toBe(0);
    harness.bus.doubt([1]);
    expect(flag()).toBe(MessageFlag.withholds);
  });
});

describe('commands', () => {
  test('ADDSLOTS and DELSLOTS apply to all slots or none', () => {
    const harness = Harness.up('a', CLUSTER);
    const { commands, table } = harness.bus;
    expect(commands.addSlots([5])).toBe('Slot 5 is already busy');
    expect(commands.delSlots([5, 6, 5])).toBe('Slot 5 specified multiple times');
    expect(table.owner(6)).toBe(harness.myself);
    expect(commands.delSlots([5, 6])).toBeNull();
    expect(commands.delSlots([7, 5])).toBe('Slot 5 is already unassigned');
    expect(table.owner(7)).toBe(harness.myself);
    expect(commands.addSlots([5, 6])).toBeNull();
    harness.keys.set(1, 1);
    expect(commands.flushSlots()).toBe('DB must be empty to perform CLUSTER FLUSHSLOTS.');
    harness.keys.clear();
    expect(commands.flushSlots()).toBeNull();
    expect(harness.myself.slots.count).toBe(0);
  });

  test('FORGET', () => {
    const harness = Harness.up('r', CLUSTER);
    const { commands } = harness.bus;
    expect(commands.forget(id('x'), 'me')).toBe(`Unknown node ${id('x')}`);
    expect(commands.forget(id('r'), 'me')).toBe("I tried hard but I can't forget myself...");
    expect(commands.forget(id('a'), 'me')).toBe("Can't forget my master!");
    expect(commands.forget(id('c'), 'me')).toBeNull();
    expect(commands.forget(id('c'), 'me')).toBeNull();
    expect(harness.done).toEqual(['close to c', 'close from c']);
    expect(harness.bus.table.owner(16383)).toBeNull();
  });

  test('BUMPEPOCH and SET-CONFIG-EPOCH', () => {
    const harness = Harness.up('a', CLUSTER);
    expect([harness.bus.commands.bumpEpoch(), harness.bus.myself.configEpoch]).toEqual([null, 4]);
    expect([harness.bus.commands.bumpEpoch(), harness.bus.myself.configEpoch]).toEqual([null, 4]);
    expect(harness.bus.commands.setConfigEpoch(9)).toMatch(
      /only when the node does not know any other node\.$/,
    );
    const alone = new Harness(null);
    expect(alone.bus.commands.setConfigEpoch(-1)).toBe('Invalid config epoch specified: -1');
    expect(alone.bus.commands.setConfigEpoch(9)).toBeNull();
    expect(alone.bus.currentEpoch).toBe(9);
    expect(alone.bus.commands.setConfigEpoch(10)).toBe('Node config epoch is already non-zero');
  });

  test('REPLICATE', () => {
    const harness = Harness.up('x', [...CLUSTER, { name: 'x', epoch: 5 }]);
    const { commands } = harness.bus;
    expect(commands.replicate(id('q'))).toBe(`Unknown node ${id('q')}`);
    expect(commands.replicate(id('x'))).toBe("Can't replicate myself");
    expect(commands.replicate(id('r'))).toBe('I can only replicate a master, not a replica.');
    harness.keys.set(1, 1);
    expect(commands.replicate(id('a'))).toBe(
      'To set a master the node must be empty and without assigned slots.',
    );
    harness.keys.clear();
    expect(commands.replicate(id('a'))).toBeNull();
    expect(harness.myself).toMatchObject({ isReplica: true, shardId: id('a') });
    expect(harness.done).toEqual(['replicate a fully']);
    expect(commands.replicate(id('a'))).toBeNull();
    expect(commands.replicate(id('b'))).toBeNull();
    expect(harness.node('a').replicas.map((node) => node.id[0])).toEqual(['r']);
    harness.done = [];
    expect(commands.replicateNoOne('me')).toBeNull();
    expect(harness.done).toEqual(['primary', 'flush']);
    expect(harness.myself.isPrimary).toBe(true);
    expect(CLUSTER.map(({ name }) => id(name))).not.toContain(harness.myself.shardId);
    expect(harness.bus.table.shards.get(harness.myself.shardId)).toEqual([harness.myself]);
  });

  test('RESET SOFT keeps the node ID, and RESET HARD changes it', () => {
    for (const hard of [false, true]) {
      const harness = Harness.up('r', CLUSTER);
      expect(harness.bus.commands.reset(hard, 'me')).toBeNull();
      expect(harness.bus.table.nodes).toEqual([harness.myself]);
      expect(harness.myself.id === id('r')).toBe(!hard);
      expect(harness.bus.currentEpoch).toBe(hard ? 0 : 3);
      expect(harness.myself).toMatchObject({ isPrimary: true, primary: null });
      expect(harness.myself.shardId).not.toBe(id('a'));
      expect(harness.done).toContain('flush');
      expect(harness.bus.table.findAt(messageWith(harness.myself.id), 0)).toBe(harness.myself);
    }
    const primary = Harness.up('a', CLUSTER);
    primary.keys.set(1, 1);
    expect(primary.bus.commands.reset(true, 'me')).toBe(
      "CLUSTER RESET can't be called with master nodes containing keys",
    );
  });

  test('keys and slots are reconciled after a load', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.bus.commands.delSlots([16383]);
    harness.bus.commands.setSlot(5002, { action: 'importing', id: id('b') }, false);
    harness.keys.set(1, 1).set(5001, 2).set(5002, 3).set(16383, 4);
    harness.bus.loaded();
    expect(harness.bus.table.owner(16383)).toBe(harness.myself);
    expect(harness.done).toEqual(['delete 5001']);
    expect(harness.logged(/^I have keys for unassigned slot 16383\. Taking responsibility for it\.$/)).toBe(
      true,
    );
  });

  test('changed settings are announced', () => {
    const harness = Harness.up('r', CLUSTER);
    harness.bus.configured({ ...harness.settings, ip: '192.0.2.9', tcpPort: 7, replicaNoFailover: true });
    harness.receiveInbound('a', MessageType.ping);
    expect(harness.lastTo('a', 'pong').header).toMatchObject({ ip: '192.0.2.9', port: 7 });
    expect(harness.lastTo('a', 'pong').header!.flags & Flag.nofailover).not.toBe(0);
    harness.bus.configured(harness.settings);
    expect(harness.myself.ip).toBe('');
  });
});
