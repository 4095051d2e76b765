/**
 * Tests the cluster bus against real Valkey nodes: a node that runs only our bus code joins them over
 * sockets, and all nodes must agree on the topology.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { NOTHING_ANNOUNCED } from '../../src/base/announced.js';
import { type BusNode, startBusNode } from '../support/bus-node.js';
import { freePort } from '../support/kvasir.js';
import { until } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { findValkeyServer, type RunningValkey, startValkey } from '../support/valkey.js';

const binary = findValkeyServer();

const TIMEOUT = 1000;

describe.skipIf(binary === undefined)('the cluster bus among Valkeys', () => {
  const running: { stop(): Promise<void> }[] = [];
  afterEach(async () => {
    for (const server of running.splice(0)) await server.stop();
  });

  async function valkey(
    ...options: string[]
  ): Promise<{ server: RunningValkey; client: RespClient; bus: number }> {
    const bus = await freePort();
    const cluster = [
      '--cluster-enabled',
      'yes',
      '--cluster-node-timeout',
      `${TIMEOUT}`,
      '--cluster-port',
      `${bus}`,
    ];
    const server = await startValkey(binary!, [...cluster, ...options]);
    running.push(server);
    return { server, client: await server.connect(), bus };
  }

  async function ours(): Promise<BusNode> {
    const ports = { client: await freePort(), bus: await freePort() };
    const node = await startBusNode(ports, { nodeTimeout: TIMEOUT });
    running.push(node);
    return node;
  }

  const nodesOf = (client: RespClient) => client.send('CLUSTER', 'NODES').then(String);
  const lineOf = (nodes: string, id: string) => nodes.split('\n').find((line) => line.startsWith(id)) ?? '';
  const stateOf = (client: RespClient) =>
    client.send('CLUSTER', 'INFO').then((info) => /cluster_state:(\w+)/.exec(String(info))![1]);
  /** The slots and epoch of each node, as one node sees them. */
  const agreed = (nodes: string) =>
    nodes
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => line.split(' '))
      .map((fields) =>
        [fields[0], fields[2]!.replace('myself,', ''), fields[6], ...fields.slice(8)].join(' '),
      )
      .sort();
  const view = (node: BusNode) => node.bus.views.nodes({ tls: false, ipv6: false });

  /** Two Valkey nodes and ours, each with a third of the slots. */
  async function three() {
    const a = await valkey();
    const b = await valkey();
    const node = await ours();
    await a.client.send('CLUSTER', 'ADDSLOTSRANGE', '0', '5460');
    await b.client.send('CLUSTER', 'ADDSLOTSRANGE', '5461', '10922');
    node.order((bus) => bus.commands.addSlots(Array.from({ length: 5461 }, (_, i) => 10923 + i)));
    await a.client.send('CLUSTER', 'MEET', '127.0.0.1', b.server.port, b.bus);
    node.order((bus) => bus.commands.meet('127.0.0.1', a.server.port, a.bus, 'test'));
    await until(
      'all three know and agree',
      async () => [agreed(await nodesOf(a.client)), agreed(await nodesOf(b.client)), agreed(view(node))],
      ([first, second, third]) =>
        first!.length === 3 && `${first}` === `${second}` && `${first}` === `${third}`,
    );
    await until(
      'up',
      () => stateOf(a.client),
      (state) => state === 'ok',
    );
    await until('up here', async () => node.bus.up, Boolean);
    return { a, b, node };
  }

  test('our node is met, linked in both directions, and agrees on slots and epochs', async () => {
    const { a, b, node } = await three();
    for (const { client } of [a, b]) {
      const line = lineOf(await nodesOf(client), node.bus.myself.id);
      expect(line).toContain(' master - ');
      expect(line).toMatch(/connected 10923-16383$/);
    }
    expect(await a.client.send('CLUSTER', 'LINKS').then((links) => (links as unknown[]).length)).toBe(4);
    await until(
      'the epochs of three primaries are different',
      async () => new Set(node.bus.table.nodes.map((one) => one.configEpoch)).size,
      (epochs) => epochs === 3,
    );
    expect(await a.client.send('CLUSTER', 'KEYSLOT', 'foo')).toBe(12182);
    expect(await a.client.send('GET', 'foo')).toMatchObject({
      message: `MOVED 12182 127.0.0.1:${node.bus.myself.tcpPort}`,
    });
  });

  test('our node receives and publishes messages', async () => {
    const { a, node } = await three();
    await until(
      'what was published arrives',
      async () => {
        await a.client.send('PUBLISH', 'news', 'rain');
        return node.published;
      },
      (published) => published.includes('news rain'),
    );
    const subscriber = await a.server.connect();
    await subscriber.send('SUBSCRIBE', 'news');
    node.order((bus) => bus.publish('news', 'sun', false));
    await until(
      'the message went out, and was taken',
      () => a.client.send('CLUSTER', 'INFO').then(String),
      (info) => /cluster_stats_messages_publish_received:1\r/.test(info),
    );
  });

  test('both kinds of node mark a dead node as failed', async () => {
    const { a, b, node } = await three();
    const dead = String(await b.client.send('CLUSTER', 'MYID'));
    await b.server.stop();
    await until('we say so', async () => node.bus.table.find(dead)!.failed, Boolean);
    await until(
      'Valkey says so',
      async () => lineOf(await nodesOf(a.client), dead),
      (line) => line.includes(' master,fail '),
    );
    expect(node.bus.up).toBe(false);
    expect(await stateOf(a.client)).toBe('fail');
  });

  test('Valkey detects the failure of our node', async () => {
    const { a, node } = await three();
    const { id } = node.bus.myself;
    await node.stop();
    await until(
      'failed',
      async () => lineOf(await nodesOf(a.client), id),
      (line) => line.includes(' master,fail '),
    );
  });

  test('Valkey nodes elect our replica when its Valkey primary dies', async () => {
    const { a, b, node } = await three();
    const replica = await ours();
    const primary = String(await b.client.send('CLUSTER', 'MYID'));
    replica.order((bus) => bus.commands.meet('127.0.0.1', a.server.port, a.bus, 'test'));
    await until(
      'known',
      async () => replica.bus.table.count,
      (count) => count === 4,
    );
    await until(
      'its slots are known',
      async () => replica.bus.table.find(primary)?.slots.count,
      (slots) => slots === 5462,
    );
    expect(replica.order((bus) => bus.commands.replicate(primary))).toBeNull();
    expect(replica.done).toContain(`replicate ${primary}`);
    replica.offset = 1;
    await until(
      'Valkey sees the replica',
      async () => lineOf(await nodesOf(a.client), replica.bus.myself.id),
      (line) => line.includes(` slave ${primary} `),
    );
    await b.server.stop();
    await until('elected', async () => replica.bus.myself.isPrimary, Boolean);
    expect(replica.done).toContain('primary');
    await until(
      'Valkey sends clients to it',
      async () => lineOf(await nodesOf(a.client), replica.bus.myself.id),
      (line) => / master - .* 5461-10922$/.test(line),
    );
    await until(
      'the cluster is whole',
      () => stateOf(a.client),
      (state) => state === 'ok',
    );
    expect(node.log.some((line) => line.startsWith('Failover auth granted to'))).toBe(true);
  });

  test('a Valkey replica takes over from our node, manually and after a crash', async () => {
    const { a, node } = await three();
    const replica = await valkey('--cluster-allow-replica-migration', 'no');
    await replica.client.send('CLUSTER', 'MEET', '127.0.0.1', a.server.port, a.bus);
    const { id } = node.bus.myself;
    await until(
      'known',
      async () => lineOf(await nodesOf(replica.client), id),
      (line) => line.includes(' connected 10923-16383'),
    );
    await replica.client.send('CLUSTER', 'REPLICATE', id);
    const replicaId = String(await replica.client.send('CLUSTER', 'MYID'));
    await until(
      'we have a replica',
      async () => node.bus.myself.replicas[0]?.id,
      (first) => first === replicaId,
    );
    await replica.client.send('CLUSTER', 'FAILOVER', 'FORCE');
    await until(
      'we follow',
      async () => node.bus.myself.primary?.id,
      (primary) => primary === replicaId,
    );
    expect(node.done).toContain(`replicate ${replicaId}`);
    await until(
      'all agree',
      async () => [agreed(await nodesOf(a.client)), agreed(view(node))],
      ([theirs, mine]) => `${theirs}` === `${mine}`,
    );
    // Fail back with a default (not forced) failover, in which the primary pauses until our node has caught
    // up.
    expect(node.order((bus) => bus.commands.failover('default', 'test'))).toBeNull();
    await until(
      'the offset at which it paused is told',
      async () => node.log.find((line) => line.startsWith('Received replication offset for paused primary')),
      (line) => line !== undefined,
    );
    node.offset = Number(
      /: (\d+)$/.exec(node.log.find((line) => line.startsWith('Received replication offset'))!)![1],
    );
    await until('we lead', async () => node.bus.myself.isPrimary, Boolean);
    await until(
      'it follows',
      async () => lineOf(await nodesOf(replica.client), replicaId),
      (line) => line.includes(`myself,slave ${id} `),
    );
  });

  test('Valkey starts from our nodes.conf', async () => {
    const announced = {
      ...NOTHING_ANNOUNCED,
      hostname: 'a.example',
      nodename: 'ada',
      availabilityZone: 'z1',
    };
    const node = await startBusNode({ client: await freePort(), bus: await freePort() }, { announced });
    running.push(node);
    node.order(({ commands }) => {
      commands.setConfigEpoch(7);
      commands.addSlots([0, 1, 2, 100]);
      commands.meet('127.0.0.1', 1, 2, 'test');
    });
    const { id, shardId } = node.bus.myself;
    const directory = mkdtempSync(join(tmpdir(), 'nodes-conf-'));
    running.push({ stop: async () => rmSync(directory, { recursive: true }) });
    const file = join(directory, 'nodes.conf');
    writeFileSync(file, node.bus.nodesConf());
    const { client } = await valkey('--cluster-config-file', file);
    expect(await client.send('CLUSTER', 'MYID')).toBe(id);
    expect(await client.send('CLUSTER', 'MYSHARDID')).toBe(shardId);
    const lines = (await nodesOf(client)).trimEnd().split('\n');
    expect(lines).toHaveLength(1);
    expect(lines[0]).toMatch(/ myself,master - 0 0 7 connected 0-2 100$/);
  });
});
