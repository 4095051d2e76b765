/** Starts that change which databases are whole, and growing a server or a group into a cluster. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type Member, memberOptions } from '../../support/cluster.js';
import { say } from '../../support/database-ports.js';
import { groupNodes, startGroup } from '../../support/group.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import { commandText, RespError } from '../../support/resp-client.js';
import { addressOf, startNode, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';
import { DURABLE, inDatabase, wholeOptions } from '../../support/whole-databases.js';

/** Starts servers one after the other in one directory. */
async function directory(dir = temporaryDirectory()) {
  const cluster = memberOptions(await freePort());
  const startServer = async (...options: string[]) => {
    const server = await startKvasir([...options, '--dir', dir, '--appendonly', 'yes']);
    onTestFinished(() => server.kill());
    return { server, client: await server.connect() };
  };
  return { startServer, start: (...options: string[]) => startServer(...cluster, ...options) };
}

test('a cluster node needs durable-replication for whole databases', async () => {
  const { start } = await directory();
  await expect(start('--first-whole-database', '0')).rejects.toThrow("needs 'durable-replication yes'");
  const { client } = await start(...wholeOptions());
  expect(await client.send('CONFIG', 'SET', 'durable-replication', 'no')).toMatchObject({
    message: expect.stringContaining('first-whole-database'),
  });
});

test('a node does not start if a database has changed its kind, but may add whole ones', async () => {
  const { start } = await directory();
  const run = async (options: string[], db: number) => {
    const node = await start(...options);
    await node.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16_383);
    await node.client.send('SELECT', db);
    await expect.poll(() => node.client.send('INCR', 'starts')).toBeTypeOf('number');
    const starts = await node.client.send('GET', 'starts');
    await node.server.stop();
    return starts;
  };
  await run(['--cluster-databases', '4'], 3);
  await expect(start(...wholeOptions(4))).rejects.toThrow('start it with first-whole-database -1');
  await run([...DURABLE, '--cluster-databases', '4'], 3);
  await expect(start(...wholeOptions(1))).rejects.toThrow(
    /database 1\. .*first-whole-database -1, or with 4/,
  );
  await run(wholeOptions(4), 5);
  for (const options of [wholeOptions(5), [...DURABLE, '--cluster-databases', '16']])
    await expect(start(...options)).rejects.toThrow('Start this node with first-whole-database 4.');
  expect(await run(wholeOptions(4, 100), 5)).toBe('2');
});

test('a standalone server grows into a cluster', async () => {
  const { start, startServer } = await directory();
  const alone = await startServer('--first-whole-database', '1');
  await alone.client.pipeline([
    ['SET', 'a', 0],
    ['SELECT', 7],
    ['MSET', 'a', 7, 'b', 7],
    ['FT.CREATE', 'i', 'SCHEMA', 't', 'TEXT'],
  ]);
  await alone.server.stop();
  const first = await start(...wholeOptions(), '--cluster-node-timeout', '15000');
  const added: Member[] = [await startNode(...wholeOptions()), await startNode(...wholeOptions())];
  const [seed, ...others] = [first, ...added].map(addressOf) as [string, ...string[]];
  expect(await tool(0, 'form', seed, ...others)).toContain('gets the remaining 16382 slots');
  expect(await tool(0, 'form', seed, ...others)).not.toContain('remaining');
  await tool(
    0,
    'move-database',
    seed,
    '--db',
    7,
    '--to',
    others[1]!,
    '--plan-file',
    `${temporaryDirectory()}/plan`,
  );
  expect(await first.client.send('GET', 'a')).toBe('0');
  expect(await (await inDatabase(added[1]!, 7)).pipeline([['MGET', 'a', 'b'], ['FT._LIST']])).toEqual([
    ['7', '7'],
    ['i'],
  ]);
  // A primary that has given away its last database can take one again.
  for (const to of [others[0]!, others[1]!])
    await tool(
      0,
      'move-database',
      seed,
      '--db',
      7,
      '--to',
      to,
      '--plan-file',
      `${temporaryDirectory()}/plan`,
    );
  expect(await (await inDatabase(added[1]!, 7)).send('FT._LIST')).toEqual(['i']);
  expect(first.server.log).not.toContain('Cannot send the search indexes');
  const other = await startNode(...wholeOptions(2));
  expect(await tool(1, 'add-node', addressOf(other), seed)).toContain('first-whole-database differs');
});

/** Every kind of step between databases, of which 0 and 1 are not whole. */
const STEPS_BETWEEN_DATABASES = [
  ...['MSET a 0 b 0 moved 0', 'SELECT 2', 'SET k old', 'SELECT 3', 'SET k new EX 9999', 'HSET h n 1'],
  ...['HEXPIRE h 9999 FIELDS 1 n', 'FT.CREATE i SCHEMA n NUMERIC', 'TS.CREATE t LABELS a b'],
  ...Array.from({ length: 500 }, (_, i) => `SET ${i} ${i}`),
  ...['SWAPDB 2 3', 'FLUSHDB', 'SWAPDB 0 1', 'SELECT 1', 'MOVE moved 4', 'SWAPDB 1 5', 'SWAPDB 2 2'],
  ...['SELECT 2', 'COPY h copy DB 1', 'COPY k k DB 6', 'MOVE 7 6', 'SWAPDB 4 0', 'SELECT 7', 'SET last 1'],
].map((line) => line.split(' '));

test.each(['AOF', 'journal', "group's AOF"])(
  'a new node replays SWAPDB, MOVE and COPY from a standalone %s',
  async (file) => {
    const files = file === 'journal' ? ['--save', '3600 1'] : ['--appendonly', 'yes'];
    const options = [...files, '--enable-debug-command', 'yes'];
    const [node] = file === "group's AOF" ? await startGroup(1, ...options) : await groupNodes(1);
    if (node!.process === null) await node!.start(options);
    const replies = await (await node!.connect()).pipeline(STEPS_BETWEEN_DATABASES);
    expect(replies.filter((reply) => reply instanceof RespError)).toEqual([]);
    const digest = await node!.send('DEBUG', 'DIGEST');
    expect(digest).toMatch(/^[0-9a-f]{40}$/);
    if (file === "group's AOF") await expect.poll(() => node!.send('GROUP', 'LEAVE')).toBe('OK');
    await node!.kill();

    const cluster = ['--cluster-enabled', 'yes', '--cluster-require-full-coverage', 'no'];
    await node!.start([...options, ...cluster, ...wholeOptions(2)]);
    expect(await node!.send('DEBUG', 'DIGEST')).toBe(digest);
    const client = await node!.connect();
    await expect
      .poll(() =>
        say(
          client,
          'GET moved',
          'SELECT 2',
          'GET k',
          'FT.SEARCH i * NOCONTENT',
          'TS.QUERYINDEX a=b',
          'SELECT 0',
        ),
      )
      .toEqual(['0', 'OK', 'new', [1, 'h'], ['t'], 'OK']);
    expect(await say(client, 'SWAPDB 2 3')).toEqual(['-ERR SWAPDB is not allowed in cluster mode']);
  },
);

test('a new node keeps a journal that deletes compaction rules between slots', async () => {
  const [node] = await groupNodes(1);
  const options = ['--save', '3600 1', '--enable-debug-command', 'yes'];
  await node!.start(options);
  const replies = await say(
    await node!.connect(),
    ...['a', 'b', 'c', 'd'].map((key) => `TS.CREATE ${key}`),
    ...['TS.CREATERULE a b AGGREGATION sum 10', 'TS.DELETERULE a b'],
    ...['TS.CREATERULE c d AGGREGATION sum 10', 'RENAME c e', 'TS.DELETERULE e d'],
    ...['SELECT 7', 'SET k v'],
  );
  expect(new Set(replies)).toEqual(new Set(['OK']));
  const digest = await node!.send('DEBUG', 'DIGEST');
  await node!.kill();
  await node!.start([...options, '--cluster-enabled', 'yes', ...wholeOptions()]);
  expect(await node!.send('DEBUG', 'DIGEST')).toBe(digest);
});

test.each([
  ['journal', [], []],
  ['journal, in durable mode', [], wholeOptions()],
  ['journal, which it turns off', [], ['--journal', 'no']],
  ['journal, without save points', [], ['--save', '']],
  ['AOF', ['--appendonly', 'yes'], wholeOptions()],
])('a new node keeps the samples that a rule between slots has put in its %s', async (_, given, added) => {
  const [node] = await groupNodes(1);
  const options = ['--save', '3600 1', '--enable-debug-command', 'yes', ...given];
  await node!.start(options);
  const replies = await say(
    await node!.connect(),
    ...['TS.CREATE a', 'TS.CREATE b', 'TS.CREATERULE a b AGGREGATION sum 10'],
    ...['TS.ADD a 1 2', 'TS.ADD a 2 3', 'TS.ADD a 11 4', 'TS.GET b'],
  );
  expect(replies.at(-1)).toEqual([0, '5']);
  const digest = await node!.send('DEBUG', 'DIGEST');
  for (let starts = 0; starts < 2; starts++) {
    await node!.kill();
    await node!.start([...options, '--cluster-enabled', 'yes', ...added]);
    expect(await node!.send('DEBUG', 'DIGEST')).toBe(digest);
  }
});

test("a new node replays the commands of another server's AOF that reach other slots", async () => {
  const dir = temporaryDirectory();
  const commands = ['RPUSH l 1 2', 'MSET w1 9 w2 3', 'SORT l BY w* GET w* STORE sorted', 'TS.ADD t 1 5'];
  writeFileSync(
    join(dir, 'appendonly.aof'),
    commands.map((line) => commandText(...line.split(' '))).join(''),
  );
  const { start } = await directory(dir);
  const { client } = await start(
    ...wholeOptions(),
    ...['--cluster-require-full-coverage', 'no', '--ts-compaction-policy', 'sum:1M:1d'],
  );
  await expect
    .poll(() => say(client, 'LRANGE sorted 0 -1', 'TS.GET t', 'EXISTS t_SUM_60000'))
    .toEqual([['3', '9'], [1, '5'], 1]);
});

test('a node without slots and other nodes may change its whole databases', async () => {
  const { start } = await directory();
  for (const options of [[], wholeOptions(2), DURABLE]) await (await start(...options)).server.stop();
  const node = await start(...wholeOptions(1));
  await expect.poll(() => node.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16_383)).toBe('OK');
  const client = await inDatabase(node, 1);
  await expect.poll(() => client.send('MSET', 'a', 1, 'b', 2)).toBe('OK');
  await node.server.stop();
  await expect(start(...wholeOptions(2))).rejects.toThrow('Start this node with first-whole-database 1.');
});

test('nothing is logged in a new database until the replicas have it too', async () => {
  const { start } = await directory();
  const [old, replica] = [await startNode(...wholeOptions(1, 4)), await start(...wholeOptions(1, 4))];
  await tool(0, 'create', addressOf(old), addressOf(replica), '--replicas', 1, '--yes');
  await replica.server.stop();
  const raised = await start(...wholeOptions(1, 8));
  const leads = async () => {
    await raised.client.send('CLUSTER', 'FAILOVER');
    return raised.client.send('SET', 'k', 'v');
  };
  await expect.poll(leads).toBe('OK');
  const client = await inDatabase(raised, 5);
  const writes = [
    'SET k v',
    'FLUSHDB',
    'FLUSHALL',
    'FUNCTION FLUSH',
    'CLUSTER FLUSHSLOT 1',
    'CLUSTER SETSLOT 1 STABLE',
  ];
  for (const write of writes)
    expect(await say(client, write), write).toEqual([
      expect.stringContaining('-CLUSTERDOWN Database 5 is not served'),
    ]);
  expect(await say(client, 'SCRIPT FLUSH', 'SELECT 3', 'FLUSHDB', 'WAIT 1 0')).toEqual(['OK', 'OK', 'OK', 1]);
  expect(old.server.log).not.toContain('CRITICAL');
});

test('CLUSTER RESET drops the indexes of whole databases', async () => {
  const node = await startNode(...wholeOptions());
  await node.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16_383);
  const client = await inDatabase(node, 1);
  await expect.poll(() => client.send('FT.CREATE', 'i', 'SCHEMA', 't', 'TEXT')).toBe('OK');
  expect(await node.client.send('CLUSTER', 'RESET')).toBe('OK');
  await expect.poll(() => infoField(node.client, 'search_number_of_indexes', 'search')).toBe('0');
  expect(node.server.log).not.toContain('Cannot drop');
});

test('the member of a group starts as a cluster node only after it has left', async () => {
  const [node] = await startGroup(1, '--appendonly', 'yes');
  await node!.send('SET', 'k', 'v');
  await node!.kill();
  const { start } = await directory(node!.directory);
  await expect(start(...DURABLE)).rejects.toThrow('send GROUP LEAVE to each member');
  await node!.start();
  await expect.poll(() => node!.send('GROUP', 'LEAVE')).toBe('OK');
  await node!.kill();
  expect(await (await start(...DURABLE)).client.send('DBSIZE')).toBe(1);
});
