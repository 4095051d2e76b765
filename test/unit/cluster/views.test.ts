import { describe, expect, test } from 'vitest';
import { MessageType } from '../../../src/bus/wire/wire.js';
import { Harness, id } from './harness.js';

const CLUSTER = [
  { name: 'a', slots: [0, 100], epoch: 1 },
  { name: 'b', slots: [101, 16383], epoch: 2 },
  { name: 'r', of: 'a' },
] as const;
const PLAIN = { tls: false, ipv6: false };
const ANNOUNCED = {
  hostname: 'b.example',
  nodename: '',
  clientIpv4: '192.0.2.2',
  clientIpv6: '2001:db8::2',
  clientPort: 5000,
  clientTlsPort: 0,
  availabilityZone: 'z2',
};

function harness(): Harness {
  const made = Harness.up('a', CLUSTER);
  made.offset = 77;
  made.receive('b', MessageType.pong, { extensions: { announced: ANNOUNCED }, offset: 5 });
  return made;
}

describe('replies to clients', () => {
  test('CLUSTER NODES: addresses match the connection of the client, and replicas show the epoch of their primary', () => {
    const { bus, ...made } = harness();
    const lines = bus.views.nodes(PLAIN).trimEnd().split('\n').sort();
    const { pongReceived } = bus.table.find(id('r'))!;
    expect(lines).toEqual([
      `${id('a')} 10.0.0.1:6379@16379 myself,master - 0 1000000 1 connected 0-100`.replace(
        '1000000',
        `${bus.myself.pongReceived}`,
      ),
      `${id('b')} 192.0.2.2:5000@16379,b.example master - 0 ${made.now} 2 connected 101-16383`,
      `${id('r')} 10.0.0.3:6379@16379 slave ${id('a')} 0 ${pongReceived} 1 connected`,
    ]);
    expect(bus.views.line(bus.table.find(id('b'))!, { tls: false, ipv6: true })).toContain(
      ' 2001:db8::2:5000@',
    );
    expect(bus.views.replicas(bus.myself, PLAIN)).toEqual([lines[2]]);
    expect(bus.views.myId).toBe(id('a'));
  });

  test('CLUSTER INFO', () => {
    const made = harness();
    made.bus.table.markPfail(made.node('b'));
    const info = made.bus.views.info();
    expect(
      info.startsWith('cluster_state:ok\r\ncluster_slots_assigned:16384\r\ncluster_slots_ok:101\r\n'),
    ).toBe(true);
    for (const line of [
      'cluster_slots_pfail:16283',
      'cluster_slots_fail:0',
      'cluster_nodes_pfail:1',
      'cluster_voting_nodes_pfail:1',
      'cluster_known_nodes:3',
      'cluster_size:2',
      'cluster_current_epoch:2',
      'cluster_my_epoch:1',
      'cluster_stats_pubsub_bytes_sent:0',
    ]) {
      expect(info).toContain(`\r\n${line}\r\n`);
    }
    made.receive('r', MessageType.fail, { body: Buffer.from(id('b')) });
    expect(made.bus.views.info()).toContain('\r\ncluster_slots_fail:16283\r\n');
    expect(made.bus.views.info()).toContain('\r\ncluster_voting_nodes_fail:1\r\n');
  });

  test('CLUSTER SLOTS: replicas without data are omitted, and the preferred endpoint type is used', () => {
    const made = harness();
    const views = made.bus.views;
    const metadata = [
      ['hostname', 'b.example'],
      ['availability-zone', 'z2'],
    ];
    const a = { endpoint: '10.0.0.1', port: 6379, id: id('a'), metadata: [] };
    expect(views.slots(PLAIN, 'ip')).toEqual([
      { ranges: [[0, 100]], nodes: [a] },
      { ranges: [[101, 16383]], nodes: [{ endpoint: '192.0.2.2', port: 5000, id: id('b'), metadata }] },
    ]);
    made.receive('r', MessageType.pong, { offset: 3 });
    const [first, second] = views.slots(PLAIN, 'hostname');
    expect(first!.nodes).toEqual([
      { ...a, endpoint: '?', metadata: [['ip', '10.0.0.1']] },
      { endpoint: '?', port: 6379, id: id('r'), metadata: [['ip', '10.0.0.3']] },
    ]);
    expect(second!.nodes[0]).toEqual({
      endpoint: 'b.example',
      port: 5000,
      id: id('b'),
      metadata: [
        ['ip', '192.0.2.2'],
        ['availability-zone', 'z2'],
      ],
    });
    const unknown = views.slots(PLAIN, 'unknown-endpoint')[1]!.nodes[0]!;
    expect(unknown.endpoint).toBeNull();
    expect(unknown.metadata).toEqual([['ip', '192.0.2.2'], ...metadata]);
  });

  test('CLUSTER SHARDS', () => {
    const made = harness();
    made.receive('b', MessageType.fail, { body: Buffer.from(id('r')) });
    const shards = made.bus.views.shards(PLAIN, 'ip');
    expect(shards.map(({ id: shard, slots }) => [shard, slots.flat()])).toEqual([
      [id('a'), [0, 100]],
      [id('b'), [101, 16383]],
    ]);
    expect(shards[0]!.nodes[0]).toEqual([
      ['id', id('a')],
      ['port', 6379],
      ['ip', '10.0.0.1'],
      ['endpoint', '10.0.0.1'],
      ['role', 'master'],
      ['replication-offset', 77],
      ['health', 'online'],
    ]);
    expect(Object.fromEntries(shards[0]!.nodes[1]!)).toMatchObject({ role: 'replica', health: 'fail' });
    expect(shards[1]!.nodes[0]).toEqual([
      ['id', id('b')],
      ['port', 5000],
      ['ip', '192.0.2.2'],
      ['endpoint', '192.0.2.2'],
      ['hostname', 'b.example'],
      ['role', 'master'],
      ['replication-offset', 5],
      ['health', 'online'],
      ['availability-zone', 'z2'],
    ]);
  });

  test('CLUSTER LINKS', () => {
    const made = harness();
    made.buffered = 10;
    const links = made.bus.views.links();
    expect(links).toHaveLength(4);
    expect(links.filter(({ node }) => node === id('b')).map(({ direction }) => direction)).toEqual([
      'to',
      'from',
    ]);
    expect(links[0]).toMatchObject({ events: 'rw', sendBufferUsed: 10, createTime: 1_000_000 });
  });
});
