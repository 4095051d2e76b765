/** The additions of Valkey 9.2 to the bus and to elections. */
import { describe, expect, test } from 'vitest';
import { decodeExtensions } from '../../../src/bus/wire/extensions.js';
import { Flag, MessageType } from '../../../src/bus/wire/wire.js';
import { parseNodesConf } from '../../../src/cluster/view/nodes-conf.js';
import { Harness, id } from './harness.js';

const CLUSTER = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
  { name: 'r', of: 'a' },
  { name: 's', of: 'a' },
] as const;

function failPrimary(harness: Harness): void {
  harness.receive('b', MessageType.fail, { body: Buffer.from(id('a')) });
  harness.bus.settle();
}

describe('cluster-replica-priority', () => {
  test.each([
    { name: 'r', mine: 10, theirs: [5], theirOffset: 100, rank: 1 },
    { name: 's', mine: 5, theirs: [10], theirOffset: 100, rank: 0 },
    { name: 's', mine: 5, theirs: [5], theirOffset: 100, rank: 1 },
    { name: 'r', mine: 10, theirs: [0], theirOffset: 99, rank: 0 },
    { name: 'r', mine: 0, theirs: [10], theirOffset: 101, rank: 1 },
    { name: 'r', mine: 5, theirs: [10, 0], theirOffset: 100, rank: 1 },
  ])('ranks after the offset and before the id: %j', ({ name, mine, theirs, theirOffset, rank }) => {
    const harness = Harness.up(name, CLUSTER, { replicaPriority: mine });
    harness.offset = 100;
    for (const replicaPriority of theirs)
      harness.receive(name === 'r' ? 's' : 'r', MessageType.pong, {
        offset: theirOffset,
        extensions: { replicaPriority },
      });
    failPrimary(harness);
    expect(harness.logged(new RegExp(`^Start of election .*\\(rank #${rank},`))).toBe(true);
  });

  test('is sent as extension 9, and only when it is not 0', () => {
    const harness = Harness.up('r', CLUSTER);
    const pong = () => {
      harness.receiveInbound('b', MessageType.ping);
      const { bytes, body } = harness.lastTo('b', 'pong');
      if (body.kind !== 'pong') throw new Error('not a pong');
      return { bytes, ...decodeExtensions(bytes, body.extensions) };
    };
    const before = pong();
    expect(before.extensions).not.toHaveProperty('replicaPriority');
    harness.bus.configured({ ...harness.settings, replicaPriority: 0x01020304 });
    expect(pong().bytes.subarray(-16).toString('hex')).toBe('00000010000900000102030400000000');
    expect(harness.bus.nodesConf()).not.toContain('priority');
  });

  test("in Valkey's nodes.conf is accepted", () => {
    const line = `${id('a')} 10.0.0.1:1@2,,tls-port=0,replica-priority=10 myself,master - 0 0 7 connected 3\n`;
    expect(parseNodesConf(`${line}vars currentEpoch 9 lastVoteEpoch 8\n`, false).ok).toBe(true);
  });
});

describe('cluster-replica-no-failover if-empty', () => {
  function orphan(offset: number): Harness {
    const harness = Harness.up('r', CLUSTER, { noFailoverIfEmpty: true });
    harness.offset = offset;
    failPrimary(harness);
    harness.pass(1500, ['a']);
    return harness;
  }

  test('keeps a replica without data from starting an election, unless an operator forces it', () => {
    const harness = orphan(0);
    expect(harness.bus.currentEpoch).toBe(3);
    expect(
      harness.logged(/^Currently unable to failover: Replication offset is 0, so I have received no data/),
    ).toBe(true);
    expect(harness.myself.is(Flag.nofailover)).toBe(false);
    expect(harness.bus.commands.failover('force', 'test')).toBeNull();
    harness.pass(200, ['a']);
    expect(harness.bus.currentEpoch).toBe(4);
  });

  test('lets a replica with data start an election', () => {
    expect(orphan(1).bus.currentEpoch).toBe(4);
  });
});

test('FAILOVER_AUTH_NACK is not advertised, and is ignored if it arrives', () => {
  const NACK = 11;
  const NACK_SUPPORTED = 1 << 14;
  const harness = Harness.up('r', CLUSTER);
  harness.offset = 100;
  harness.receive('b', MessageType.pong, { flags: Flag.primary | NACK_SUPPORTED });
  failPrimary(harness);
  harness.pass(500, ['a']);
  expect(harness.lastTo('b', 'auth-req').header!.flags & NACK_SUPPORTED).toBe(0);
  harness.receive('b', NACK, { body: Buffer.alloc(16) });
  harness.receive('b', MessageType.authAck);
  harness.receive('c', MessageType.authAck);
  harness.bus.settle();
  expect(harness.myself.isPrimary).toBe(true);
});

test('an unknown extension or packet type is logged once', () => {
  const harness = Harness.up('r', CLUSTER);
  for (const name of ['a', 'b', 'a']) {
    const pong = harness.bytes(name, MessageType.pong, { extensions: { replicaPriority: 1 } });
    pong.writeUInt16BE(99, pong.length - 12);
    harness.bus.received(harness.node(name).link!, pong);
    harness.receive(name, 98);
  }
  expect(harness.log.filter((line) => line.includes('Received unknown'))).toEqual([
    expect.stringContaining('extension type 99'),
    expect.stringContaining('packet type: 98'),
  ]);
});

test('a claim that would close a cycle of replicas is ignored', () => {
  const harness = Harness.up('b', CLUSTER);
  harness.receive('r', MessageType.pong, { replicaOf: id('s') });
  harness.receive('s', MessageType.pong, { replicaOf: id('r') });
  expect(['r', 's'].map((name) => harness.node(name).primary?.id)).toEqual([id('s'), id('a')]);
});

test('BUMPEPOCH ends a tie with another primary', () => {
  const harness = Harness.up('c', CLUSTER);
  harness.bus.commands.bumpEpoch();
  expect(harness.myself.configEpoch).toBe(3);
  harness.node('b').configEpoch = 3;
  harness.bus.commands.bumpEpoch();
  expect(harness.myself.configEpoch).toBe(4);
});
