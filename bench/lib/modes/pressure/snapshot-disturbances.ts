/** Disturbances by saves, restarts, replicas and slot migrations. */
import { ok } from 'node:assert';
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../servers/nodes.js';
import { BenchServer } from '../../servers/server.js';
import type { Context, Disturbance } from './context.js';
import { ARGUMENTS, startReplication, TAGS } from './deployments.js';

const KEYS = 300_000;
const overwrite = (c: Context, seconds: number): Promise<void> => c.writeSteadily(KEYS, 64, seconds);

function storeStrings(
  c: Context,
  prefix: string,
  keys = KEYS,
  valueSize = 64,
  server = c.deployment.server,
): Promise<void> {
  const send = ['SET', `${prefix}:__rand_int__`, '__data__'];
  return c.settings.own.fill(server, [{ send, requests: keys, keyspace: keys, valueSize }]);
}

async function untilSaved(c: Context): Promise<void> {
  await c.untilZero('rdb_bgsave_in_progress');
  await c.expectAtLeast('rdb_saves', 1);
  ok((await c.info('rdb_last_bgsave_status')) === 'ok', 'the save failed');
}

async function saveToStalledDisk(c: Context, meanwhile: () => Promise<unknown>): Promise<void> {
  const disk = c.deployment.disk!;
  for (const operation of ['write', 'write-back', 'sync'] as const) disk.hold(operation);
  await Promise.all([c.call('BGSAVE').then(meanwhile), sleep(c.durationMs).then(() => disk.heal())]);
  await untilSaved(c);
  ok(
    disk.calls().some(({ outcome }) => outcome === 'held'),
    'no call waited for the disk',
  );
}

async function migrate(
  tag: string,
  { client: source }: BenchServer,
  { client: target }: BenchServer,
): Promise<void> {
  const slot = await source.command('CLUSTER', 'KEYSLOT', tag);
  const id = await target.command('CLUSTER', 'MYID');
  await source.command('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', id);
  await until('the migration', async () => {
    const job = await source.command('CLUSTER', 'GETSLOTMIGRATIONS');
    ok(!/\nstate\n(failed|cancelled)/.test(job), `the migration failed: ${/\nmessage\n(.*)/.exec(job)?.[1]}`);
    return job.includes('\nstate\nsuccess');
  });
  ok(Number(await target.command('CLUSTER', 'COUNTKEYSINSLOT', slot)) > 0, 'no key has moved');
}

export const SNAPSHOT_DISTURBANCES: readonly Disturbance[] = [
  {
    name: 'save-hot-hashes',
    title: 'BGSAVE under pipelined writes to 2,000 hashes of 1,800 fields',
    background: (c, seconds) =>
      c.load('--clients 20 --pipeline 500 --keyspace 2000 -- HINCRBY h:__rand_int__ n 1', seconds),
    async prepare(c) {
      await c.fill(1800, "redis.call('HSET', 'h', 'field:' .. i, 'value:' .. i)");
      const send = ['COPY', 'h', 'h:__rand_int__'];
      await c.settings.own.fill(c.deployment.server, [
        { send, requests: 2000, keyspace: 2000, valueSize: 0 },
      ]);
    },
    async run(c) {
      await c.call('BGSAVE');
      await untilSaved(c);
    },
  },
  {
    name: 'save-stalled-disk',
    title: 'BGSAVE to a stalled disk, while a client overwrites 80 MB',
    deployment: 'faultyDisk',
    async prepare(c) {
      await c.call('CONFIG', 'SET', 'rdbcompression', 'no');
      await storeStrings(c, 'key', 20_000, 4000);
    },
    run: (c) => saveToStalledDisk(c, () => storeStrings(c, 'key', 20_000, 4000)),
  },
  {
    name: 'save-mass-expiry',
    title: 'BGSAVE to a stalled disk, while 400 MB expire',
    deployment: 'faultyDisk',
    async prepare(c) {
      await c.call('CONFIG', 'SET', 'rdbcompression', 'no');
      await c.call('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
      await c.fill(80_000, "redis.call('SET', 'key:' .. i, ARGV[1], 'PX', 100)", ['x'.repeat(5000)]);
    },
    async run(c) {
      await saveToStalledDisk(c, () => c.call('DEBUG', 'SET-ACTIVE-EXPIRE', 1));
      await c.expectAtLeast('expired_keys', 1);
    },
  },
  {
    name: 'aof-rewrite',
    title: 'The AOF is turned on for 300,000 keys, under 20,000 writes a second',
    background: overwrite,
    prepare: (c) => storeStrings(c, 'key'),
    async run(c) {
      await c.call('CONFIG', 'SET', 'appendonly', 'yes');
      await c.untilZero('aof_rewrite_scheduled');
      await c.untilZero('aof_rewrite_in_progress');
      await c.expectAtLeast('aof_base_size', KEYS);
    },
  },
  {
    name: 'restart',
    title: 'A crash and restart with 120,000 hashes of 4,000 shapes, at two thirds of `maxmemory`',
    causesRetries: true,
    async prepare(c) {
      await c.fill(
        4000,
        `local fields = {}
        for minute = 0, 55, 5 do
          fields[#fields + 1] = string.format('hour-%08d:%02d:00.000+00:00', i, minute)
          fields[#fields + 1] = tostring(minute)
        end
        for sensor = 1, 30 do redis.call('HSET', 'sensor:' .. sensor .. ':' .. i, unpack(fields)) end`,
      );
      await c.call('SAVE');
    },
    async run(c) {
      const { server } = c.deployment;
      const cache = ['--maxmemory', `${await c.limitMemory(1.5)}`, '--maxmemory-policy', c.policy];
      const folder = server.keepData();
      await until('the exit', async () => !existsSync(`/proc/${server.pid}`));
      const args = [...ARGUMENTS, ...cache, '--port', `${server.port}`];
      c.deployment.server = await BenchServer.start(server.program, c.settings.serverCore, args, folder);
      await c.untilZero('loading');
      await c.expectAtLeast('rdb_last_load_keys_loaded', 120_000);
    },
  },
  {
    name: 'full-sync',
    title: 'A replica copies 300,000 keys, under 20,000 writes a second',
    deployment: 'pair',
    background: overwrite,
    prepare: (c) => storeStrings(c, 'key'),
    async run({ deployment: { server, peers } }) {
      await startReplication(peers![0]!, server);
      ok(Number(await peers![0]!.client.command('DBSIZE')) >= KEYS, 'the replica lacks keys');
    },
  },
  {
    name: 'frozen-replica-group',
    title: 'One of two replicas freezes, under 20,000 writes a second',
    deployment: 'group',
    background: overwrite,
    async run(c) {
      const replica = c.deployment.peers![0]!;
      replica.pause();
      await c.call('SET', 'unconfirmed', 1);
      const [confirmed] = await Promise.all([c.call('WAIT', 2, c.durationMs), sleep(c.durationMs)]);
      replica.resume();
      ok(confirmed === '1', `${confirmed} replicas confirmed a write`);
    },
  },
  {
    name: 'slot-export',
    title: 'A slot with 300,000 keys leaves',
    deployment: 'cluster',
    prepare: (c) => storeStrings(c, TAGS.own),
    run: ({ deployment: { server, peers } }) => migrate(TAGS.own, server, peers![0]!),
  },
  {
    name: 'slot-import',
    title: 'A full cache of 60 MB receives a slot of 30 MB',
    deployment: 'cluster',
    async prepare(c) {
      await storeStrings(c, TAGS.own, 60_000, 1000);
      await storeStrings(c, TAGS.peer, 30_000, 1000, c.deployment.peers![0]!);
    },
    async run(c) {
      await c.limitMemory(1);
      await migrate(TAGS.peer, c.deployment.peers![0]!, c.deployment.server);
      await until('the eviction', async () => (await c.figure('evicted_keys')) > 0);
    },
  },
];
