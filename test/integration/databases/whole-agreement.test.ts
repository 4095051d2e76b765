/** Starts that change which databases are whole, and growing a server or a group into a cluster. */
import { expect, onTestFinished, test } from 'vitest';
import { type Member, memberOptions } from '../../support/cluster.js';
import { startGroup } from '../../support/group.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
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

test('a server whose AOF has a SWAPDB starts as a node only after a rewrite', async () => {
  const { start, startServer } = await directory();
  const before = await startServer();
  await before.client.pipeline([
    ['SELECT', 1],
    ['SET', 'k', 'v'],
    ['SWAPDB', 1, 2],
  ]);
  await before.server.stop();
  await expect(start(...wholeOptions())).rejects.toThrow('let BGREWRITEAOF finish');
  const again = await startServer();
  await again.client.send('BGREWRITEAOF');
  await again.server.logged(/Background AOF rewrite finished successfully/);
  await again.server.stop();
  expect(await (await start(...wholeOptions())).client.send('INFO', 'keyspace')).toMatch(
    /^# Keyspace\r\ndb2:keys=1/,
  );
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
