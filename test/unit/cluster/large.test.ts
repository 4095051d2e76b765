/** The shortcuts that keep a large cluster cheap must not change what a node saves, announces or serves. */
import { describe, expect, test } from 'vitest';
import { NOTHING_ANNOUNCED } from '../../../src/base/announced.js';
import { Flag, GOSSIP_ENTRY, MessageType } from '../../../src/bus/wire/wire.js';
import { ClusterMapWriter } from '../../../src/cluster/map.js';
import { ClusterNode } from '../../../src/cluster/view/node.js';
import type { NativeServer } from '../../../src/native/addon.js';
import { Harness, id, type Member, slotRange, TIMEOUT } from './harness.js';

const CLUSTER: Member[] = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
  { name: 'd', of: 'a' },
  { name: 'e', of: 'b' },
];

/** The cluster with 2,000 extra nodes that have no address. */
function large(myself = 'a'): Harness {
  const harness = Harness.up(myself, CLUSTER);
  const { table } = harness.bus;
  for (let i = 0; i < 2000; i++) {
    const name = `${i}`.padEnd(40, 'f');
    table.add(new ClusterNode(name, name, Flag.primary | Flag.noaddr, harness.now));
  }
  return harness;
}

describe('nodes.conf', () => {
  const CHANGES: Record<string, (node: ClusterNode, harness: Harness) => unknown> = {
    id: (node, { bus }) => bus.table.rename(node, id('f')),
    ip: (node) => Object.assign(node, { ip: '10.0.0.200' }),
    tcpPort: (node) => node.tcpPort++,
    tlsPort: (node) => node.tlsPort++,
    busPort: (node) => node.busPort++,
    announced: (node) => Object.assign(node, { announced: { ...NOTHING_ANNOUNCED, hostname: 'host' } }),
    shard: (node, { bus }) => bus.table.joinShard(node, id('f')),
    flags: (node, { bus }) => bus.table.markPfail(node),
    handshake: (node) => Object.assign(node, { flags: Flag.handshake }),
    primary: (_, harness) => Object.assign(harness.node('e'), { primary: harness.node('c') }),
    ping: (node) => Object.assign(node, { pingSent: 5 }),
    pong: (node) => Object.assign(node, { pongReceived: 0 }),
    wallOffset: (_, harness) => harness.wallOffset++,
    epoch: (node) => Object.assign(node, { configEpoch: 1000 }),
    link: (node, { bus }) => bus.killLinks(node, 'to'),
    slots: (_, harness) => harness.bus.table.setOwners(6000, 6000, harness.node('c')),
    'open slots': (node, { bus }) => bus.table.migrating.set(1, node),
    deletion: (node, { bus }) => bus.table.delete(node),
  };

  test.each(Object.keys(CHANGES))('with reused lines equals a fresh one after a change of %s', (name) => {
    const [reused, fresh] = [Harness.up('a', CLUSTER), Harness.up('a', CLUSTER)];
    const before = reused.bus.nodesConf();
    for (const harness of [reused, fresh]) CHANGES[name]!(harness.node('b'), harness);
    const expected = fresh.bus.nodesConf();
    expect(expected).not.toBe(before);
    for (let i = 0; i < 3; i++) expect(reused.bus.nodesConf()).toBe(expected);
  });

  test('of a large cluster is synced for a vote at once, and saved for a claim within a second', () => {
    const harness = large();
    harness.receiveInbound('c', MessageType.fail, { body: Buffer.from(id('b')) });
    harness.receiveInbound('e', MessageType.authRequest, { currentEpoch: 4 });
    harness.bus.settle();
    expect(harness.saves).toEqual([true]);
    expect(harness.bus.nodesConf()).toContain('lastVoteEpoch 4\n');
    harness.receiveInbound('e', MessageType.ping, {
      configEpoch: 4,
      replicaOf: null,
      slots: slotRange(5001, 10000),
    });
    expect(harness.bus.table.owner(5001)).toBe(harness.node('e'));
    harness.pass(900);
    expect(harness.saves).toEqual([true]);
    harness.pass(100);
    expect(harness.saves).toEqual([true, false]);
  });
});

test('a new epoch is announced in one short message that all but our replicas share', () => {
  const harness = large();
  harness.bus.take([[5001, 5001]]);
  harness.bus.settle();
  const [b, c, replica] = ['b', 'c', 'd'].map((name) => harness.lastTo(name, 'pong'));
  expect(c!.bytes).toBe(b!.bytes);
  expect(replica!.bytes).not.toBe(b!.bytes);
  expect(b!.header!.configEpoch).toBe(4);
  expect(harness.myself.slots.equals(b!.header!.slots)).toBe(true);
  expect((b!.body as { gossip: Buffer }).gossip.length).toBeLessThanOrEqual(3 * GOSSIP_ENTRY);
});

test('a large cluster spreads out its FAIL messages, and omits those that another node has sent', () => {
  const harness = large();
  const { table } = harness.bus;
  const lost = table.nodes.filter((node) => node.is(Flag.noaddr)).slice(0, 6);
  for (const node of lost) node.pingSent = node.dataReceived = harness.now - 2 * TIMEOUT;
  const sent = () => harness.sentTo('b').filter((kind) => kind === 'fail').length;
  harness.pass(100);
  expect(lost.every((node) => node.failed)).toBe(true);
  const { about } = harness.lastTo('b', 'fail').body as { about: string };
  expect(sent()).toBe(1);
  for (const node of lost.filter((node) => node.id !== about).slice(0, 2))
    harness.receiveInbound('c', MessageType.fail, { body: Buffer.from(node.id) });
  harness.pass(2000);
  expect(sent()).toBe(3);
});

test('a slot that moves between other shards changes the state if it changes the voters or the coverage', () => {
  const harness = Harness.up('a', CLUSTER);
  const { bus } = harness;
  const assign = (slot: number, name: string) => {
    bus.commands.setSlot(slot, { action: 'node', id: id(name) }, false);
    bus.settle();
    return [bus.view.size, bus.up];
  };
  bus.table.setOwners(5003, 10000, harness.node('c'));
  expect(assign(5001, 'c')).toEqual([3, true]);
  expect(assign(5002, 'c')).toEqual([2, true]);
  expect(assign(5002, 'b')).toEqual([3, true]);
  bus.commands.delSlots([6000]);
  expect(assign(5001, 'b')).toEqual([3, false]);
  expect(assign(6000, 'b')).toEqual([3, true]);
});

test('SETSLOT is saved at once only if it concerns our shard', () => {
  const harness = Harness.up('a', CLUSTER);
  const assign = (slot: number) => {
    harness.bus.commands.setSlot(slot, { action: 'node', id: id('c') }, false);
    harness.bus.settle();
  };
  assign(6000);
  assign(6001);
  expect(harness.saves).toEqual([]);
  harness.pass(1000);
  expect(harness.saves.splice(0)).toContain(false);
  assign(1);
  expect(harness.saves).toEqual([false]);
});

test("the slot map follows a change of another node's announced address", () => {
  const { bus } = Harness.up('a', CLUSTER);
  const passed: string[][] = [];
  const setMap = ({ endpoints }: { endpoints: string[] }) => passed.push(endpoints);
  const map = new ClusterMapWriter({ cluster: { setMap } } as unknown as NativeServer);
  map.write(bus.view, 'hostname');
  bus.table.setAnnounced(bus.table.owner(6000)!, { ...NOTHING_ANNOUNCED, hostname: 'b.example' });
  map.write(bus.view, 'hostname');
  expect(passed[1]).toEqual(Array(4).fill(expect.stringMatching(/^b\.example:/)));
});
