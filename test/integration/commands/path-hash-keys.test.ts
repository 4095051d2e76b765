/** Path hashes as keys: files, snapshots, replication, migration, events, memory and the tools. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { startHttpServer } from '../../support/http.js';
import { startKvasir } from '../../support/kvasir.js';
import { addressOf, run, runImport, startTool } from '../../support/moving.js';
import { infoField, linked, same } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';
import { jobReaches, startMigration } from '../../support/slot-migration.js';

const PATHS = 3000;
const range = (length: number) => Array.from({ length }, (_, i) => i);
const FILL = [
  ['PHMSET', '{b}large', ...range(PATHS).flatMap((i) => [`/${i}`, 'FIELDS', 1, 'f', i])],
  ['PHSET', '{b}large', '/wide', 'FIELDS', 600, ...range(1200)],
  ['PHMSET', '{b}small', '', 'FIELDS', 1, '', '', '\0\xff', 'FIELDS', 1, 'long', 'x'.repeat(40_000)],
  ['PEXPIRE', '{b}small', 900_000],
];
const digests = (client: RespClient) => client.send('DEBUG', 'DIGEST-VALUE', '{b}large', '{b}small');
const OPTIONS = ['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0'];

async function start(...options: string[]) {
  const server = await startKvasir([...OPTIONS, ...options]);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

test('only a file or payload with a path hash has version 81', async () => {
  const { server, client } = await start();
  const magicAfter = async (...lines: string[]) => {
    await run(client, ...lines, 'SAVE');
    return readFileSync(join(server.directory, 'dump.rdb'), 'latin1').slice(0, 9);
  };
  const create = 'PHSET k p FIELDS 1 f v';
  await run(client, 'HSET other f v');
  for (const keeps of ['PING', 'DEBUG RELOAD', 'EXPIRE k 1000', 'RENAME k other', 'MOVE k 1', 'SWAPDB 0 2'])
    expect(await magicAfter('FLUSHALL', create, keeps), keeps).toBe('VALKEY081');
  for (const removes of ['DEL k', 'SET k 1', 'PHDEL k p', 'PEXPIREAT k 1', 'RENAME other k', 'FLUSHDB'])
    expect(await magicAfter('FLUSHALL', 'SADD other a', create, removes, 'SET s 1'), removes).toBe(
      'VALKEY080',
    );

  await run(client, create, 'DEBUG SET-SKIP-CHECKSUM-VALIDATION 1');
  expect(String(await client.send('DUMP', 'k')).slice(0, -8)).toBe('\x17\x01\x01p\x01\x01f\x01v\x51\0');
  const restore = (value: string, version = '\x51') =>
    client.send('RESTORE', 'r', 0, `\x17${value}${version}${'\0'.repeat(9)}`);
  const path = '\x01p\x01\x01f\x01v';
  const bad = { message: 'ERR Bad data format' };
  for (const value of [
    '\0',
    '\x01\x01p\0',
    `\x02${path}`,
    `\x02${path}${path}`,
    '\x01\x01p\x02\x01f\0\x01f\0',
  ])
    expect(await restore(value), JSON.stringify(value)).toMatchObject(bad);
  expect(await restore(`\x01${path}`, '\x50')).toMatchObject(bad);
  expect(await restore(`\x02\x01q\x01\0\0${path}`)).toBe('OK');
  expect(await client.send('PHPATHSCAN', 'r', 0)).toEqual(['0', ['p', 'q']]);
});

test('snapshots hold the value as it was, while it is written to', async () => {
  const { server, client } = await start('--appendonly', 'yes', '--aof-use-rdb-preamble', 'no');
  const edits = (round: number) => [
    ...[round, 1500 + round, 2900 + round].flatMap((i) => [
      `PHSET {b}large /${i} FIELDS 1 g 1`,
      `PHSET {b}large /${i} FIELDS 1 h 1`,
      `PHSET {b}large /${i}x FIELDS 1 g 1`,
      `PHPATHDEL {b}large /${i + 1}x`,
      `PHDEL {b}large /${i + 7} f`,
    ]),
    `PHPATHDEL {b}large /${90 - round} WITHSUBPATHS`,
    `PHSET {b}large /${90 - round} FIELDS 1 new 1`,
  ];
  const writeDuring = async (command: string, progress: string) => {
    await run(client, command, ...edits(0));
    for (let round = 1; (await infoField(client, progress, 'persistence')) === '1'; round++)
      await run(client, ...edits(round % 80));
  };
  await run(client, ...FILL);
  const saved = await digests(client);
  await writeDuring('BGSAVE', 'rdb_bgsave_in_progress');
  const target = await start();
  await runImport(0, join(server.directory, 'dump.rdb'), addressOf(target.server));
  expect(await digests(target.client)).toEqual(saved);

  for (const preamble of ['no', 'yes']) {
    await run(client, `CONFIG SET aof-use-rdb-preamble ${preamble}`, 'DEL {b}large', ...FILL);
    await writeDuring('BGREWRITEAOF', 'aof_rewrite_in_progress');
    const expected = await digests(client);
    await run(client, 'DEBUG LOADAOF');
    expect(await digests(client)).toEqual(expected);
  }
});

test('a replica follows, also through sliced commands', async () => {
  const sliced = ['--command-slice-threshold', '100'];
  const [primary, replica] = await Promise.all([start(...sliced), start(...sliced)]);
  await run(primary.client, ...FILL);
  await run(replica.client, `REPLICAOF 127.0.0.1 ${primary.server.port}`);
  await linked(replica.client);
  const [, , removed, wide, payload] = await run(
    primary.client,
    'COPY {b}large copy',
    'PHDEL copy /5 f',
    'PHPATHDEL {b}large /1 WITHSUBPATHS',
    'PHGETALL copy /wide',
    'DUMP copy',
  );
  expect([removed, (wide as string[]).length]).toEqual([1111, 1200]);
  await run(
    primary.client,
    ['RESTORE', 'restored', 0, String(payload)],
    ['PHPATHDEL', 'copy', '', 'WITHSUBPATHS'],
  );
  await same(primary.client, replica.client);
  expect(await run(replica.client, 'PHPATHCOUNT restored', 'EXISTS copy')).toEqual([PATHS, 0]);
});

test('path hashes move with their slot', async () => {
  const [source, target] = await startCluster(2);
  onTestFinished(() => Promise.all([source!.server.kill(), target!.server.kill()]));
  const read = (client: RespClient) =>
    run(client, 'PHPATHSCAN {b}large 0 COUNT 9999', 'PHGET {b}large /wide 0 1198', 'DUMP {b}small');
  await run(source!.client, ...FILL);
  const expected = await read(source!.client);
  await startMigration(source!, target!);
  await jobReaches(target!, /^success/);
  expect(await read(target!.client)).toEqual(expected);
});

test('a replica with keys takes a full sync of version 81 during a slot import', async () => {
  const members = await startCluster(2, 1);
  onTestFinished(() => Promise.all(members.map(({ server }) => server.kill())));
  const [source, target, , replica] = members;
  await run(source!.client, 'SET {b}moving 1', 'DEBUG SLOTMIGRATION PREVENT-PAUSE 1');
  await run(target!.client, 'PHSET {a}own / FIELDS 1 f v');
  await expect.poll(() => replica!.client.send('DBSIZE')).toBe(1);
  await startMigration(source!, target!);
  await expect.poll(() => target!.client.send('CLUSTER', 'GETSLOTMIGRATIONS')).toHaveLength(1);

  const from = replica!.server.log.length;
  await run(target!.client, 'SAVE', 'DEBUG CHANGE-REPL-ID', 'CLIENT KILL TYPE replica');
  const [outcome] = await replica!.server.logged(/Finished with success|cannot be loaded/, from);
  expect(outcome).toBe('Finished with success');
  // An import would copy the hidden keys, so it still refuses such a file.
  const check = startTool(['import', '--check', join(target!.server.directory, 'dump.rdb')]);
  expect(JSON.stringify(await check.ended)).toContain('unfinished slot migration');

  await run(source!.client, 'DEBUG SLOTMIGRATION PREVENT-PAUSE 0');
  await jobReaches(target!, /^success/);
  await expect.poll(() => replica!.client.send('DBSIZE')).toBe(2);
});

test('events, ACL, memory and defragmentation', async () => {
  const { server, client } = await start('--notify-keyspace-events', 'Kp');
  const number = async (name: string) => Number(await infoField(client, name, 'everything'));
  const subscriber = await server.connect();
  await subscriber.send('SUBSCRIBE', '__keyspace@0__:k');
  await run(client, 'PHSET k a FIELDS 1 f 1', 'PHSET k a FNX FIELDS 1 f 1', 'PHDEL k a g');
  await run(client, 'CONFIG SET notify-keyspace-events KA', 'PHMSET k b FIELDS 1 f 1');
  await run(client, 'PHDEL k a f', 'PHPATHDEL k b WITHSUBPATHS');
  for (const event of ['phset', 'phmset', 'phdel', 'phpathdel', 'del'])
    expect(await subscriber.readReply()).toEqual(['message', '__keyspace@0__:k', event]);

  expect(await client.send('ACL', 'CAT', 'pathhash')).toHaveLength(12);

  const clients = await number('connected_clients');
  // Fill through another client, and close it, so that the buffers of the large request are gone before the
  // measurement.
  await run(subscriber, 'UNSUBSCRIBE', ...FILL);
  subscriber.close();
  await expect.poll(() => number('connected_clients')).toBe(clients - 1);
  const before = await number('used_memory');
  await run(client, 'COPY {b}large copy');
  const usage = Number(await client.send('MEMORY', 'USAGE', 'copy', 'SAMPLES', 0));
  expect(usage / ((await number('used_memory')) - before)).toBeCloseTo(1, 0);
  await run(client, 'UNLINK copy');
  await expect.poll(() => number('lazyfreed_objects')).toBe(1);

  const expected = await digests(client);
  await run(client, 'CONFIG SET debug-force-defrag yes activedefrag yes active-defrag-cycle-min 25');
  await expect.poll(() => number('active_defrag_hits')).toBeGreaterThan(2 * PATHS + 600);
  expect(await digests(client)).toEqual(expected);
  expect(await client.send('PHPATHCOUNT', '{b}large', 'PREFIX', '/2')).toBe(1111);
});

test('the console pages through paths', async () => {
  const { server, api } = await startHttpServer();
  await server.call('PHMSET', 'k', ...range(150).flatMap((i) => [`/${100 + i}`, 'FIELDS', '1', 'f', `${i}`]));
  const first = await api('value', { db: 0, key: 'k', cursor: '' });
  const { rows, length, next } = await api('value', { db: 0, key: 'k', cursor: first.next });
  expect([length, rows.length, next]).toEqual([150, 50, null]);
  expect(rows[0]).toMatchObject({ label: { bytes: '/200' }, values: [{ bytes: 'f' }, { bytes: '100' }] });
});

test("a path hash has Valkey 9.2's digest", async () => {
  const { client } = await start();
  await run(client, 'PHSET p a FIELDS 1 f v');
  expect(await client.send('DEBUG', 'DIGEST')).toBe('8382a193d22e9fe26335e4f3f6d241b7ece82709');
});
