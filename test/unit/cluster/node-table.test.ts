import { describe, expect, test } from 'vitest';
import { SLOTS } from '../../../src/base/slots.js';
import { decodeGossip } from '../../../src/bus/wire/codec.js';
import { Flag, GOSSIP_ENTRY } from '../../../src/bus/wire/wire.js';
import { WordBuffer } from '../../../src/cluster/view/gossip-records.js';
import { ClusterNode } from '../../../src/cluster/view/node.js';
import { NodeTable } from '../../../src/cluster/view/node-table.js';
import { Random } from '../../simulation/random.js';
import { id, messageWith } from './harness.js';

function node(name: string, flags: number = Flag.primary, shard = name): ClusterNode {
  return new ClusterNode(
    name.length === 40 ? name : id(name),
    shard.length === 40 ? shard : id(shard),
    flags,
    1000,
  );
}

function tableOf(...nodes: ClusterNode[]): NodeTable {
  const table = new NodeTable(false);
  for (const one of nodes) {
    table.add(one);
    table.joinShard(one, one.shardId);
  }
  return table;
}

describe('the table of nodes', () => {
  test('finds nodes by ID string and by ID bytes after random adds, renames and deletes', () => {
    const random = new Random(1);
    const table = new NodeTable(false);
    const model = new Map<string, ClusterNode>();
    for (let i = 0; i < 3000; i++) {
      const what = random.below(10);
      if (what < 6 || model.size === 0) {
        const one = node(random.id());
        table.add(one);
        model.set(one.id, one);
      } else if (what < 8) {
        const one = random.pick([...model.values()]);
        table.delete(one);
        model.delete(one.id);
      } else {
        const one = random.pick([...model.values()]);
        model.delete(one.id);
        table.rename(one, random.id());
        model.set(one.id, one);
      }
    }
    expect(table.count).toBe(model.size);
    expect(new Set(table.nodes)).toEqual(new Set(model.values()));
    for (const [name, one] of model) {
      expect(table.find(name)).toBe(one);
      expect(table.findAt(messageWith(name, 4), 4)).toBe(one);
    }
    expect(table.find(id('q'))).toBeUndefined();
    expect(table.findAt(messageWith(id('q')), 0)).toBeUndefined();
  });

  test('ownership is the same by slot and by node', () => {
    const random = new Random(2);
    const nodes = ['a', 'b', 'c'].map((name) => node(name));
    const table = tableOf(...nodes);
    const model = new Array<ClusterNode | null>(SLOTS).fill(null);
    for (let i = 0; i < 50_000; i++) {
      const slot = random.below(SLOTS);
      const owner = random.pick([...nodes, null]);
      const last = Math.min(SLOTS - 1, slot + (random.chance(0.1) ? random.below(100) : 0));
      table.setOwners(slot, last, owner);
      model.fill(owner, slot, last + 1);
    }
    expect(model.every((owner, slot) => table.owner(slot) === owner)).toBe(true);
    for (const one of nodes) {
      const slots = model.flatMap((owner, slot) => (owner === one ? [slot] : []));
      expect([...one.slots]).toEqual(slots);
      expect(one.slots.count).toBe(slots.length);
    }
    table.delete(nodes[0]!);
    expect(model.every((owner, slot) => table.owner(slot) === (owner === nodes[0] ? null : owner))).toBe(
      true,
    );
    // A new node reuses the index, but does not inherit the slots.
    const late = node('d');
    table.add(late);
    expect(late.slots.count).toBe(0);
    expect(model.some((_, slot) => table.owner(slot) === late)).toBe(false);
  });

  test('a gossip entry reflects the current state of its node', () => {
    const one = node('a', Flag.primary | Flag.pfail);
    const table = new NodeTable(true);
    table.setAddress(one, '192.0.2.1', 1, 2, 3);
    table.add(one);
    one.pingSent = 5999;
    one.pongReceived = 4000;
    const message = new WordBuffer(8 + GOSSIP_ENTRY);
    message.bytes.fill(0xee);
    const told = message.bytes.subarray(8);
    table.writeGossip(message, 8, [one], 0);
    const expected = {
      id: id('a'),
      pingSent: 5,
      pongReceived: 4,
      ip: '192.0.2.1',
      busPort: 3,
      flags: one.flags,
    };
    // With TLS, `port` is the TLS port.
    expect(decodeGossip(told, 0)).toEqual({ ...expected, port: 2, otherPort: 1 });
    table.setAddress(one, '::1', 1, 20, 3);
    table.rename(one, id('b'));
    table.clearPfail(one);
    table.writeGossip(message, 8, [one], 0);
    expect(decodeGossip(told, 0)).toEqual({
      ...expected,
      id: id('b'),
      ip: '::1',
      port: 20,
      otherPort: 1,
      flags: Flag.primary,
    });
  });

  test('a deleted node leaves nothing behind', () => {
    const [primary, replica, other] = [node('a'), node('b', Flag.replica, 'a'), node('c')];
    const table = tableOf(primary, replica, other);
    replica.primary = primary;
    primary.addReplica(replica);
    table.setOwners(1, 1, primary);
    table.unclaim(1);
    table.migrating.set(2, primary);
    table.importing.set(3, primary);
    table.addReport(other, primary, 5);
    table.markPfail(primary);
    table.delete(primary);
    expect(table.owner(1)).toBeNull();
    expect(table.unclaimed.count).toBe(0);
    expect(table.migrating.size + table.importing.size).toBe(0);
    expect(table.countReports(other, 0)).toBe(0);
    expect(table.pfail.size).toBe(0);
    expect(replica.primary).toBeNull();
    expect(table.shards.get(id('a'))).toEqual([replica]);
  });

  test('a deleted node is not found next to its neighbour', () => {
    const [a, b] = [node('a'), node('b')];
    const table = tableOf(a, b);
    expect(table.findAt(messageWith(a.id), 0)).toBe(a);
    expect(table.findAt(messageWith(b.id), 0)).toBe(b);
    table.delete(b);
    expect(table.findAt(messageWith(a.id), 0)).toBe(a);
    expect(table.findAt(messageWith(b.id), 0)).toBeUndefined();
  });

  test('a primary is a replica migration target while it has replicas, or if it gets slots while others have replicas', () => {
    const [a, b, replica] = [node('a'), node('b'), node('c', Flag.replica, 'a')];
    const table = tableOf(a, b, replica);
    table.setOwners(1, 1, b);
    expect(b.is(Flag.migrateTo)).toBe(false);
    a.addReplica(replica);
    expect(a.is(Flag.migrateTo)).toBe(true);
    table.setOwners(1, 1, null);
    table.setOwners(1, 1, b);
    expect(b.is(Flag.migrateTo)).toBe(true);
    a.removeReplica(replica);
    expect(a.is(Flag.migrateTo)).toBe(false);
    // Removing a node that is not a replica changes nothing.
    b.removeReplica(replica);
    expect(b.is(Flag.migrateTo)).toBe(true);
  });

  test('failure reports expire, and none are added for a failed node', () => {
    const [a, b, c] = [node('a'), node('b'), node('c')];
    const table = tableOf(a, b, c);
    expect(table.addReport(a, b, 100)).toBe(true);
    expect(table.addReport(a, c, 200)).toBe(true);
    expect(table.addReport(a, b, 300)).toBe(false);
    expect(table.countReports(a, 99)).toBe(2);
    expect(table.countReports(a, 200)).toBe(1);
    expect(table.deleteReport(a, c)).toBe(false);
    expect(table.deleteReport(a, b)).toBe(true);
    a.flags |= Flag.fail;
    expect(table.addReport(a, b, 400)).toBe(false);
    expect(table.countReports(a, 0)).toBe(0);
  });

  test('a node stays blacklisted until its entry expires', () => {
    const table = new NodeTable(false);
    table.forget(id('a'), 5000, 0);
    expect(table.isForgotten(id('a'), 5000)).toBe(true);
    expect(table.forgotten(1500)).toEqual([{ id: id('a'), ttl: 3 }]);
    expect(table.isForgotten(id('a'), 5001)).toBe(false);
    expect(table.forgotten(5001)).toEqual([]);
    expect(table.isForgotten(id('b'), 0)).toBe(false);
  });
});
