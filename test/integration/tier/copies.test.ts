/** Saves, restarts, replicas and slot migrations of more data than memory. */
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { infoField, linked, same } from '../../support/replication.js';
import { jobReaches, startMigration } from '../../support/slot-migration.js';
import { figure, fill, MB, SMALL_TIER, startTiered, wrongKeys } from '../../support/tier.js';

const [KEYS, SIZE] = [3000, 10_000];

test('a save under overwrites has the old values, and loads within maxmemory', async () => {
  const { server, client } = await startTiered(['--rdb-key-save-delay', '300']);
  await fill(client, 'k', KEYS, SIZE);
  await client.send('BGSAVE');
  expect(await fill(client, 'k', KEYS / 2, SIZE + 1)).toEqual([]);
  await expect.poll(() => figure(client, 'rdb_bgsave_in_progress')).toBe(0);
  await server.restart({ crash: true });
  const again = await server.connect();
  expect(await figure(again, 'used_memory_peak')).toBeLessThan(12 * MB);
  expect(await again.send('DEBUG', 'RELOAD')).toBe('OK');
  expect(await wrongKeys(again, 'k', KEYS, SIZE)).toEqual([]);
});

test('an AOF of commands is rewritten and loaded', async () => {
  const { server, client } = await startTiered(['--appendonly', 'yes', '--aof-use-rdb-preamble', 'no']);
  await fill(client, 'k', KEYS, SIZE);
  await client.send('BGREWRITEAOF');
  await client.pipeline(Array.from({ length: 1000 }, (_, i) => ['APPEND', `k${i}`, 'x']));
  await expect.poll(() => figure(client, 'aof_rewrite_in_progress')).toBe(0);
  const digest = await client.send('DEBUG', 'DIGEST');
  await server.restart();
  const again = await server.connect();
  expect(await figure(again, 'used_memory_peak')).toBeLessThan(12 * MB);
  expect(await again.send('DEBUG', 'DIGEST')).toBe(digest);
});

test('a replica that is nearly full synchronizes again under writes', async () => {
  const [primary, replica] = await Promise.all([startTiered(), startTiered()]);
  await Promise.all([fill(primary.client, 'k', KEYS, SIZE), fill(replica.client, 'old', KEYS, SIZE)]);
  await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
  expect(await fill(primary.client, 'k', KEYS / 2, SIZE + 1)).toEqual([]);
  await linked(replica.client);
  await same(primary.client, replica.client);
  await expect.poll(() => figure(replica.client, 'used_memory')).toBeLessThan(9 * MB);
});

// Without writes, because the peak includes the replication log, which does not count against maxmemory.
test('such a replica stays near maxmemory while it loads', async () => {
  const [primary, replica] = await Promise.all([startTiered(), startTiered()]);
  await Promise.all([fill(primary.client, 'k', KEYS, SIZE), fill(replica.client, 'old', KEYS, SIZE)]);
  await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
  await linked(replica.client);
  expect(await figure(replica.client, 'used_memory_peak')).toBeLessThan(14 * MB);
});

test('a slot moves if the file of the target has room for it', async () => {
  const [from, to] = await startCluster(2, 0, [...SMALL_TIER, '--cluster-node-timeout', '60000']);
  for (const { server } of [from, to]) onTestFinished(() => server.kill());
  await Promise.all([fill(from.client, '{b}', KEYS, SIZE), fill(to.client, '{a}', KEYS, SIZE)]);
  await startMigration(from, to);
  await jobReaches(to, /^failed .*the slots need about/);
  await jobReaches(from, /^failed/);
  await to.client.send('FLUSHALL', 'SYNC');
  await startMigration(from, to);
  await jobReaches(from, /^success/);
  expect(await wrongKeys(to.client, '{b}', KEYS, SIZE)).toEqual([]);
  await expect.poll(() => infoField(from.client, 'tier_cold_bytes')).toBe('0');
});
