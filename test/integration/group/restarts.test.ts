/** What a group's directories count for after a stop, a crash or an upgrade. */

import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findAof } from '../../../src/persistence/choice/facts.js';
import { NO_START } from '../../support/errors.js';
import {
  errorOf,
  GroupNode,
  groupNodes,
  groupOptions,
  primaryAmong,
  settled,
  startGroup,
} from '../../support/group.js';

const AOF = ['--appendonly', 'yes'];
const USUAL_NAMES = {
  dbfilename: 'dump.rdb',
  appenddirname: 'appendonlydir',
  appendfilename: 'appendonly.aof',
};
const FIXTURES = ['0.3.0', '0.4.0'].flatMap((release) => ['stopped', 'killed'].map((how) => [release, how]));
const LOSS = /No copy with all acknowledged writes/;

function copyFixture(name: string, { directory }: GroupNode) {
  cpSync(new URL(`../../fixtures/release-${name}`, import.meta.url), directory, { recursive: true });
}

async function holdsFixture(node: GroupNode) {
  await expect.poll(() => node.send('INCR', 'counter')).toBe(42);
  expect(await node.send('VSIM', 'vectors', 'VALUES', 2, 1, 0)).toEqual(['east']);
  expect(node.log).not.toMatch(LOSS);
}

test.each(FIXTURES)('a group of release %s that was %s opens whole', async (release, how) => {
  const nodes = await groupNodes(2);
  for (const [i, node] of nodes.entries()) copyFixture(`${release}/group-${how}/${i}`, node);
  await Promise.all(nodes.map((node) => node.start(groupOptions(nodes, ...AOF))));
  await holdsFixture((await settled(nodes))[0]!);
});

test.each(FIXTURES)('a durable cluster of release %s that was %s opens whole', async (release, how) => {
  const node = await GroupNode.create();
  copyFixture(`${release}/cluster-${how}`, node);
  await node.start([...AOF, '--cluster-enabled', 'yes', '--durable-replication', 'yes']);
  await holdsFixture(node);
});

test('a group of release 0.8.0 keeps its shared users', async () => {
  const node = await GroupNode.create();
  copyFixture('0.8.0/group-shared-users', node);
  await node.start(groupOptions([node], ...AOF, '--shared-users', 'yes', '--cluster-bus-password', 'bus'));
  await holdsFixture(node);
  const client = await node.connect();
  onTestFinished(() => client.close());
  expect(await client.send('AUTH', 'app', 'example')).toBe('OK');
  expect(await client.send('LPUSH', 'queue:1', 'job')).toBe(1);
  expect(errorOf(await client.send('GET', 'counter'))).toContain('NOPERM');
});

test('a directory that release 0.9.0 has marked as a copy stays apart, with its data', async () => {
  const node = await GroupNode.create();
  copyFixture('0.9.0/group-copy', node);
  await node.start(groupOptions([node], ...AOF));
  await expect
    .poll(async () => (await node.info()).durable_waiting_for)
    .toContain('this directory is a copy');
  expect((await node.info()).db0).toMatch(/^keys=2,/);
});

test('a copy names no node of the live group to clients, and takes its mark to a new dir', async () => {
  const nodes = await startGroup(3);
  const [copy, moved] = (await groupNodes(2)) as [GroupNode, GroupNode];
  cpSync(nodes[1]!.directory, copy.directory, { recursive: true });
  await copy.start(groupOptions(nodes, '--enable-protected-configs', 'yes'));
  await expect.poll(async () => (await copy.info()).group_reason).toContain('is a copy');
  expect(await copy.send('SENTINEL', 'MASTERS')).toEqual([]);
  for (const subcommand of ['MASTER', 'REPLICAS', 'SLAVES', 'SENTINELS'])
    expect(errorOf(await copy.send('SENTINEL', subcommand, 'main'))).toMatch(
      /not in the group: .* is a copy/,
    );
  expect(await copy.send('ROLE')).toEqual(['slave', '', 0, 'none', -1]);
  expect(await copy.info()).toMatchObject({ master_host: '', master_port: '0' });

  expect(await copy.send('CONFIG', 'SET', 'dir', moved.directory)).toBe('OK');
  for (const node of [copy, ...nodes]) await node.kill();
  await moved.start(groupOptions(nodes));
  await expect.poll(async () => (await moved.info()).group_reason).toContain('is a copy');
});

test('a rolling restart with an AOF needs no full sync', async () => {
  const nodes = await startGroup(3, ...AOF);
  for (const [i, node] of nodes.entries()) {
    expect(await (await settled(nodes))[0]!.send('INCR', 'a')).toBe(i + 1);
    await node.kill('SIGTERM');
    await node.start();
  }
  for (const node of await settled(nodes)) {
    expect(await node.send('GET', 'a')).toBe('3');
    expect(node.process!.log).toMatch(/Successful partial resynchronization/);
    expect(node.process!.log).not.toMatch(/Full resync/);
  }
});

test('a directory does not start under the name of another group', async () => {
  const [node] = (await startGroup(1)) as [GroupNode];
  await node.kill('SIGTERM');
  await expect(node.start([...node.options, '--failover-group', 'staging'])).rejects.toThrow(NO_START);
  expect(node.log).toMatch(/belongs to the group main, not staging/);
});

test('a directory without a name, as from release 0.3, does not join its group under another one', async () => {
  const [primary, copy] = (await startGroup(3, ...AOF)) as [GroupNode, GroupNode];
  await copy.kill();
  const path = join(copy.directory, 'group.conf');
  writeFileSync(path, `${readFileSync(path, 'utf8').split('\n')[0]}\n`);
  await copy.start(groupOptions([copy], ...AOF, '--failover-group', 'staging'));
  await expect.poll(() => copy.log).toMatch(/has the files of a member, but calls the group "main"/);
  expect((await copy.info()).group_state).not.toBe('ok');
  await expect.poll(async () => (await primary.info()).durable_in_sync_replicas).toBe('1');
});

test.each([
  ['an AOF', AOF],
  ['RDB files', ['--save', '3600 1', '--appendonly', 'no']],
])('nodes with %s that stop at different offsets and terms need no full sync', async (_, options) => {
  const nodes = await startGroup(3, ...options);
  const [first, ...others] = nodes as [GroupNode, GroupNode, GroupNode];
  expect(await first.send('INCR', 'a')).toBe(1);
  await first.kill('SIGTERM');
  expect(await (await primaryAmong(others)).send('INCR', 'a')).toBe(2);
  await Promise.all(others.map((node) => node.kill('SIGTERM')));
  await Promise.all(nodes.map((node) => node.start()));
  for (const node of await settled(nodes)) {
    expect(await node.send('GET', 'a')).toBe('2');
    expect(node.process!.log).not.toMatch(/Full resync/);
  }
});

test('a stop seals the AOF although keys expire during the final save', async () => {
  const [node] = (await startGroup(1, ...AOF, '--save', '3600 1', '--hz', '500')) as [GroupNode];
  await node.send('EVAL', "for i = 1, 20000 do server.call('SET', i, 1, 'PX', 1 + i % 5000) end", 0);
  await node.send('CONFIG', 'SET', 'rdb-key-save-delay', -100);
  await node.kill('SIGTERM');
  const aof = findAof({ dir: node.directory, ...USUAL_NAMES })!;
  expect(readFileSync(join(node.directory, 'group.conf.controller'), 'latin1')).toContain(aof.fingerprint);
});

test.each([
  ['yes', 'no', '3600 1'],
  ['no', 'yes', ''],
])(
  'appendonly %s does not pass over the file of a stop with appendonly %s',
  async (atStart, atStop, save) => {
    const [node] = (await startGroup(1, '--appendonly', atStart, '--save', save)) as [GroupNode];
    await node.send('CONFIG', 'SET', 'appendonly', atStop);
    await expect
      .poll(() => node.info())
      .toMatchObject({ aof_rewrite_in_progress: '0', aof_rewrite_scheduled: '0' });
    await node.send('SET', 'a', 1);
    await node.kill('SIGTERM');
    // The second start follows a stop that has written nothing.
    for (let i = 0; i < 2; i++) {
      await node.start();
      await expect.poll(() => node.send('GET', 'a')).toBe('1');
      expect(node.process!.log).not.toMatch(LOSS);
      await node.kill('SIGTERM');
    }
  },
);
