/** Every type and encoding arrives equal from Redis 8.8. KVASIR_REDIS_KEYS sets the size. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../support/cluster.js';
import { valkeyNode } from '../support/cluster-cli.js';
import { startKvasir } from '../support/kvasir.js';
import {
  addressOf,
  expectEqualData,
  forwarded,
  run,
  runImport,
  shardOf,
  startFollowing,
} from '../support/moving.js';
import { findRedisServer, startRedis } from '../support/redis.js';
import { KINDS, keyCommands, keyName, SMALL_LIMITS } from '../support/redis-dataset.js';
import { infoField, until } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { TEST_MS } from '../support/timeouts.js';

const KEYS = Number(process.env.KVASIR_REDIS_KEYS ?? 2000);
const timeout = TEST_MS + 2 * KEYS;
/**
 * The importer's memory limit, independent of the data size. Most of it is Node itself and uncollected
 * garbage.
 */
const IMPORTER_MB = 320;
const binary = findRedisServer();

async function fill(shards: RespClient[]) {
  for (let first = 0; first < KEYS; first += 2000) {
    const numbers = Array.from({ length: Math.min(2000, KEYS - first) }, (_, i) => first + i);
    for (const shard of shards)
      await run(shard, ...numbers.filter((n) => shardOf(shards, keyName(n)) === shard).flatMap(keyCommands));
  }
  for (const [n, [encoding]] of KINDS.entries())
    expect(await shardOf(shards, keyName(n)).send('OBJECT', 'ENCODING', keyName(n))).toBe(encoding);
}

/** Rebuilds keys of every kind and changes three hot keys until the returned function is called. */
function keepWriting(shards: RespClient[]) {
  let stopped = false;
  const done = (async () => {
    for (let i = 0; !stopped || i < 50; i++) {
      const n = (i * 7919) % KEYS;
      await run(shardOf(shards, keyName(n)), ['DEL', keyName(n)], ...keyCommands(n));
      await run(
        shardOf(shards, 'hot'),
        'MULTI',
        'INCR hot',
        `SET hot ${i} IFNE x`,
        `XADD {hot}s ${i + 1}-1 a 1`,
        'XGROUP CREATE {hot}s g 0',
        'XREADGROUP GROUP g c STREAMS {hot}s >',
        `XACKDEL {hot}s g ACKED IDS 1 ${i}-1`,
        'XGROUP DESTROY {hot}s g',
        `HSETEX {hot}h EX 9000 FIELDS 1 f${i % 9} ${i}`,
        'EXEC',
      );
      await sleep(1);
    }
  })();
  return () => {
    stopped = true;
    return done;
  };
}

describe.skipIf(binary === undefined)(`${KEYS} keys from Redis`, { timeout }, () => {
  test('by file, and by REPLICAOF under writes with a failover in both directions', async () => {
    const redis = await startRedis([...SMALL_LIMITS, '--repl-diskless-sync-delay', '0']);
    onTestFinished(() => redis.stop());
    const source = await redis.connect({ timeoutMs: timeout });
    await fill([source]);
    await run(source, 'SAVE');
    const kvasir = await startKvasir(['--dir', redis.directory]);
    onTestFinished(() => kvasir.kill());
    const target = await kvasir.connect();
    expect(await expectEqualData([source], [target])).toBe(KEYS);

    const reaches = (client: RespClient, field: string, value: string) =>
      until(
        field,
        () => infoField(client, field),
        (now) => now === value,
        timeout,
      );
    await run(target, 'FLUSHALL', 'SET replaced 1');
    const stop = keepWriting([source]);
    await run(target, ['REPLICAOF', '127.0.0.1', redis.port]);
    await reaches(target, 'master_link_status', 'up');
    await stop();
    await run(source, 'WAIT 1 0');
    expect(await infoField(target, 'replica_failed_commands')).toBe('0');

    await run(source, ['FAILOVER', 'TO', '127.0.0.1', kvasir.port]);
    await reaches(source, 'master_link_status', 'up');
    await run(target, 'HSETEX written-on-kvasir EX 9000 FIELDS 1 a 1', 'WAIT 1 0', [
      'FAILOVER',
      'TO',
      '127.0.0.1',
      redis.port,
    ]);
    await reaches(target, 'master_link_status', 'up');
    expect(await expectEqualData([source], [target])).toBe(KEYS + 4);
  });

  test('from a three-shard cluster under writes by kvasir import, in bounded memory', async () => {
    const patient = ['--cluster-node-timeout', '60000'];
    const nodes = await Promise.all([0, 1, 2].map(() => valkeyNode(binary!, ...SMALL_LIMITS, ...patient)));
    for (const [i, node] of nodes.entries()) {
      onTestFinished(() => node.stop());
      await run(node.client, [
        'CLUSTER',
        'ADDSLOTSRANGE',
        Math.floor((i * 16384) / 3),
        Math.floor(((i + 1) * 16384) / 3) - 1,
      ]);
      for (const other of nodes.slice(0, i))
        await run(node.client, ['CLUSTER', 'MEET', '127.0.0.1', other.port, other.bus]);
    }
    const members = await startCluster(2);
    for (const { server, client } of members) {
      onTestFinished(() => server.kill());
      await run(client, 'CONFIG SET cluster-node-timeout 60000');
    }
    const sources = nodes.map(({ client }) => client);
    const targets = members.map(({ client }) => client);
    const [from, to] = [nodes[0]!.address, addressOf(members[0]!.server)];
    for (const source of sources)
      await expect.poll(() => source.send('CLUSTER', 'INFO')).toContain('cluster_state:ok');
    await fill(sources);

    const stop = keepWriting(sources);
    let tool = await startFollowing(from, to).finally(stop);
    const peakMb =
      Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${tool.child.pid}/status`, 'utf8'))![1]) / 1024;
    console.info(`The importer's peak memory for ${KEYS} keys: ${peakMb.toFixed(0)} MB`);
    await tool.finish();
    expect(await expectEqualData(sources, targets)).toBe(KEYS + 3);
    expect(peakMb).toBeLessThan(IMPORTER_MB);

    // A slot migration on the source must stop the import.
    for (const source of sources) await run(source, 'FLUSHALL ASYNC');
    tool = await startFollowing(from, to, '--flush');
    for (const key of 'abcdefgh') await run(shardOf(sources, key), `SET ${key} 1`);
    for (const key of ['{a}', '{b}', '{c}'])
      await forwarded(shardOf(sources, key), shardOf(targets, key), key);
    expect(await expectEqualData(sources, targets)).toBe(8);
    await run(sources[1]!, `CLUSTER SETSLOT 3300 IMPORTING ${nodes[0]!.id}`, 'ASKING', 'SET {b}moved 1');
    expect(await tool.ended).toEqual({ code: 1, output: expect.stringContaining('has moved slots') });

    // A standalone source sends commands whose keys lie in several slots.
    const single = await startRedis(['--repl-diskless-sync-delay', '0']);
    onTestFinished(() => single.stop());
    const client = await single.connect();
    await run(client, 'SELECT 1', 'SET a 1');
    expect(await runImport(1, addressOf(single), to, '--flush')).toContain('The target has no database 1');
    await run(client, 'FLUSHALL', 'SELECT 0');
    tool = await startFollowing(addressOf(single), to, '--flush');
    await run(
      client,
      'MSET a 1 b 2 c 3',
      'MSETEX 2 d 4 f 5 NX EX 9000',
      'MULTI',
      'DEL a b',
      'INCR c',
      'EXEC',
    );
    for (const key of ['{a}', '{b}', '{c}']) await forwarded(client, shardOf(targets, key), key);
    expect(await expectEqualData([client], targets)).toBe(3);
    await run(client, 'RENAME c a');
    expect(await tool.ended).toEqual({
      code: 1,
      output: expect.stringMatching(/RENAME of key 'c'.*CROSSSLOT/),
    });
  });
});
