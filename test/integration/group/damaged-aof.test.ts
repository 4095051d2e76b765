/** A member's AOF has checksums. A member with a damaged one keeps its files, and takes data only from a complete copy. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type GroupNode, settled, startGroup } from '../../support/group.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const SAVES = ['--save', '3600 1'];
const VALUE = 'account-1000'.padEnd(1000, '.');

const aofFile = ({ directory }: GroupNode, suffix: string) =>
  join(
    directory,
    'appendonlydir',
    readdirSync(join(directory, 'appendonlydir')).findLast((name) => name.endsWith(suffix))!,
  );

function change(node: GroupNode, from: string, to: string): void {
  const path = aofFile(node, '.incr.aof');
  const text = readFileSync(path, 'latin1');
  expect(text).toContain(from);
  writeFileSync(path, text.replace(from, to), 'latin1');
}

async function groupWithData(): Promise<[GroupNode, GroupNode, GroupNode]> {
  const nodes = (await startGroup(3, ...SAVES)) as [GroupNode, GroupNode, GroupNode];
  for (const node of nodes)
    await expect.poll(async () => (await node.info()).aof_rewrite_in_progress).toBe('0');
  await nodes[0].send('SET', 'iban', VALUE);
  await nodes[0].send('SET', 'later', 1);
  return nodes;
}

test.each([
  ['value', 'account-1000', 'account-9000'],
  ['command', '\r\nSET\r\n', '\r\nSEU\r\n'],
  ['length', '$1000\r\n', '$9000\r\n'],
])('a primary with a changed %s gets its data from a replica', async (_, from, to) => {
  const nodes = await groupWithData();
  const [damaged] = nodes;
  await damaged.kill();
  change(damaged, from, to);
  await damaged.start();
  await settled(nodes);
  expect(await damaged.send('MGET', 'iban', 'later')).toEqual([VALUE, '1']);
  expect(readdirSync(join(damaged.directory, 'unloaded'))).toHaveLength(1);
  expect(existsSync(join(damaged.directory, 'dump.rdb.damaged'))).toBe(false);
});

test('damaged members elect no empty one, also after another restart, and wait for the complete copy', async () => {
  const nodes = await groupWithData();
  const [first, second, intact] = nodes;
  await Promise.all(nodes.map((node) => node.kill()));
  for (const node of [first, second]) {
    change(node, 'account-1000', 'account-9000');
    await node.start();
    await node.kill('SIGTERM');
    await node.start();
    await node.process!.logged(/waits for a complete copy/);
  }
  await intact.start();
  expect(await (await settled(nodes))[0]!.send('GET', 'iban')).toBe(VALUE);
});

test('a group whose members are all damaged has no primary until the operator accepts the loss', async () => {
  const nodes = await groupWithData();
  await Promise.all(nodes.map((node) => node.kill()));
  for (const node of nodes) change(node, 'account-1000', 'account-9000');
  const quick = ['--cluster-node-timeout', '500'];
  await Promise.all(nodes.map((node) => node.start([...node.options, ...quick])));
  const uptimeOf = async (node: GroupNode) => Number((await node.info()).uptime_in_seconds);
  await expect.poll(() => uptimeOf(nodes[0])).toBeGreaterThan(3);
  for (const node of nodes) {
    expect((await node.info()).role).not.toBe('master');
    expect(await node.send('GROUP', 'FAILOVER', 'TAKEOVER')).toMatchObject({
      message: expect.stringContaining('AOF was damaged'),
    });
    await node.kill();
    rmSync(join(node.directory, 'dump.rdb.damaged'));
  }
  await Promise.all(nodes.map((node) => node.start()));
  expect(await (await settled(nodes))[0]!.send('DBSIZE')).toBe(0);
});

test('without a shard to copy from, damage stops the start, and check-aof cuts the file before it', async () => {
  const nodes = await groupWithData();
  const [node] = nodes;
  await node.send('SET', 'last', 'account-2000');
  await Promise.all(nodes.map((each) => each.kill()));
  change(node, 'account-2000', 'account-9000');
  const start = () => KvasirProcess.start(node.directory, ['--appendonly', 'yes']);
  await expect(start()).rejects.toThrow(/do not match their checksum/);
  const check = (...flags: string[]) =>
    new ToolProcess([...KVASIR, 'check-aof', ...flags, aofFile(node, '.manifest')]);
  expect(await check().finish()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('their checksum'),
  });
  expect((await check('--fix').finish('y\n')).code).toBe(0);
  node.process = await start();
  const client = await node.process.connect();
  expect(await client.send('MGET', 'iban', 'later', 'last')).toEqual([VALUE, '1', null]);
});

test('CLUSTER RESET ends the wait for a copy, so the node can found another cluster', async () => {
  const directory = temporaryDirectory();
  const mark = join(directory, 'dump.rdb.damaged');
  writeFileSync(mark, '');
  const options = ['--cluster-enabled', 'yes', '--durable-replication', 'yes', ...SAVES];
  const server = await KvasirProcess.start(directory, options);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  await expect.poll(() => client.send('CLUSTER', 'RESET')).toBe('OK');
  expect(existsSync(mark)).toBe(false);
  await client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  await expect.poll(() => client.send('SET', 'k', 1)).toBe('OK');
});
