/** Time series as keys: persistence, replication, clusters, rules, the label index, permissions and memory. */
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { startHttpServer } from '../../support/http.js';
import { startKvasir } from '../../support/kvasir.js';
import { addressOf, run, runImport, startTool } from '../../support/moving.js';
import { infoField, linked, same } from '../../support/replication.js';
import { type RespClient, RespError } from '../../support/resp-client.js';
import { jobReaches, startMigration } from '../../support/slot-migration.js';

const AGGREGATORS = ['avg', 'twa', 'first', 'range', 'std.s', 'count'];
const CREATE = [
  'TS.CREATE {b}raw CHUNK_SIZE 64 LABELS room a',
  ...AGGREGATORS.flatMap((name) => [
    `TS.CREATE {b}${name} ENCODING UNCOMPRESSED`,
    `TS.CREATERULE {b}raw {b}${name} AGGREGATION ${name} 70`,
  ]),
];
const add = (from: number, count = 100) =>
  `TS.MADD ${Array.from({ length: count }, (_, i) => `{b}raw ${from + i} ${((i * i) % 101) / 10}`).join(' ')}`;
const read = (client: RespClient) =>
  run(client, ...['raw', ...AGGREGATORS].map((name) => `TS.RANGE {b}${name} - + LATEST`));
const ask = (client: RespClient, line: string) => client.send(...line.split(' '));
const refusal = (pattern: RegExp) => ({ message: expect.stringMatching(pattern) });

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

test('series and their open buckets survive both forms of the AOF, an RDB file and an import', async () => {
  const [{ server, client }, other] = await Promise.all([start('--appendonly', 'yes'), start()]);
  await run(client, ...CREATE);
  await run(other.client, ...CREATE);
  for (const [i, preamble] of ['no', 'yes', 'no'].entries()) {
    await run(client, `CONFIG SET aof-use-rdb-preamble ${preamble}`, 'BGREWRITEAOF', add(100 * i));
    await run(other.client, add(100 * i));
    await expect.poll(() => infoField(client, 'aof_rewrite_in_progress', 'persistence')).toBe('0');
    await run(client, 'DEBUG LOADAOF', 'DEBUG RELOAD');
    expect(await read(client)).toEqual(await read(other.client));
  }
  await run(other.client, 'FLUSHALL');
  await runImport(0, join(server.directory, 'dump.rdb'), addressOf(other.server));
  expect(await read(other.client)).toEqual(await read(client));
});

test('a replica stays identical, despite other parameters, the clock, expiry and refused samples', async () => {
  const [{ server, client }, replica] = await Promise.all([
    start('--ts-compaction-policy', 'max:1M:1h;avg:10m:0m:3m', '--ts-duplicate-policy', 'sum'),
    start(
      '--ts-compaction-policy',
      'min:1s:1d',
      '--ts-retention-policy',
      '5',
      '--repl-diskless-load',
      'swapdb',
    ),
  ]);
  await run(client, ...CREATE, add(0), 'DEBUG SET-ACTIVE-EXPIRE 0');
  await run(replica.client, `REPLICAOF 127.0.0.1 ${server.port}`);
  await linked(replica.client);
  await run(client, add(50), 'TS.DEL {b}raw 60 80', 'TS.ADD new * 1 LABELS room a', 'TS.INCRBY hits 2');
  expect(await ask(client, 'TS.MADD new * 2 absent 1 1')).toEqual([
    expect.any(Number),
    expect.any(RespError),
  ]);
  await run(
    client,
    'PEXPIRE hits 1',
    'DEBUG SLEEP 0.01',
    'TS.CREATERULE {b}raw hits_MAX_60000 AGGREGATION sum 5',
    add(200),
  );
  await same(client, replica.client);
  expect(await ask(replica.client, 'TS.QUERYINDEX room=a')).toEqual([
    'new',
    'new_AVG_10_3',
    'new_MAX_60000',
    '{b}raw',
  ]);
  expect(await infoField(replica.client, 'unexpected_error_replies', 'stats')).toBe('0');
  expect(await infoField(client, 'sync_full', 'stats')).toBe('1');
});

test('in a cluster, rules stay in their slot and move with it, and queries by label are refused', async () => {
  const [source, target] = await startCluster(2);
  onTestFinished(() => Promise.all([source!.server.kill(), target!.server.kill()]));
  const { client } = source!;
  await run(client, ...CREATE, add(0), 'CONFIG SET ts-compaction-policy max:1s:1d');
  expect(await ask(client, 'TS.CREATERULE {b}raw c AGGREGATION sum 1')).toMatchObject(refusal(/^CROSSSLOT/));
  expect(await ask(client, 'TS.ADD b 1 1')).toMatchObject(refusal(/hash tag/));
  for (const query of ['QUERYINDEX', 'MGET FILTER', 'MRANGE - + FILTER', 'MREVRANGE - + FILTER'])
    expect(await ask(client, `TS.${query} room=a`)).toMatchObject(
      refusal(/'ts\.\w+' is not supported in cluster/),
    );
  const expected = await read(client);
  await startMigration(source!, target!);
  await jobReaches(target!, /^success/);
  expect(await read(target!.client)).toEqual(expected);
});

/** Runs the commands on the first of two nodes, and then opens the slot of {b} for a move to the second. */
async function openSlot(...commands: string[]) {
  const nodes = await startCluster(2);
  onTestFinished(() => Promise.all(nodes.map(({ server }) => server.kill())));
  const [source, target] = nodes.map(({ client }) => client) as [RespClient, RespClient];
  await run(source, ...commands);
  await run(target, `CLUSTER SETSLOT 3300 IMPORTING ${await ask(source, 'CLUSTER MYID')}`);
  await run(source, `CLUSTER SETSLOT 3300 MIGRATING ${await ask(target, 'CLUSTER MYID')}`);
  const migrate = (key: string) => `MIGRATE 127.0.0.1 ${nodes[1]!.server.port} ${key} 0 60000`;
  return { source, target, migrate, server: nodes[0]!.server };
}

test.each(['{b}raw', '{b}avg'])('MIGRATE of %s takes along and locks the keys of its rules', async (key) => {
  const { source, target, migrate, server } = await openSlot(
    ...CREATE,
    'DEL {b}twa {b}first',
    'TS.CREATE {b}first',
  );
  // The rule of a deleted destination is no obstacle, on either node.
  await run(source, 'TS.ADD {b}raw 1 5');
  const blocked = () => infoField(source, 'blocked_clients', 'clients');
  await run(target, 'CLIENT PAUSE 600000 WRITE');
  const moved = ask(await server.connect(), migrate(key));
  await expect.poll(blocked).toBe('1');
  const added = ask(await server.connect(), 'TS.ADD {b}raw 99 1');
  await expect.poll(blocked).toBe('2');
  await run(target, 'CLIENT UNPAUSE');
  expect([await moved, await added]).toMatchObject(['OK', refusal(/^ASK/)]);
  expect(await run(source, 'KEYS *', migrate('{b}count'))).toEqual([['{b}first'], 'NOKEY']);
  expect((await run(target, 'ASKING', 'TS.ADD {b}raw 99 1', 'ASKING', 'TS.GET {b}avg'))[3]).toEqual([0, '5']);
});

test('the keys of a rule all stay if MIGRATE cannot move one of them', async () => {
  const { source, target, migrate, server } = await openSlot(...CREATE);
  await run(source, 'ACL SETUSER app on nopass ~{b}avg +@all', 'AUTH app x');
  expect(await ask(source, migrate('{b}avg'))).toMatchObject(refusal(/^NOPERM/));
  await run(source, 'AUTH default x');
  await run(target, 'ASKING', 'SET {b}count taken');
  expect(await ask(source, migrate('{b}avg'))).toMatchObject(refusal(/BUSYKEY/));
  expect(await ask(source, `${migrate('{b}avg')} REPLACE`)).toMatchObject(refusal(/BUSYKEY/));
  const fix = (...options: string[]) =>
    startTool(['cluster', 'fix', addressOf(server), '--yes', '--pipeline', '1', ...options]).ended;
  expect((await fix()).output).toMatch(/different value .*: \{b\}count\./);
  expect(await ask(source, 'DBSIZE')).toBe(7);
  const { output } = await fix('--replace');
  expect([await ask(source, 'DBSIZE'), await ask(target, 'TYPE {b}count')], output).toEqual([0, 'TSDB-TYPE']);
});

test('cluster fix finishes a slot in one run if only some of a batch are on both nodes', async () => {
  const { source, target, migrate, server } = await openSlot(...CREATE, 'MSET {b}1 a {b}2 b');
  await run(source, `${migrate('{b}1')} COPY`, `${migrate('{b}avg')} COPY`);
  const { code, output } = await startTool(['cluster', 'fix', addressOf(server), '--yes']).ended;
  expect([code, await ask(source, 'DBSIZE'), await ask(target, 'DBSIZE')], output).toEqual([0, 0, 9]);
});

test('a restore keeps the rules of a series that is large for one request', async () => {
  const [{ server, client }] = await startCluster(1);
  onTestFinished(() => server.kill());
  const backup = join(server.directory, 'backup');
  await run(client, 'CONFIG SET proto-max-bulk-len 1mb repl-diskless-sync-delay 0', ...CREATE);
  await run(
    client,
    ['TS.ALTER', '{b}raw', 'LABELS', 'padding', randomBytes(450_000).toString('base64url')],
    add(0),
  );
  const expected = await read(client);
  expect(await startTool(['cluster', 'backup', addressOf(server), backup]).ended).toMatchObject({ code: 0 });
  await run(client, 'FLUSHALL');
  const { code, output } = await startTool(['cluster', 'restore', addressOf(server), backup, '--yes']).ended;
  expect([code, await read(client)], output).toEqual([0, expected]);
});

test('the label index holds a long key once, however many labels it has', async () => {
  const { client } = await start();
  const usedMemory = async () => Number(await infoField(client, 'used_memory', 'memory'));
  const keys = ['a', 'b', 'c'].map((end) => end.padStart(30_000, 'k'));
  await run(client, `TS.CREATE short LABELS ${Array.from({ length: 1000 }, (_, i) => `l${i} v`).join(' ')}`);
  const before = await usedMemory();
  await run(client, ['RESTORE', keys[1]!, 0, String(await ask(client, 'DUMP short'))]);
  await run(client, `COPY short ${keys[2]}`, `RENAME short ${keys[0]}`);
  expect((await usedMemory()) - before).toBeLessThan(10_000_000);
  expect(await ask(client, 'TS.QUERYINDEX l7=v')).toEqual(keys);
});

test('the label index follows each way in which a key appears or goes', async () => {
  const { client } = await start();
  const after = async (...commands: string[]) =>
    String((await run(client, ...commands, 'TS.QUERYINDEX l=v')).at(-1));
  expect(await after('TS.CREATE other', 'TS.CREATE a LABELS l v l v', 'COPY a b', 'RENAME a c')).toBe('b,c');
  await run(client, ['RESTORE', 'd', 0, String(await ask(client, 'DUMP b'))]);
  expect(await after('SET b text', 'MOVE c 1')).toBe('d');
  expect(await after('SWAPDB 0 1')).toBe('c');
  expect(await after('SWAPDB 0 1', 'DEBUG RELOAD', 'COPY d e', 'TS.ALTER d LABELS l w')).toBe('e');
  expect(await after('COPY d e REPLACE', 'TS.ALTER d LABELS l v')).toBe('d');
  expect(await after('COPY d f', 'PEXPIRE d 1', 'DEBUG SLEEP 0.01')).toBe('f');
  await run(client, 'EXPIRE f 9999', 'CONFIG SET maxmemory-policy volatile-random maxmemory 1');
  await expect.poll(() => after()).toBe('');
  expect(await after('CONFIG SET maxmemory 0', 'TS.ADD g 1 1 LABELS l v', 'FLUSHDB ASYNC')).toBe('');
});

test('a rule follows renames, and never writes for a copy or to a new key of the same name', async () => {
  const { server, client } = await start('--notify-keyspace-events', 'Eg');
  const subscriber = await server.connect();
  await subscriber.send('SUBSCRIBE', '__keyevent@0__:ts.add:dest');
  await run(client, 'TS.CREATE a', 'TS.CREATE b', 'TS.CREATERULE a b AGGREGATION sum 10', 'TS.ADD a 1 5');
  await run(
    client,
    'RENAME a from',
    'RENAME b to',
    'COPY from copy',
    'TS.ADD from 10 1',
    'TS.ADD copy 2 9',
    'TS.ADD copy 50 1',
  );
  expect(await ask(client, 'TS.RANGE to - +')).toEqual([[0, '5']]);
  expect(await subscriber.readReply()).toContain('to');
  await run(client, 'DEL to', 'TS.CREATE to', 'TS.ADD from 20 1');
  expect(await ask(client, 'TS.RANGE to - + LATEST')).toEqual([]);
  await run(
    client,
    'SET to text',
    'TS.ADD from 30 1',
    'COPY from to REPLACE',
    'TS.ADD to 40 1',
    'RENAME from to',
  );
});

test('rules and queries respect the permissions for keys that a request does not name', async () => {
  const { client } = await start('--ts-compaction-policy', 'max:1s:1d');
  await run(
    client,
    ...['in', 'out', 'secret1', 'secret2'].map((key) => `TS.CREATE ${key} LABELS l v key ${key}`),
    'TS.CREATERULE in secret1 AGGREGATION sum 10',
    'TS.CREATERULE secret2 out AGGREGATION sum 10',
    'ACL SETUSER app on nopass ~in ~out ~new +@timeseries (~* +ping)',
    'AUTH app x',
  );
  for (const command of [
    'ADD in 1 1',
    'INCRBY in 1',
    'DEL in - +',
    'ADD new 1 1',
    'DELETERULE in secret1',
    'GET out LATEST',
    'RANGE out - + LATEST',
    'MGET LATEST FILTER key=out',
    'MGET FILTER l=v',
    'MRANGE - + FILTER l=v',
  ])
    expect(await ask(client, `TS.${command}`), command).toMatchObject(refusal(/^NOPERM/));
  for (const command of ['INFO in', 'INFO out DEBUG', 'ADD in 1 1', 'GET out LATEST'])
    expect(inspect(await ask(client, `TS.${command}`), { depth: null }), command).not.toContain('secret');
  expect(await ask(client, 'TS.MADD in 1 1 out 1 1')).toMatchObject([refusal(/^NOPERM/), 1]);
  expect(await run(client, 'TS.QUERYINDEX l=v', 'TS.MGET FILTER key=in')).toEqual([
    ['in', 'out'],
    [['in', [], []]],
  ]);
});

test('ACL LOG has the refusals of keys that a request does not name', async () => {
  const { client } = await start();
  await run(client, ...CREATE, 'TS.CREATE secret LABELS room a', 'ACL SETUSER app on nopass ~{b}raw +@all');
  await run(client, 'AUTH app x', 'CLIENT SETNAME caller');
  await ask(client, 'TS.MGET FILTER room=a');
  expect(String(await ask(client, 'ACL LOG 1'))).toContain('context,toplevel,object,secret');
  await client.send('EVAL', "return redis.call('TS.ADD', KEYS[1], 1, 1)", 1, '{b}raw');
  expect(String(await ask(client, 'ACL LOG 1'))).toMatch(/context,(lua|script),.*name=caller/);
});

test('a query by label counts as an access, and MEMORY USAGE includes the label index', async () => {
  const { client } = await start(
    '--maxmemory-policy',
    'allkeys-lfu',
    '--lfu-log-factor',
    '0',
    '--lfu-decay-time',
    '0',
  );
  const queries = ['TS.MGET FILTER l=v', 'TS.MRANGE - + FILTER l=v'];
  const [, before] = await run(client, 'TS.CREATE a LABELS l v', 'OBJECT FREQ a');
  await run(client, ...queries, 'CLIENT NO-TOUCH ON', ...queries);
  expect(await ask(client, 'OBJECT FREQ a')).toBe(Number(before) + 2);

  const usedMemory = async () => Number(await infoField(client, 'used_memory', 'memory'));
  await run(client, `TS.ALTER a LABELS ${Array.from({ length: 200 }, (_, i) => `l${i} v`).join(' ')}`);
  const used = await usedMemory();
  await run(client, ...Array.from({ length: 500 }, (_, i) => `COPY a ${i}`));
  expect((500 * Number(await ask(client, 'MEMORY USAGE a'))) / ((await usedMemory()) - used)).toBeGreaterThan(
    0.8,
  );
});

test('a replayed TS.CREATERULE replaces a rule that Redis would have dropped', async () => {
  const { client } = await start();
  await run(client, ...CREATE.slice(0, 3), 'CONFIG SET import-mode yes', 'CLIENT IMPORT-SOURCE ON');
  await run(client, 'TS.CREATERULE {b}raw {b}avg AGGREGATION max 5');
  expect(await ask(client, 'TS.INFO {b}raw')).toContainEqual([['{b}avg', 5, 'MAX', 0]]);
});

test('a long query sees one moment while its series change', async () => {
  const { server, client } = await start('--command-slice-threshold', '1');
  const writer = await server.connect();
  await run(client, ...CREATE, add(0, 5000));
  const query = 'TS.MRANGE - + WITHLABELS FILTER room=a';
  const [expected] = await run(client, query, 'PING');
  const pending = ask(client, query);
  await expect.poll(() => ask(writer, 'CLIENT LIST'), { interval: 1 }).toContain('cmd=ts.mrange');
  await run(writer, add(5000), 'TS.DEL {b}raw 4000 4500', 'UNLINK {b}raw');
  expect(await pending).toEqual(expected);
});

test('defragmentation and memory', async () => {
  const { client } = await start();
  const number = async (name: string) => Number(await infoField(client, name, 'everything'));
  await run(client, ...CREATE, add(0, 2000));
  const expected = await read(client);
  await run(client, 'CONFIG SET debug-force-defrag yes activedefrag yes');
  await expect.poll(() => number('active_defrag_hits')).toBeGreaterThan(500);
  expect(await read(client)).toEqual(expected);
  const usage = async () => Number(await ask(client, 'MEMORY USAGE {b}raw'));
  const full = await usage();
  await run(client, 'TS.ALTER {b}raw RETENTION 10', add(2000));
  expect(await usage()).toBeLessThan(full / 5);
});

test('the console gets the properties and a bounded plot', async () => {
  const { server, api } = await startHttpServer();
  for (const command of [...CREATE, add(0, 2000)]) await server.call(...(command.split(' ') as [string]));
  const { length, rows, plot } = await api('value', { db: 0, key: '{b}raw', cursor: '' });
  expect([length, plot.bucketMs, plot.points.length, plot.points[0]]).toEqual([2000, 4, 500, [0, 0.35]]);
  expect(rows[9].values[0].bytes).toBe('room a');
});

test('the commands that rebuild a short series do not spell out its padding', async () => {
  const { client } = await start('--appendonly', 'yes', '--aof-use-rdb-preamble', 'no');
  await run(client, 'TS.ADD k 1 1', 'BGREWRITEAOF');
  await expect.poll(() => infoField(client, 'aof_rewrite_in_progress', 'persistence')).toBe('0');
  expect(Number(await infoField(client, 'aof_base_size', 'persistence'))).toBeLessThan(400);
});
