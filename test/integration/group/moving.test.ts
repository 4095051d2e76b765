/** The ways into a group and out of it. */

import { copyFileSync, existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  errorOf,
  GroupNode,
  groupNodes,
  groupOptions,
  primaryAmong,
  settled,
  startGroup,
} from '../../support/group.js';

type Three = [GroupNode, GroupNode, GroupNode];

const following = ({ port }: GroupNode) => ['--replicaof', '127.0.0.1', `${port}`];
const linked = (node: GroupNode) =>
  expect.poll(async () => (await node.info()).master_link_status).toBe('up');

/** Leaves an RDB file with this value in the node's directory. */
async function seed(node: GroupNode, value: string): Promise<void> {
  await node.start([]);
  await node.send('SET', 'a', value);
  await node.send('SAVE');
  await node.kill();
}

test('a running primary with replicas becomes a group with one switchover, and an ordinary one again', async () => {
  const nodes = (await groupNodes(3)) as Three;
  const [old, first, second] = nodes;
  await old.start(['--repl-diskless-sync-delay', '0']);
  await old.send('SET', 'a', 1);
  for (const node of [first, second]) await node.start(groupOptions(nodes, ...following(old)));
  await Promise.all([first, second].map(linked));
  expect(await first.send('GET', 'a')).toBe('1');
  expect(await old.send('FAILOVER', 'TO', '127.0.0.1', first.port)).toBe('OK');
  await primaryAmong([first]);
  const writer = await first.connect();
  expect(await writer.send('INCR', 'a')).toBe(2);
  await old.kill();
  await old.start(groupOptions(nodes));
  expect((await settled(nodes))[0]).toBe(first);
  expect(await writer.send('INCR', 'a')).toBe(3);

  // A member ignores the replicaof that is left in its configuration.
  await first.kill('SIGTERM');
  await first.start();
  const [primary, ...replicas] = (await settled(nodes)) as Three;
  const client = await primary.connect();
  expect(errorOf(await client.send('GROUP', 'LEAVE'))).toMatch(/primary leaves last/);
  for (const node of [...replicas, primary]) {
    await expect.poll(() => node.send('GROUP', 'LEAVE')).toBe('OK');
    await client.send('INCR', 'a');
    expect(existsSync(join(node.directory, 'group.conf.controller'))).toBe(false);
  }
  expect(await primary.info()).toMatchObject({ role: 'master', durable_replication: 'off' });
  expect(await primary.send('CONFIG', 'GET', 'failover-group')).toEqual(['failover-group', '']);
  for (const node of replicas) await expect.poll(() => node.send('GET', 'a')).toBe('6');
  expect(await replicas[0].send('REPLICAOF', 'NO', 'ONE')).toBe('OK');
  expect(await replicas[0].send('INCR', 'a')).toBe(7);
});

test('a replica that has left logs in to its primary after CONFIG REWRITE and a restart', async () => {
  const [primary] = (await startGroup(1, '--requirepass', 'secret')) as [GroupNode];
  const replica = await GroupNode.create();
  replica.password = 'secret';
  replica.config = join(replica.directory, 'kvasir.conf');
  writeFileSync(replica.config, '');
  await replica.start(groupOptions([primary], '--requirepass', 'secret'));
  await settled([primary, replica]);
  // A member's primary is in its files. The line would outlast them.
  expect(await replica.send('CONFIG', 'REWRITE')).toBe('OK');
  expect(readFileSync(replica.config, 'utf8')).not.toContain('replicaof');
  expect(await replica.send('GROUP', 'LEAVE')).toBe('OK');
  expect(await replica.send('CONFIG', 'REWRITE')).toBe('OK');
  await replica.kill();
  await replica.start([]);
  await linked(replica);
});

test('empty nodes wait for the one with data, and equal copies are no conflict', async () => {
  const nodes = (await groupNodes(3)) as Three;
  await seed(nodes[2], 'kept');
  copyFileSync(join(nodes[2].directory, 'dump.rdb'), join(nodes[1].directory, 'dump.rdb'));
  for (const node of nodes)
    await node.start(groupOptions(nodes, '--replica-priority', node === nodes[0] ? '1' : '100'));
  expect((await settled(nodes))[0]).not.toBe(nodes[0]);
  for (const node of nodes) expect(await node.send('GET', 'a')).toBe('kept');
});

test('two different data sets are an error that names both, until one is given up', async () => {
  const nodes = (await groupNodes(3)) as Three;
  await Promise.all([seed(nodes[0], 'one'), seed(nodes[1], 'other')]);
  await Promise.all(nodes.map((node) => node.start(groupOptions(nodes))));
  for (const node of nodes) {
    const [line] = await node.process!.logged(/# Not in group main yet: .* have different data/);
    for (const { address } of nodes.slice(0, 2)) expect(line).toContain(address);
    expect((await node.info()).group_state).toBe('error');
  }
  await nodes[0].send('REPLICAOF', '127.0.0.1', nodes[1].port);
  await settled(nodes);
  expect(await nodes[0].send('GET', 'a')).toBe('other');
});

test("a group does not overwrite a new node's data", async () => {
  const nodes = await startGroup(1);
  const other = await GroupNode.create();
  await seed(other, 'mine');
  await other.start(groupOptions([...nodes, other]));
  await other.process!.logged(new RegExp(`${other.peer} and ${nodes[0]!.peer} have different data`));
  expect((await other.info()).db0).toMatch(/^keys=1,/);
  await settled(nodes);
});

test('index definitions are data, also without keys', async () => {
  const nodes = (await groupNodes(3)) as Three;
  const [empty, ...indexed] = nodes;
  for (const [i, node] of indexed.entries()) {
    await node.start([]);
    const client = await node.connect();
    await client.send('SELECT', 3);
    await client.send('FT.CREATE', `index${i}`, 'SCHEMA', 'n', 'NUMERIC');
    await client.send('SAVE');
    await node.kill();
  }
  for (const node of nodes)
    await node.start(
      groupOptions(nodes, '--appendonly', 'yes', '--replica-priority', node === empty ? '1' : '100'),
    );
  await expect.poll(async () => (await empty.info()).group_reason).toMatch(/have different data/);
  await nodes[2].send('REPLICAOF', '127.0.0.1', nodes[1].port);
  for (const node of await settled(nodes)) {
    const client = await node.connect();
    await client.send('SELECT', 3);
    expect(await client.send('FT._LIST')).toEqual(['index0']);
  }
});

test('data that were given up win no election before the sync that replaces them', async () => {
  const [primary] = (await startGroup(1, '--cluster-node-timeout', '2000')) as [GroupNode];
  await primary.send('SET', 'a', 'kept');
  await primary.send('SAVE');
  const [other, follower] = (await groupNodes(2)) as [GroupNode, GroupNode];
  await other.start(['--repl-diskless-sync-delay', '0']);
  await follower.start(following(other));
  await linked(follower);
  await other.send('SET', 'a', 'a higher offset'.repeat(1000));
  await other.send('SAVE');
  await Promise.all([other.kill(), follower.kill()]);

  await primary.send('CONFIG', 'SET', 'repl-diskless-sync-delay', 1000);
  await other.start(groupOptions([primary], '--cluster-node-timeout', '2000'));
  await other.send('REPLICAOF', '127.0.0.1', primary.port);
  await other.process!.logged(/Following [0-9a-f]{40} in term/);
  await primary.kill();
  await primary.start();
  for (const node of await settled([primary, other])) expect(await node.send('GET', 'a')).toBe('kept');
});

test('a node with appendonly yes and only an RDB file is not empty, and its data reach the AOF', async () => {
  const nodes = (await groupNodes(2)) as [GroupNode, GroupNode];
  const [empty, owner] = nodes;
  await owner.start([]);
  await owner.send('SET', 'a', 1);
  await owner.send('SET', 'expired', 1, 'PX', 100);
  await owner.send('SAVE');
  await owner.kill();
  const options = groupOptions(nodes, '--appendonly', 'yes');
  await Promise.all([empty.start([...options, '--replica-priority', '1']), owner.start(options)]);
  expect((await settled(nodes))[0]).toBe(owner);
  expect(await owner.send('INCR', 'a')).toBe(2);
  await Promise.all(nodes.map((node) => node.kill()));
  await Promise.all(nodes.map((node) => node.start()));
  for (const node of await settled(nodes)) {
    expect(await node.send('KEYS', '*')).toEqual(['a']);
    expect(await node.send('GET', 'a')).toBe('2');
  }
});

test('a new node starts from an RDB file beside an empty AOF', async () => {
  const [node] = (await groupNodes(1)) as [GroupNode];
  await node.start(['--appendonly', 'yes']);
  await node.kill();
  await seed(node, 'backup');
  await node.start(groupOptions([node], '--appendonly', 'yes'));
  await settled([node]);
  expect(await node.send('GET', 'a')).toBe('backup');
});

test('members that all turn on appendonly at once keep their data', async () => {
  const nodes = await startGroup(2, '--save', '3600 1');
  await nodes[0]!.send('SET', 'a', 1);
  for (const node of [...nodes].reverse()) await node.kill('SIGTERM');
  await Promise.all(nodes.map((node) => node.start([...node.options, '--appendonly', 'yes'])));
  expect(await (await settled(nodes))[0]!.send('INCR', 'a')).toBe(2);
  await Promise.all(nodes.map((node) => node.kill()));
  await Promise.all(nodes.map((node) => node.start()));
  for (const node of await settled(nodes)) expect(await node.send('GET', 'a')).toBe('2');
});

test.each([
  ['equal', 'primary'],
  ['newer', 'primary'],
  ['newer', 'replica'],
])("a primary restarts beside a replica whose AOF has %s data, and the %s's are kept", async (kind, kept) => {
  const nodes = (await groupNodes(2)) as [GroupNode, GroupNode];
  const [primary, replica] = nodes;
  const asReplica = ['--appendonly', 'yes', ...following(primary)];
  await primary.start(['--repl-diskless-sync-delay', '0']);
  await replica.start(asReplica);
  await linked(replica);
  const client = await primary.connect();
  await client.send('SET', 'a', 'equal');
  await client.send('SAVE');
  await client.send('SET', 'a', kind);
  expect(await client.send('WAITAOF', 0, 1, 0)).toEqual([0, 1]);
  await Promise.all(nodes.map((node) => node.kill()));
  await Promise.all([primary.start(groupOptions(nodes)), replica.start(groupOptions(nodes, ...asReplica))]);
  const [winner, loser] = kept === 'primary' ? [primary, replica] : [replica, primary];
  if (kind === 'newer') {
    await primary.process!.logged(/# Not in group main yet: .* have different data/);
    expect(await replica.send('GET', 'a')).toBe('newer');
    await loser.send('REPLICAOF', '127.0.0.1', winner.port);
  }
  expect((await settled(nodes))[0]).toBe(winner);
  expect(await loser.send('GET', 'a')).toBe(winner === primary ? 'equal' : 'newer');
});

test("a member's directory that has served outside the group does not pass for a copy of its data", async () => {
  const nodes = await startGroup(2, '--appendonly', 'yes');
  const [primary, replica] = nodes as [GroupNode, GroupNode];
  const { options } = replica;
  await primary.send('SET', 'a', 'inside');
  const startOutside = async () => {
    await replica.kill('SIGTERM');
    await replica.start(['--appendonly', 'yes']);
    expect(await replica.send('GET', 'a')).toBe('inside');
  };

  await startOutside();
  expect(replica.log).toMatch(/rename them back/);
  await replica.kill();
  for (const name of ['group.conf', 'group.conf.controller'])
    renameSync(join(replica.directory, `${name}.left`), join(replica.directory, name));
  await replica.start(options);
  await settled(nodes);

  await startOutside();
  await replica.send('SET', 'b', 'outside');
  await replica.kill();
  await replica.start(options);
  await expect.poll(async () => (await replica.info()).group_reason).toMatch(/have different data/);
  expect((await replica.info()).db0).toMatch(/^keys=2,/);
});

test("an ordinary server leaves a running member's files alone", async () => {
  const [member] = (await startGroup(1)) as [GroupNode];
  const other = await GroupNode.create();
  await other.start(['--dir', member.directory, '--dbfilename', 'other.rdb']);
  expect(await other.send('CONFIG', 'GET', 'dir')).toEqual(await member.send('CONFIG', 'GET', 'dir'));
  expect(existsSync(join(member.directory, 'group.conf.controller'))).toBe(true);
});

test('a node that has asked to join leaves only with the knowledge of the group', async () => {
  const nodes = (await startGroup(3)) as Three;
  for (const node of nodes.slice(1)) node.signal('SIGSTOP');
  const guest = await GroupNode.create();
  await guest.start(groupOptions(nodes.slice(0, 1)));
  await expect.poll(async () => (await guest.info()).group_reason).toMatch(/waiting to be admitted/);
  expect(errorOf(await guest.send('GROUP', 'LEAVE'))).toMatch(/has asked to join/);
  for (const node of nodes.slice(1)) node.signal('SIGCONT');
  await settled([...nodes, guest]);
  await expect.poll(() => guest.send('GROUP', 'LEAVE')).toBe('OK');
  await settled(nodes);
});
