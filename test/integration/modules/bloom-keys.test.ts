/** Bloom filters as keys: persistence, replication, migration, events, memory and the tools. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { REDIS_FILTERS } from '../../support/bloom-recorded.js';
import { startCluster } from '../../support/cluster.js';
import { startHttpServer } from '../../support/http.js';
import { startKvasir } from '../../support/kvasir.js';
import { addressOf, run, runImport } from '../../support/moving.js';
import { infoField, linked, same } from '../../support/replication.js';
import { type RespClient, RespError } from '../../support/resp-client.js';
import { jobReaches, startMigration } from '../../support/slot-migration.js';

const ITEMS = Array.from({ length: 300 }, (_, i) => `item${i}`);
const FILL = [
  ['BF.MADD', '{b}valkey', ...ITEMS],
  ['BF.RESERVE', '{b}empty', '0.001', '10', 'NONSCALING'],
  ['RESTORE', '{b}redis', '0', REDIS_FILTERS[0]!.dump],
  ['BF.MADD', '{b}redis', ...ITEMS],
];
const read = (client: RespClient) => run(client, 'DUMP {b}valkey', 'DUMP {b}empty', 'DUMP {b}redis');

async function start(...options: string[]) {
  const server = await startKvasir([
    '--enable-debug-command',
    'yes',
    '--repl-diskless-sync-delay',
    '0',
    ...options,
  ]);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

test('filters survive an RDB file, both forms of the AOF, and an import, whatever the parameters', async () => {
  const { server, client } = await start('--appendonly', 'yes');
  await run(client, ...FILL);
  const expected = await read(client);
  await run(
    client,
    'CONFIG SET bf.bloom-capacity 3 bf.bloom-memory-usage-limit 1',
    'DEBUG LOADAOF',
    'DEBUG RELOAD',
  );
  for (const preamble of ['yes', 'no']) {
    await run(client, `CONFIG SET aof-use-rdb-preamble ${preamble}`, 'BGREWRITEAOF');
    await expect.poll(() => infoField(client, 'aof_rewrite_in_progress', 'persistence')).toBe('0');
    await run(client, 'DEBUG LOADAOF');
    expect(await read(client)).toEqual(expected);
  }
  const file = join(server.directory, 'dump.rdb');
  const check = spawnSync(process.execPath, [
    join(import.meta.dirname, '../../../bin/kvasir'),
    'check-rdb',
    file,
  ]);
  expect(String(check.stdout)).toContain('RDB looks OK');

  const target = await start();
  await runImport(0, file, addressOf(target.server));
  expect(await read(target.client)).toEqual(expected);
});

test('a replica with other parameters gets the same filters, and none of the refused items', async () => {
  const [primary, replica] = await Promise.all([start(), start('--bf.bloom-memory-usage-limit', '1')]);
  await run(primary.client, ...FILL);
  await run(replica.client, `REPLICAOF 127.0.0.1 ${primary.server.port}`);
  await linked(replica.client);
  await run(
    primary.client,
    'CONFIG SET bf.bloom-capacity 5 bf.bloom-fp-rate 1e-7 bf.bloom-expansion 1000 bf.bloom-tightening-ratio 0.3',
    'CONFIG SET bf.bloom-memory-usage-limit 2000',
    'BF.RESERVE reserved 0.02 9 EXPANSION 3',
    'BF.INSERT inserted NONSCALING',
    'BF.ADD old a',
    ['EVAL', "return server.call('BF.ADD', KEYS[1], 'a')", 1, 'scripted'],
  );
  for (const key of ['old', 'new'])
    expect(await primary.client.send('BF.MADD', key, ...ITEMS)).toContainEqual(
      new RespError('ERR operation exceeds bloom object memory limit'),
    );
  await same(primary.client, replica.client);
  expect(await run(replica.client, 'BF.CARD old', 'BF.CARD new', 'BF.INFO new TIGHTENING')).toEqual([
    5,
    5,
    '0.3',
  ]);
  const [[, first], [, second]] = (await run(replica.client, 'BF.SCANDUMP old 0', 'BF.SCANDUMP new 0')) as [
    string[],
    string[],
  ];
  expect(first, 'the seeds').not.toBe(second);
});

test('filters move with their slot', async () => {
  const [source, target] = await startCluster(2);
  onTestFinished(() => Promise.all([source!.server.kill(), target!.server.kill()]));
  await run(source!.client, ...FILL);
  const expected = await read(source!.client);
  await startMigration(source!, target!);
  await jobReaches(target!, /^success/);
  expect(await read(target!.client)).toEqual(expected);
});

test('events, tracking, ACL and memory', async () => {
  const { server, client } = await start('--notify-keyspace-events', 'Eg');
  const number = async (name: string) => Number(await infoField(client, name, 'everything'));
  const [observer, subscriber] = [await server.connect(), await server.connect()];
  await subscriber.send('PSUBSCRIBE', '__keyevent@0__:bloom.*');
  await run(client, 'BF.RESERVE k 0.01 5000000', 'BF.ADD k a');
  await run(observer, 'HELLO 3', 'CLIENT TRACKING ON', 'BF.EXISTS k b');
  await run(client, 'BF.ADD k a', 'BF.INSERT other', 'BF.ADD k b');
  for (const event of ['reserve', 'add', 'reserve', 'add'])
    expect(await subscriber.readReply()).toContain(`__keyevent@0__:bloom.${event}`);
  expect(await observer.readPush()).toEqual(['invalidate', ['k']]);

  await run(client, 'ACL SETUSER app on ~k +@bloom -@write');
  expect(await client.send('ACL', 'DRYRUN', 'app', 'BF.EXISTS', 'k', 'a')).toBe('OK');
  expect(await client.send('ACL', 'DRYRUN', 'app', 'BF.ADD', 'k', 'a')).toMatch(/no permissions/);

  const before = await number('used_memory');
  await run(client, 'COPY k copy');
  const usage = Number(await client.send('MEMORY', 'USAGE', 'copy'));
  expect(usage / ((await number('used_memory')) - before)).toBeCloseTo(1, 1);
  expect(await run(client, 'BF.ADD copy c', 'BF.CARD k', 'UNLINK copy')).toEqual([1, 2, 1]);
  await expect.poll(() => number('lazyfreed_objects')).toBe(1);

  await run(client, ...FILL);
  const expected = await read(client);
  await run(client, 'CONFIG SET debug-force-defrag yes activedefrag yes');
  await expect.poll(() => number('active_defrag_hits')).toBeGreaterThan(40);
  expect(await read(client)).toEqual(expected);

  await run(client, 'CONFIG SET activedefrag no maxmemory 1');
  expect(await client.send('BF.ADD', 'k', 'c')).toMatchObject({ message: expect.stringMatching(/^OOM/) });
  await run(client, 'CONFIG SET maxmemory-policy allkeys-random');
  await expect.poll(() => client.send('DBSIZE')).toBe(0);
});

test('the console lists the properties of a filter', async () => {
  const { server, api } = await startHttpServer();
  await server.call('BF.INSERT', 'k', 'NONSCALING', 'ITEMS', 'a');
  const { rows, length } = await api('value', { db: 0, key: 'k', cursor: '' });
  expect(length).toBe(1);
  expect(rows.map(({ label, values }) => `${label.bytes}=${values[0].bytes}`)).toEqual(
    expect.arrayContaining(['Capacity=100', 'Expansion rate=none']),
  );
});

test("an importer's commands have the effect of a primary's, also in the AOF", async () => {
  const { client } = await start('--appendonly', 'yes', '--import-mode', 'yes');
  await run(
    client,
    'CONFIG SET bf.bloom-capacity 3 bf.bloom-memory-usage-limit 1',
    'CLIENT IMPORT-SOURCE ON',
  );
  await run(client, ['BF.MADD', 'grown', ...ITEMS], 'BF.RESERVE full 0.000001 1 NONSCALING');
  expect(await run(client, 'BF.ADD full a', 'BF.ADD full b', 'TYPE grown')).toEqual([1, 0, 'MBbloom--']);
  expect(await run(client, ['BF.MEXISTS', 'grown', ...ITEMS])).toEqual([ITEMS.map(() => 1)]);
  const expected = await run(client, 'DUMP grown', 'DUMP full');
  await run(client, 'CLIENT IMPORT-SOURCE OFF', 'DEBUG LOADAOF');
  expect(await run(client, 'DUMP grown', 'DUMP full')).toEqual(expected);
  await run(client, 'CONFIG SET bf.bloom-memory-usage-limit 1mb', 'BF.ADD own a');
  expect(await run(client, 'TYPE own')).toEqual(['bloomfltr']);
});
