/** JSON documents as keys: persistence, replication, migration, events, memory and the tools. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { startHttpServer } from '../../support/http.js';
import { startKvasir } from '../../support/kvasir.js';
import { addressOf, run, runImport } from '../../support/moving.js';
import { infoField, linked, same } from '../../support/replication.js';
import { type RespClient, RespError } from '../../support/resp-client.js';
import { jobReaches, startMigration } from '../../support/slot-migration.js';

const SMALL = '{"b":1.10,"a":[9223372036854775807,"\\n"]}';
const items = Array.from({ length: 3000 }, (_, i) => [`m${i}`, { id: i, text: `text ${i}` }] as const);
const LARGE = JSON.stringify({ object: Object.fromEntries(items), array: items });
const FILL = [
  ['JSON.SET', '{b}small', '$', SMALL],
  ['JSON.SET', '{b}large', '$', LARGE],
];
const read = (client: RespClient) => client.send('JSON.MGET', '{b}small', '{b}large', '.');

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

test('documents survive an RDB file, both forms of the AOF, and an import', async () => {
  const { server, client } = await start('--appendonly', 'yes');
  await run(client, ...FILL, 'DEBUG LOADAOF', 'DEBUG RELOAD');
  for (const preamble of ['yes', 'no']) {
    await run(client, `CONFIG SET aof-use-rdb-preamble ${preamble}`, 'BGREWRITEAOF');
    await expect.poll(() => infoField(client, 'aof_rewrite_in_progress', 'persistence')).toBe('0');
    await run(client, 'DEBUG LOADAOF');
    expect(await read(client)).toEqual([SMALL, LARGE]);
  }
  const file = join(server.directory, 'dump.rdb');
  const check = spawnSync(process.execPath, [
    join(import.meta.dirname, '../../../bin/kvasir'),
    'check-rdb',
    file,
  ]);
  expect(String(check.stdout)).toContain('RDB looks OK');

  const target = await start();
  expect(await runImport(0, file, addressOf(target.server))).not.toMatch(/module/i);
  expect(await read(target.client)).toEqual([SMALL, LARGE]);
});

test('a replica follows whatever its own limits are, and gets a trim that valkey-json reads the same way', async () => {
  const [primary, replica] = await Promise.all([
    start(),
    start('--json.max-path-limit', '1', '--json.max-document-size', '1'),
  ]);
  await run(primary.client, ...FILL);
  await run(replica.client, `REPLICAOF 127.0.0.1 ${primary.server.port}`);
  await linked(replica.client);
  const monitor = await replica.server.connect();
  await monitor.send('MONITOR');
  await run(primary.client, 'JSON.ARRTRIM {b}large $.array -2 -1', 'JSON.MERGE {b}small $ {"c":[[1]]}', [
    'EVAL',
    "return server.call('JSON.NUMINCRBY', KEYS[1], '$..id', 0.1)",
    1,
    '{b}large',
  ]);
  await expect.poll(() => monitor.readReply()).toMatch(/"JSON.ARRTRIM" .* "2998" "2999"$/);
  await same(primary.client, replica.client);
  expect(await read(replica.client)).toEqual(await read(primary.client));
});

test('documents move with their slot', async () => {
  const [source, target] = await startCluster(2);
  onTestFinished(() => Promise.all([source!.server.kill(), target!.server.kill()]));
  await run(source!.client, ...FILL);
  await startMigration(source!, target!);
  await jobReaches(target!, /^success/);
  expect(await read(target!.client)).toEqual([SMALL, LARGE]);
});

test('events, tracking, ACL and the commands for any key', async () => {
  const { server, client } = await start('--notify-keyspace-events', 'Eg');
  await run(client, ...FILL, 'SET plain 1', 'COPY {b}large copy', 'JSON.DEL copy $.array');
  expect(await read(client)).toEqual([SMALL, LARGE]);
  expect(await client.send('SCAN', 0, 'TYPE', 'ReJSON-RL', 'COUNT', 100)).toEqual([
    '0',
    expect.objectContaining({ length: 3 }),
  ]);
  expect(await client.send('JSON.GET', 'plain')).toEqual(new RespError('WRONGTYPE Not a JSON document key'));

  const observer = await server.connect();
  await run(observer, 'HELLO 3', 'CLIENT TRACKING ON', 'JSON.GET {b}small');
  const subscriber = await server.connect();
  await subscriber.send('PSUBSCRIBE', '__keyevent@0__:json.*');
  await run(
    client,
    'JSON.DEL {b}small $.missing',
    'EXPIRE copy 1000',
    'JSON.MERGE copy $ {}',
    'JSON.ARRPOP {b}small $.a',
  );
  expect(await subscriber.readReply()).toContain('__keyevent@0__:json.merge');
  expect(await subscriber.readReply()).toContain('__keyevent@0__:json.arrpop');
  expect(await observer.readPush()).toEqual(['invalidate', ['{b}small']]);
  expect(await run(client, 'PERSIST copy', 'EXPIRE copy 1000', 'JSON.SET copy $ 1', 'TTL copy')).toEqual([
    1,
    1,
    'OK',
    -1,
  ]);

  await run(client, 'ACL SETUSER app on ~a* +@json -@write');
  const dryRun = (line: string) => client.send('ACL', 'DRYRUN', 'app', ...line.split(' '));
  expect(await dryRun('JSON.MGET a1 a2 $')).toBe('OK');
  expect(await dryRun('JSON.DEBUG MEMORY b')).toMatch(/no permissions/);
  expect(await dryRun('JSON.SET a $ 1')).toMatch(/no permissions/);
  expect(await client.send('COMMAND', 'GETKEYS', ...'JSON.MSET a $ 1 b $ 2'.split(' '))).toEqual(['a', 'b']);
});

test('memory is counted, defragmented, freed lazily and evicted', async () => {
  const { client } = await start();
  const number = async (name: string) => Number(await infoField(client, name, 'everything'));
  await run(client, ...FILL);
  const before = await number('used_memory');
  await run(client, 'COPY {b}large copy');
  const usage = Number(await client.send('MEMORY', 'USAGE', 'copy'));
  expect(usage / ((await number('used_memory')) - before)).toBeCloseTo(1, 0);

  await run(client, 'CONFIG SET debug-force-defrag yes activedefrag yes');
  await expect.poll(() => number('active_defrag_hits')).toBeGreaterThan(20_000);
  expect(await read(client)).toEqual([SMALL, LARGE]);
  await run(client, 'CONFIG SET activedefrag no debug-force-defrag no', 'JSON.DEL copy');
  await expect.poll(() => number('lazyfreed_objects')).toBe(1);

  await run(client, 'CONFIG SET maxmemory 1');
  expect(await client.send('JSON.SET', 'k', '$', 1)).toMatchObject({
    message: expect.stringMatching(/^OOM/),
  });
  await run(client, 'CONFIG SET maxmemory-policy allkeys-random');
  await expect.poll(() => client.send('DBSIZE')).toBe(0);
});

test('the console lists the top level of a document', async () => {
  const { server, api } = await startHttpServer();
  const view = async (text: string, cursor = '') => {
    await server.call('JSON.SET', 'k', '$', text);
    const { rows, length, next } = await api('value', { db: 0, key: 'k', cursor });
    return { length, next, rows: rows.map(({ label, values }) => `${label.bytes}=${values[0].bytes}`) };
  };
  expect(await view('{"a\\".b":[1],"é":null}')).toEqual({
    length: 2,
    next: null,
    rows: ['a".b=[1]', '\xc3\xa9=null'],
  });
  expect(await view('"x"')).toEqual({ length: 1, next: null, rows: ['$="x"'] });
  const long = JSON.stringify(Array.from({ length: 101 }, (_, i) => -i));
  expect(await view(long)).toMatchObject({ length: 101, next: '100' });
  expect(await view(long, '100')).toMatchObject({ next: null, rows: ['100=-100'] });
});
