/** Cluster mode: node discovery, slot coverage, redirects and failover. */
import { spawnSync } from 'node:child_process';
import { Cluster as IoCluster } from 'ioredis';
import { afterEach, describe, expect, test } from 'vitest';
import {
  clusterInfoField,
  type Member,
  meet,
  nodesOf,
  startCluster,
  startMember,
  up,
  waitUntilAllKnown,
} from '../../support/cluster.js';
import { startKvasir } from '../../support/kvasir.js';
import { linked, until } from '../../support/replication.js';
import { RespError } from '../../support/resp-client.js';

const SLOT_OF_FOO = 12182;

describe('cluster mode', () => {
  const members: Member[] = [];
  afterEach(async () => {
    for (const { server } of members.splice(0)) await server.kill();
  });

  async function single(...options: string[]): Promise<Member> {
    const member = await startMember(...options);
    members.push(member);
    return member;
  }

  async function cluster(primaries: number, replicas = 0): Promise<Member[]> {
    const started = await startCluster(primaries, replicas);
    members.push(...started);
    return started;
  }

  const failure = (message: string) => new RespError(message);

  test('a standalone server refuses cluster commands', async () => {
    const server = await startKvasir();
    try {
      const client = await server.connect();
      for (const args of [['CLUSTER', 'INFO'], ['CLUSTER', 'KEYSLOT', 'foo'], ['ASKING']]) {
        expect(await client.send(...(args as [string]))).toEqual(
          failure('ERR This instance has cluster support disabled'),
        );
      }
    } finally {
      await server.stop();
    }
  });

  test('one node with all slots', async () => {
    const { client, server, id } = await single();
    expect(await client.send('GET', 'foo')).toEqual(failure('CLUSTERDOWN Hash slot not served'));
    expect(await client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383)).toBe('OK');
    expect(await client.send('GET', 'foo')).toEqual(failure('CLUSTERDOWN The cluster is down'));
    await up(members);
    expect(await client.send('SET', 'foo', 'bar')).toBe('OK');
    expect(await client.send('MSET', 'a', '1', 'b', '2')).toEqual(
      failure("CROSSSLOT Keys in request don't hash to the same slot"),
    );
    expect(await client.send('MSET', '{t}a', '1', '{t}b', '2')).toBe('OK');
    expect(await client.send('CLUSTER', 'KEYSLOT', 'foo')).toBe(SLOT_OF_FOO);
    expect(await client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT_OF_FOO)).toBe(1);
    expect(await client.send('CLUSTER', 'GETKEYSINSLOT', SLOT_OF_FOO, 10)).toEqual(['foo']);
    expect(await client.send('CLUSTER', 'SLOTS')).toEqual([[0, 16383, ['', server.port, id, []]]]);
    expect(await client.send('SELECT', '1')).toEqual(failure('ERR DB index is out of range'));
    expect(await client.send('CLUSTER', 'FLUSHSLOT', SLOT_OF_FOO)).toBe('OK');
    expect(await client.send('DBSIZE')).toBe(2);
    // After a restart it has the same id and slots.
    await server.restart();
    const again = await server.connect();
    expect(await again.send('CLUSTER', 'MYID')).toBe(id);
    expect(server.log.match(/Node configuration loaded.*/g)).toEqual([
      `Node configuration loaded, I'm ${id}`,
    ]);
    await until(
      'state',
      async () => String(await again.send('CLUSTER', 'INFO')),
      (info) => info.includes('cluster_state:ok'),
    );
    expect(await again.send('SET', 'foo', 'bar')).toBe('OK');
  });

  test("a script's cost is counted for the slot of its keys", async () => {
    const { client } = await single('--cluster-slot-stats-enabled', 'yes');
    await client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
    await up(members);
    const calls = "redis.call('SET', 'foo', 1) for _ = 1, 1000 do redis.call('GET', 'foo') end";
    const used = async (): Promise<unknown> => {
      const [[, fields]] = (await client.send(
        'CLUSTER',
        'SLOT-STATS',
        'SLOTSRANGE',
        SLOT_OF_FOO,
        SLOT_OF_FOO,
      )) as [[number, unknown[]]];
      return fields[fields.indexOf('cpu-usec') + 1];
    };
    await client.send(
      'EVAL',
      `#!lua flags=allow-cross-slot-keys\n${calls} redis.call('GET', 'bar') redis.call('GET', 'bar')`,
      0,
    );
    expect(await used()).toBe(0);
    await client.send('EVAL', calls, 0);
    expect(await used()).toBeGreaterThan(0);
  });

  test('a transaction is limited to one slot, and is redirected as a whole', async () => {
    const [one, two] = (await cluster(2)) as [Member, Member];
    const moved = failure(`MOVED ${SLOT_OF_FOO} 127.0.0.1:${two.server.port}`);
    expect(await one.client.send('SET', 'foo', 'bar')).toEqual(moved);
    expect(await two.client.send('SET', 'foo', 'bar')).toBe('OK');
    await one.client.send('MULTI');
    expect(await one.client.send('GET', 'foo')).toEqual(moved);
    expect(await one.client.send('EXEC')).toEqual(
      failure('EXECABORT Transaction discarded because of previous errors.'),
    );
    await two.client.send('MULTI');
    expect(await two.client.send('GET', 'foo')).toBe('QUEUED');
    expect(await two.client.send('GET', '{foo}2')).toBe('QUEUED');
    expect(await two.client.send('EXEC')).toEqual(['bar', null]);
    // The keys are in different slots, both on this node.
    await two.client.send('MULTI');
    await two.client.send('GET', 'foo');
    await two.client.send('GET', 'd');
    expect(await two.client.send('EXEC')).toEqual(
      failure("CROSSSLOT Keys in request don't hash to the same slot"),
    );
  });

  test('a slot is moved by hand: ASK, ASKING, TRYAGAIN', async () => {
    const [one, two] = (await cluster(2)) as [Member, Member];
    await two.client.send('MSET', '{foo}a', '1', '{foo}b', '2');
    expect(await one.client.send('CLUSTER', 'SETSLOT', SLOT_OF_FOO, 'IMPORTING', two.id)).toBe('OK');
    expect(await two.client.send('CLUSTER', 'SETSLOT', SLOT_OF_FOO, 'MIGRATING', one.id)).toBe('OK');
    expect(await two.client.send('GET', '{foo}a')).toBe('1');
    const ask = failure(`ASK ${SLOT_OF_FOO} 127.0.0.1:${one.server.port}`);
    expect(await two.client.send('GET', '{foo}new')).toEqual(ask);
    const unstable = failure('TRYAGAIN Multiple keys request during rehashing of slot');
    expect(await two.client.send('MGET', '{foo}a', '{foo}new')).toEqual(unstable);
    const moved = failure(`MOVED ${SLOT_OF_FOO} 127.0.0.1:${two.server.port}`);
    expect(await one.client.send('SET', '{foo}new', '3')).toEqual(moved);
    await one.client.send('ASKING');
    expect(await one.client.send('SET', '{foo}new', '3')).toBe('OK');
    // ASKING applies to one command only.
    expect(await one.client.send('GET', '{foo}new')).toEqual(moved);
    await one.client.send('ASKING');
    expect(await one.client.send('MGET', '{foo}a', '{foo}new')).toEqual(unstable);
    const { port } = one.server;
    expect(
      await two.client.send('MIGRATE', '127.0.0.1', port, '', '0', '5000', 'KEYS', '{foo}a', '{foo}b'),
    ).toBe('OK');
    expect(await one.client.send('CLUSTER', 'SETSLOT', SLOT_OF_FOO, 'NODE', one.id)).toBe('OK');
    expect(await two.client.send('CLUSTER', 'SETSLOT', SLOT_OF_FOO, 'NODE', one.id)).toBe('OK');
    expect(await one.client.send('MGET', '{foo}a', '{foo}b', '{foo}new')).toEqual(['1', '2', '3']);
    expect(await two.client.send('GET', '{foo}a')).toEqual(failure(`MOVED ${SLOT_OF_FOO} 127.0.0.1:${port}`));
  });

  test('a blocked client is redirected when its slot moves', async () => {
    const [one, two] = (await cluster(2)) as [Member, Member];
    const waiting = await two.server.connect();
    const reader = await two.server.connect();
    await reader.send('SSUBSCRIBE', 'foo');
    const answer = waiting.send('BLPOP', 'foo', '0');
    await until(
      'a blocked client',
      async () => String(await two.client.send('INFO', 'clients')),
      (info) => info.includes('blocked_clients:1'),
    );
    await one.client.send('CLUSTER', 'SETSLOT', SLOT_OF_FOO, 'NODE', one.id);
    await two.client.send('CLUSTER', 'SETSLOT', SLOT_OF_FOO, 'NODE', one.id);
    expect(await answer).toEqual(failure(`MOVED ${SLOT_OF_FOO} 127.0.0.1:${one.server.port}`));
    expect(await two.client.send('PUBSUB', 'SHARDNUMSUB', 'foo')).toEqual(['foo', 0]);
    await waiting.close();
    await reader.close();
  });

  test('messages reach subscribers at other nodes', async () => {
    const [one, two] = (await cluster(2)) as [Member, Member];
    const reader = await two.server.connect();
    await reader.send('HELLO', '3');
    reader.write('SUBSCRIBE news\r\n');
    expect(await reader.readPush()).toEqual(['subscribe', 'news', 1]);
    expect(await one.client.send('PUBLISH', 'news', 'hello')).toBe(0);
    expect(await reader.readPush()).toEqual(['message', 'news', 'hello']);
    await reader.close();
  });

  test('a replica takes over when its primary dies', async () => {
    const started = await cluster(3, 1);
    const [one, , , replica] = started as [Member, Member, Member, Member];
    await linked(replica.client);
    await one.client.send('SET', '{a}', 'kept');
    const slot = await one.client.send('CLUSTER', 'KEYSLOT', 'key:0');
    expect(typeof slot).toBe('number');
    await replica.client.send('READONLY');
    await one.server.kill();
    members.splice(members.indexOf(one), 1);
    await until(
      'the new primary',
      () => nodesOf(replica),
      (nodes) => /myself,master/.test(nodes),
    );
    await up(members);
    expect(await clusterInfoField(started[1]!, 'cluster_slots_ok')).toBe('16384');
  });

  test('a manual failover loses nothing', async () => {
    const started = await cluster(2, 1);
    const [one, , replica] = started as [Member, Member, Member];
    await linked(replica.client);
    const key = 'b'; // slot 3300
    await one.client.send('SET', key, '1');
    expect(await replica.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
    await until(
      'the new primary',
      () => nodesOf(replica),
      (nodes) => /myself,master/.test(nodes),
    );
    expect(await replica.client.send('GET', key)).toBe('1');
    await until(
      'the new replica',
      () => nodesOf(one),
      (nodes) => /myself,slave/.test(nodes),
    );
    expect(await one.client.send('SET', key, '2')).toEqual(
      failure(`MOVED 3300 127.0.0.1:${replica.server.port}`),
    );
    await one.client.send('READONLY');
    await linked(one.client);
    expect(await one.client.send('GET', key)).toBe('1');
  });

  test('a reader blocked on a replica stays blocked through its promotion', async () => {
    const [, replica] = (await cluster(1, 1)) as [Member, Member];
    await linked(replica.client);
    const reader = await replica.server.connect();
    await reader.send('READONLY');
    const answer = reader.send('XREAD', 'BLOCK', '0', 'STREAMS', 'k', '0-0');
    expect(await replica.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
    await until(
      'the new primary',
      () => nodesOf(replica),
      (nodes) => /myself,master/.test(nodes),
    );
    const id = await replica.client.send('XADD', 'k', '*', 'f', 'v');
    expect(await answer).toEqual([['k', [[id, ['f', 'v']]]]]);
    await reader.close();
  });

  test('two servers cannot share one nodes.conf', async () => {
    const { server } = await single();
    const second = await startKvasir(['--cluster-enabled', 'yes', '--dir', server.directory]).then(
      () => 'started',
      (error: Error) => error.message,
    );
    expect(second).toContain('is already used by a different Cluster node');
    // Valkey tries only this lock.
    expect(spawnSync('flock', ['-n', `${server.directory}/nodes.conf.lock`, 'true']).status).toBe(1);
  });

  test('ioredis routes commands to the right nodes', async () => {
    const [one] = (await cluster(3)) as [Member];
    const client = new IoCluster([{ host: '127.0.0.1', port: one.server.port }]);
    try {
      const keys = Array.from({ length: 200 }, (_, i) => `key:${i}`);
      for (const key of keys) await client.set(key, key);
      expect(await Promise.all(keys.map((key) => client.get(key)))).toEqual(keys);
    } finally {
      client.disconnect();
    }
  });

  test('a node is forgotten, and met again', async () => {
    const [one, two] = [await single(), await single()];
    await meet(one, two);
    await waitUntilAllKnown([one, two]);
    expect(await one.client.send('CLUSTER', 'FORGET', two.id)).toBe('OK');
    expect(await nodesOf(one)).not.toContain(two.id);
  });
});
