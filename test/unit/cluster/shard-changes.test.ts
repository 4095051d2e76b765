/** Nodes that leave a shard, or follow another primary in it. */
import { describe, expect, test } from 'vitest';
import { MessageType } from '../../../src/bus/wire/wire.js';
import { SlotSet } from '../../../src/cluster/view/slot-set.js';
import { Harness, id } from './harness.js';

const CLUSTER = [
  { name: 'a', slots: [0, 8191], epoch: 1 },
  { name: 'b', slots: [8192, 16383], epoch: 2 },
  { name: 'r', of: 'a' },
  { name: 's', of: 'a' },
] as const;
/**
 * The message fields of a replica that has left its shard. It still has the epoch that it got when the
 * cluster was created.
 */
const LEFT = { replicaOf: null, configEpoch: 5, currentEpoch: 5, slots: new SlotSet() };

describe('a replica that leaves its shard', () => {
  test.each(['a', 's'])('is not mistaken for the new primary by node %s', (name) => {
    const harness = Harness.up(name, CLUSTER);
    harness.receiveInbound('r', MessageType.pong, { ...LEFT, extensions: { shardId: id('x') } });
    expect(harness.bus.table.owner(0)?.id).toBe(id('a'));
    expect(harness.node('r')).toMatchObject({ isPrimary: true, shardId: id('x') });
    expect(harness.done).not.toContain('replicate r');
  });

  test('stays a replica until a message names its shard', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.receiveInbound('r', MessageType.ping, { ...LEFT, extensions: { shardId: null } });
    expect(harness.bus.table.owner(0)?.id).toBe(id('a'));
    expect(harness.node('r').isReplica).toBe(true);
  });

  test('does not become the target of a key-by-key migration', () => {
    const harness = Harness.up('b', CLUSTER);
    harness.bus.commands.setSlot(9000, { action: 'migrating', id: id('a') }, false);
    harness.receiveInbound('r', MessageType.pong, { ...LEFT, extensions: { shardId: id('x') } });
    expect(harness.bus.table.migrating.get(9000)?.id).toBe(id('a'));
  });
});

test('a replica that hears of a failover from the old primary keeps its importing slots', () => {
  const harness = Harness.up('s', CLUSTER);
  harness.bus.commands.setSlot(9000, { action: 'importing', id: id('b') }, true);
  harness.receiveInbound('a', MessageType.ping, { replicaOf: id('r'), configEpoch: 3, currentEpoch: 3 });
  expect(harness.done).toContain('replicate r');
  expect(harness.bus.table.importing.get(9000)?.id).toBe(id('b'));
});
