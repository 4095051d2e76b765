/** Vector sets as keys: snapshots, replication, migration, events, memory and the console. */
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { startHttpServer } from '../../support/http.js';
import { run, startServer } from '../../support/moving.js';
import { infoField, linked, same } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';
import { jobReaches, startMigration } from '../../support/slot-migration.js';
import { addVector, fillVectors, readVectors, recallOf } from '../../support/vectors.js';

const SIZE = 1200;
const FILL = [
  ...fillVectors('{b}large', SIZE),
  ...fillVectors('{b}reduced', 200, 'REDUCE', 5, 'NOQUANT', 'M', 4),
  ...fillVectors('{b}small', 3, 'BIN'),
  ['VSETATTR', '{b}small', 1, ''],
  ['PEXPIRE', '{b}large', 900_000],
];
const edits = (round: number) =>
  [round, SIZE / 2 + round, SIZE - round].flatMap((n) => [
    ['VREM', '{b}large', n],
    addVector('{b}large', SIZE + n, -n),
    addVector('{b}large', n + 30, n + round * SIZE),
    ['VSETATTR', '{b}large', n + 60, `{"round":${round}}`],
  ]);

async function readAll(client: RespClient) {
  const keys = ['{b}large', '{b}reduced', '{b}small'];
  const all = await run(client, ['DEBUG', 'DIGEST-VALUE', ...keys]);
  for (const key of keys) all.push(await readVectors(client, key, { links: true }));
  return all;
}

test('a snapshot has the graph of one moment, while the set is written to', async () => {
  const { server, client } = await startServer('Kvasir');
  await run(client, ...FILL, ...edits(100));
  const saved = await readAll(client);
  await run(client, 'BGSAVE', ...edits(0));
  for (let round = 1; (await infoField(client, 'rdb_bgsave_in_progress', 'persistence')) === '1'; round++)
    await run(client, ...edits(round % 80));
  const restarted = await startServer('Kvasir', '--dir', server.directory);
  expect(await readAll(restarted.client)).toEqual(saved);
});

test.each(['yes', 'no'])('an AOF keeps the graph, with aof-use-rdb-preamble %s', async (preamble) => {
  const { client } = await startServer('Kvasir', '--appendonly', 'yes', '--aof-use-rdb-preamble', preamble);
  const rewritten = () =>
    expect.poll(() => infoField(client, 'aof_rewrite_in_progress', 'persistence')).toBe('0');
  await run(client, ...FILL, ...edits(100), 'BGREWRITEAOF');
  await rewritten();
  const expected = await readAll(client);
  await run(client, 'DEBUG LOADAOF');
  expect(await readAll(client)).toEqual(expected);

  await run(client, 'BGREWRITEAOF', ...edits(0), ...edits(1));
  await rewritten();
  const [digest] = await run(client, 'DEBUG DIGEST', 'DEBUG LOADAOF');
  expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
  expect(await recallOf(client, '{b}large')).toBeGreaterThan(0.95);
});

test('a replica follows changed elements, copies and restores', async () => {
  const start = () => startServer('Kvasir', '--command-slice-threshold', '100');
  const [primary, replica] = await Promise.all([start(), start()]);
  await run(primary.client, ...FILL);
  await run(replica.client, `REPLICAOF 127.0.0.1 ${primary.port}`);
  await linked(replica.client);
  const original = await readVectors(primary.client, '{b}large', { links: true });
  const [, payload] = await run(primary.client, 'COPY {b}large copy', 'DUMP copy', ...edits(1));
  await run(primary.client, ['RESTORE', 'restored', 0, String(payload)]);
  await same(primary.client, replica.client);
  for (const key of ['copy', 'restored'])
    expect(await readVectors(replica.client, key, { links: true })).toEqual(original);
  expect(await recallOf(replica.client, '{b}large')).toBeGreaterThan(0.95);
});

test('vector sets move with their slot', async () => {
  const [source, target] = await startCluster(2);
  onTestFinished(() => Promise.all([source!.server.kill(), target!.server.kill()]));
  await run(source!.client, ...FILL);
  const expected = await readAll(source!.client);
  await startMigration(source!, target!);
  await jobReaches(target!, /^success/);
  expect(await readAll(target!.client)).toEqual(expected);
});

test('events, memory and defragmentation', async () => {
  const { server, client } = await startServer('Kvasir', '--notify-keyspace-events', 'Kg');
  const number = async (name: string) => Number(await infoField(client, name, 'everything'));
  const subscriber = await server.connect();
  await subscriber.send('SUBSCRIBE', '__keyspace@0__:k');
  await run(client, 'VADD k VALUES 1 1 a', 'VADD k VALUES 1 1 a', 'VSETATTR k a x', 'VADD k VALUES 1 -1 a');
  await run(client, 'VREM k b', 'VREM k a');
  for (const event of ['vadd', 'vsetattr', 'vadd', 'vrem', 'del'])
    expect(await subscriber.readReply()).toEqual(['message', '__keyspace@0__:k', event]);

  // Another client fills the set, so that its buffers are gone before the measurement.
  await run(subscriber, 'UNSUBSCRIBE', ...FILL);
  const clients = await number('connected_clients');
  subscriber.close();
  await expect.poll(() => number('connected_clients')).toBe(clients - 1);
  const before = await number('used_memory');
  await run(client, 'COPY {b}large copy');
  const usage = Number(await client.send('MEMORY', 'USAGE', 'copy'));
  expect(usage / ((await number('used_memory')) - before)).toBeCloseTo(1, 0);
  await run(client, 'UNLINK copy');
  await expect.poll(() => number('lazyfreed_objects')).toBe(1);

  const expected = await readAll(client);
  await run(client, 'CONFIG SET debug-force-defrag yes activedefrag yes active-defrag-cycle-min 25');
  await expect.poll(() => number('active_defrag_hits')).toBeGreaterThan(8 * SIZE);
  expect(await readAll(client)).toEqual(expected);
  await run(client, ...edits(0));
  expect(await recallOf(client, '{b}large')).toBeGreaterThan(0.95);
});

test('the console pages through elements', async () => {
  const { server, api } = await startHttpServer();
  for (let n = 100; n < 250; n++)
    await server.call('VADD', 'k', 'VALUES', '2', `${n}`, '0', `${n}`, 'SETATTR', '{}');
  const first = await api('value', { db: 0, key: 'k', cursor: '' });
  const { rows, length, next } = await api('value', { db: 0, key: 'k', cursor: first.next });
  expect([length, rows.length, next]).toEqual([150, 50, null]);
  expect(rows[0]).toMatchObject({ label: { bytes: '200' }, values: [{ bytes: '{}' }, { bytes: '200, 0' }] });
});
