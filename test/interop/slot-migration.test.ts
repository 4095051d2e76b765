/** A Kvasir node in a cluster of real Valkeys: it joins, slots go to it and back atomically, replicas take over. */
import { afterEach, describe, expect, test } from 'vitest';
import { memberOptions, startMember } from '../support/cluster.js';
import { dataset } from '../support/dataset.js';
import { freePort } from '../support/kvasir.js';
import { linked, until } from '../support/replication.js';
import { type RespArgument, type RespClient, RespError } from '../support/resp-client.js';
import { findValkeyServer, startValkey } from '../support/valkey.js';

const binary = findValkeyServer();

interface Node {
  client: RespClient;
  id: string;
  port: number;
  bus: number;
  connect(): Promise<RespClient>;
  kill(): Promise<unknown>;
}

/** A hash tag and its slot, which the first of two primaries owns. */
const TAG = '{b}';
const SLOT = 3300;

describe.skipIf(binary === undefined)('slots between Valkey and Kvasir', { timeout: 90_000 }, () => {
  const running: Node[] = [];
  afterEach(async () => {
    for (const node of running.splice(0)) await node.kill();
  });

  function keep(
    server: { port: number; connect: () => Promise<RespClient> },
    { client, id, bus, kill }: Pick<Node, 'client' | 'id' | 'bus' | 'kill'>,
  ): Node {
    const node = { client, id, port: server.port, bus, connect: () => server.connect(), kill };
    running.push(node);
    return node;
  }

  async function valkey(): Promise<Node> {
    const bus = await freePort();
    const server = await startValkey(binary!, memberOptions(bus));
    const client = await server.connect({ timeoutMs: 20_000 });
    const id = String(await client.send('CLUSTER', 'MYID'));
    return keep(server, { client, id, bus, kill: () => server.stop() });
  }

  async function kvasir(): Promise<Node> {
    const { server, client, id, bus } = await startMember();
    return keep(server, { client, id, bus, kill: () => server.kill() });
  }

  const nodesOf = (node: Node) => node.client.send('CLUSTER', 'NODES').then(String);

  /** Joins the two nodes into a cluster, and splits all slots between them. */
  async function join(one: Node, two: Node): Promise<void> {
    await one.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 8191);
    await two.client.send('CLUSTER', 'ADDSLOTSRANGE', 8192, 16383);
    await two.client.send('CLUSTER', 'SET-CONFIG-EPOCH', 7);
    await one.client.send('CLUSTER', 'MEET', '127.0.0.1', two.port, two.bus);
    for (const node of [one, two]) {
      await until(
        'the cluster',
        async () => String(await node.client.send('CLUSTER', 'INFO')),
        (info) => info.includes('cluster_state:ok') && info.includes('cluster_known_nodes:2'),
      );
    }
  }

  async function state(node: Node): Promise<string> {
    const [newest] = (await node.client.send('CLUSTER', 'GETSLOTMIGRATIONS')) as string[][];
    const at = newest?.indexOf('state') ?? -1;
    return at < 0 ? 'none' : `${newest![at + 1]} ${newest![newest!.indexOf('message') + 1]}`.trim();
  }

  async function move(from: Node, to: Node): Promise<void> {
    expect(await from.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', SLOT, SLOT, 'NODE', to.id)).toBe(
      'OK',
    );
    for (const node of [from, to]) {
      await until(
        'the end of a migration',
        () => state(node),
        (now) => now === 'success',
      );
    }
  }

  /** The data set, all in one slot, without the parts that cluster mode does not support. */
  function commands(): RespArgument[][] {
    return dataset()
      .filter(([name]) => !['SELECT', 'SWAPDB', 'FUNCTION'].includes(String(name)))
      .map((args) => {
        const [name, sub, key, ...rest] = args;
        const container = name === 'XGROUP';
        if (name === 'XREADGROUP') {
          const at = args.indexOf('STREAMS') + 1;
          return args.map((word, i) => (i === at ? `${TAG}${String(word)}` : word));
        }
        return container
          ? [name!, sub!, `${TAG}${String(key)}`, ...rest]
          : [name!, `${TAG}${String(sub)}`, ...args.slice(2)];
      });
  }

  async function keysIn(node: Node): Promise<string[]> {
    return ((await node.client.send('CLUSTER', 'GETKEYSINSLOT', SLOT, 10_000)) as string[]).sort();
  }

  async function digests(node: Node, keys: readonly string[]): Promise<unknown> {
    return node.client.send('DEBUG', 'DIGEST-VALUE', ...keys);
  }

  test.each(['valkey first', 'kvasir first'])(
    'values of all types move in both directions: %s',
    async (order) => {
      const [one, two] =
        order === 'valkey first' ? [await valkey(), await kvasir()] : [await kvasir(), await valkey()];
      await join(one, two);
      const replies = await one.client.pipeline(commands());
      expect(replies.filter((reply) => reply instanceof Error)).toEqual([]);
      const keys = await keysIn(one);
      expect(keys.length).toBeGreaterThan(30);
      const before = await digests(one, keys);
      for (const [from, to] of [
        [one, two],
        [two, one],
      ] as const) {
        await move(from, to);
        expect(await keysIn(to)).toEqual(keys);
        expect(await digests(to, keys)).toEqual(before);
        await until(
          'keys that have gone',
          () => from.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT),
          (n) => n === 0,
        );
      }
    },
  );

  test.each(['valkey', 'kvasir'])('writes go on while slots move to %s', async (target) => {
    const [from, to] =
      target === 'kvasir' ? [await valkey(), await kvasir()] : [await kvasir(), await valkey()];
    await join(from, to);
    await from.client.pipeline(
      Array.from({ length: 5000 }, (_, i) => ['SET', `${TAG}filler:${i}`, 'x'.repeat(200)]),
    );
    const owner = { node: from };
    let stopped = false;
    let written = 0;
    const counts = new Map<string, number>();
    const writer = async (n: number) => {
      const clients = new Map<Node, RespClient>();
      for (const node of [from, to]) clients.set(node, await node.connect());
      for (let i = 0; !stopped; i++) {
        const key = `${TAG}counter:${n}:${i % 50}`;
        const reply = await clients.get(owner.node)!.send('INCR', key);
        if (typeof reply === 'number') {
          counts.set(key, reply);
          written++;
        } else if (reply instanceof RespError && reply.message.startsWith('MOVED ')) owner.node = to;
        else throw new Error(JSON.stringify(reply));
      }
      for (const client of clients.values()) client.close();
    };
    const writers = [0, 1, 2].map(writer);
    const moreWrites = async () => {
      const before = written;
      await until(
        'writes',
        async () => written - before,
        (n) => n > 10,
      );
    };
    await moreWrites();
    await move(from, to);
    await until(
      'a writer that was sent on',
      async () => owner.node.id,
      (id) => id === to.id,
    );
    await moreWrites();
    stopped = true;
    await Promise.all(writers);
    for (const [key, value] of counts)
      expect([key, await to.client.send('GET', key)]).toEqual([key, `${value}`]);
    expect(await to.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBe(5000 + counts.size);
  });

  test('a source without replicas sends HGETDEL as HDEL, which Valkey 9.0 knows', async () => {
    const [from, to] = [await kvasir(), await valkey()];
    await join(from, to);
    await from.client.pipeline(
      Array.from({ length: 5000 }, (_, i) => ['SET', `${TAG}filler:${i}`, 'x'.repeat(200)]),
    );
    const client = await from.connect();
    const writer = async () => {
      const writes = [
        ['HSET', TAG, 'a', 1],
        ['HGETDEL', TAG, 'FIELDS', 1, 'a'],
      ];
      while (!((await client.pipeline(writes))[1] instanceof RespError));
    };
    await Promise.all([writer(), move(from, to)]);
    const statistics = await to.client.send('INFO', 'commandstats');
    expect(statistics).toContain('cmdstat_hdel:');
    expect(statistics).not.toContain('cmdstat_hgetdel:');
  });

  test.each(['valkey', 'kvasir'])('a replica of the other kind takes over from %s', async (kind) => {
    const primary = kind === 'valkey' ? await valkey() : await kvasir();
    const other = kind === 'valkey' ? await valkey() : await kvasir();
    const third = kind === 'valkey' ? await valkey() : await kvasir();
    const replica = kind === 'valkey' ? await kvasir() : await valkey();
    await primary.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 8191);
    await other.client.send('CLUSTER', 'ADDSLOTSRANGE', 8192, 12000);
    await third.client.send('CLUSTER', 'ADDSLOTSRANGE', 12001, 16383);
    for (const [i, node] of [other, third, replica].entries()) {
      await node.client.send('CLUSTER', 'SET-CONFIG-EPOCH', i + 2);
      await primary.client.send('CLUSTER', 'MEET', '127.0.0.1', node.port, node.bus);
    }
    for (const node of [primary, other, third, replica]) {
      await until(
        'the cluster',
        async () => String(await node.client.send('CLUSTER', 'INFO')),
        (info) => info.includes('cluster_state:ok') && info.includes('cluster_known_nodes:4'),
      );
    }
    await until(
      'a primary that can be followed',
      () => replica.client.send('CLUSTER', 'REPLICATE', primary.id),
      (reply) => reply === 'OK',
    );
    await linked(replica.client);
    expect(await primary.client.send('SET', `${TAG}key`, 'kept')).toBe('OK');
    expect(await primary.client.send('WAIT', '1', '5000')).toBe(1);
    running.splice(running.indexOf(primary), 1);
    await primary.kill();
    await until(
      'the new primary',
      () => nodesOf(replica),
      (nodes) => /myself,master/.test(nodes),
      30_000,
    );
    await until(
      'the answer of the new primary',
      () => replica.client.send('GET', `${TAG}key`),
      (value) => value === 'kept',
    );
    await until(
      'the view of the others',
      () => nodesOf(other),
      (nodes) => new RegExp(`${replica.id} \\S+ master .*0-8191`).test(nodes),
    );
  });
});
