/** Users that the nodes of a group or a durable cluster share. */
import { createHash } from 'node:crypto';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createCluster, createGroup, createServer } from '../../../src/index.js';
import {
  errorOf,
  GroupNode,
  groupNodes,
  groupOptions,
  primaryAmong,
  settled,
  startGroup,
} from '../../support/group.js';
import { temporaryDirectory } from '../../support/tool-process.js';

type Three = [GroupNode, GroupNode, GroupNode];

const BUS = ['--cluster-bus-password', 'bus'];
const SHARED = ['--shared-users', 'yes', ...BUS];
const NODE_LOGIN = ['AUTH', '@node', createHash('sha256').update('@node bus').digest('hex')];

const onAll = (nodes: readonly GroupNode[], ...args: string[]) =>
  Promise.all(nodes.map((node) => node.send(...args)));
const field = (node: GroupNode, name: string) => expect.poll(async () => (await node.info())[name]);
const controllerFile = (node: GroupNode) => join(node.directory, 'group.conf.controller');

test('a node that misses a rotation under writes returns, is promoted, and accepts only the new password', async () => {
  const nodes = (await startGroup(3, ...SHARED, '--requirepass', 'old', '--appendonly', 'yes')) as Three;
  const [primary, replica, absent] = nodes;
  const writer = await primary.connect();
  let acknowledged = 0;
  const writing = (async () => {
    while ((await writer.send('INCR', 'n').catch(() => null)) === acknowledged + 1) acknowledged++;
  })();
  await absent.kill();
  await expect.poll(() => replica.send('ACL', 'SETUSER', 'default', '>new')).toBe('OK');
  for (const node of nodes) node.password = 'new';
  expect(await replica.send('CONFIG', 'SET', 'requirepass', 'new')).toBe('OK');
  await field(primary, 'shared_users_lagging').toBe(absent.address);
  const atRotation = acknowledged;

  await absent.start();
  await settled(nodes);
  await expect.poll(() => acknowledged).toBeGreaterThan(atRotation);
  await expect.poll(() => primary.send('FAILOVER', 'TO', '127.0.0.1', absent.port)).toBe('OK');
  await primaryAmong([absent]);
  await writing;
  await settled(nodes);
  expect(Number(await absent.send('GET', 'n'))).toBeGreaterThanOrEqual(acknowledged);
  for (const reply of await onAll(nodes, 'AUTH', 'old')) expect(errorOf(reply)).toMatch(/^WRONGPASS/);
  expect(absent.log).toMatch(/override what this node was started with for user default/);
  expect(statSync(controllerFile(absent)).mode & 0o077).toBe(0);

  expect(errorOf(await primary.send('GROUP', 'LEAVE'))).toMatch(/Set primaryauth first/);

  // Alone, it starts with the users that it has saved, and cannot change them.
  await Promise.all(nodes.map((node) => node.kill()));
  await absent.start([...absent.options, '--cluster-node-timeout', '1000']);
  expect(errorOf(await absent.send('AUTH', 'old'))).toMatch(/^WRONGPASS/);
  expect(errorOf(await absent.send('ACL', 'SETUSER', 'late'))).toMatch(/no majority/);
  expect(await absent.send('ACL', 'USERS')).toEqual(['default']);

  // An empty node admits no client before it has the users.
  replica.wipe();
  await replica.start();
  expect(errorOf(await replica.send('AUTH', 'old'))).toMatch(/^WRONGPASS/);
  await primary.start();
  await settled(nodes);
});

test('an outdated default user beside requirepass stops only a node that lacks the shared users', async () => {
  const node = await GroupNode.create();
  node.config = join(temporaryDirectory(), 'kvasir.conf');
  const configure = (password: string) => {
    writeFileSync(node.config!, `requirepass ${password}\nuser default on >old ~* &* +@all\n`);
    node.password = password;
  };
  configure('old');
  await node.start(groupOptions([node], ...SHARED, '--appendonly', 'yes'));
  await field(node, 'shared_users').toBe('in-force');
  expect(await node.send('CONFIG', 'SET', 'requirepass', 'new')).toBe('OK');
  await node.kill('SIGTERM');
  configure('new');
  await node.start();
  expect(await node.send('PING')).toBe('PONG');
  expect(errorOf(await node.send('AUTH', 'old'))).toMatch(/^WRONGPASS/);

  await node.kill();
  node.wipe();
  await expect(node.start()).rejects.toThrow();
  expect(node.log).toMatch(/requirepass would have no effect.* has other passwords/);
});

test('changes on any node reach all, bad ones change nothing, and no change locks out the nodes', async () => {
  const nodes = (await startGroup(3, ...SHARED)) as Three;
  const [a, b, c] = nodes;
  expect(await b.send('ACL', 'SETROLE', 'reader', '~*', '+get')).toBe('OK');
  const setUser = (node: GroupNode) =>
    node.send('ACL', 'SETUSER', 'äpp', 'on', `>${node.port}`, 'role=reader', '(~a"b +set)');
  expect(await Promise.all(nodes.map(setUser))).toEqual(['OK', 'OK', 'OK']);
  for (const { port } of nodes)
    expect(await onAll(nodes, 'AUTH', 'äpp', `${port}`)).toEqual(['OK', 'OK', 'OK']);
  await c.send('ACL', 'SETROLE', 'reader', '-get');
  expect(await a.send('ACL', 'DRYRUN', 'äpp', 'GET', 'k')).toMatch(/no permissions/);

  const before = await a.send('ACL', 'LIST');
  for (const [error, ...command] of [
    ['Unknown command', 'ACL', 'SETUSER', 'x', 'on', '+nothing'],
    ['reserved', 'ACL', 'SETUSER', '@node', 'on'],
    ['at most 1 MiB', 'ACL', 'SETUSER', 'x', `~${'k'.repeat(2 ** 20)}`],
    ['is assigned', 'ACL', 'DELROLE', 'reader'],
    ['of its own', 'CONFIG', 'SET', 'hz', '20', 'requirepass', 'x'],
    ['without nopass', 'CONFIG', 'SET', 'cluster-bus-password', 'bus nopass'],
  ])
    expect(errorOf(await b.send(...command))).toContain(error);
  const client = await a.connect();
  const replies = await client.pipeline([
    ['MULTI'],
    ['ACL', 'SETUSER', 'x'],
    ['CONFIG', 'SET', 'requirepass', 'x'],
    ['EXEC'],
  ]);
  expect(replies[3]).toEqual(Array(2).fill({ message: expect.stringContaining('inside MULTI') }));
  expect(await onAll(nodes, 'ACL', 'LIST')).toEqual([before, before, before]);
  expect(await c.send('ACL', 'DELUSER', 'äpp', 'none', '@node')).toBe(1);
  expect(await b.send('ACL', 'DELROLE', 'reader')).toBe(1);

  expect(await b.send('ACL', 'SETUSER', 'default', 'off', '-@all')).toBe('OK');
  expect(errorOf(await a.send('PING'))).toMatch(/^NOAUTH/);
  expect(await client.send(...NODE_LOGIN)).toBe('OK');
  expect(await client.send('CONFIG', 'GET', 'cluster-bus-pass*')).toEqual([]);
  expect(await client.send('CLIENT', 'KILL', 'TYPE', 'replica')).toBe(2);
  await expect.poll(() => client.send('INFO', 'replication')).toContain('connected_slaves:2');
  expect(await client.send('ACL', 'SETUSER', 'default', 'on', '+@all')).toBe('OK');
  await settled(nodes);
});

test('sharing begins once the users are equal, and its end stores them', async () => {
  const nodes = (await groupNodes(3)) as Three;
  const [a, b, c] = nodes;
  const aclFile = join(a.directory, 'users.acl');
  writeFileSync(aclFile, '');
  for (const node of nodes) {
    node.config = join(node.directory, 'kvasir.conf');
    writeFileSync(node.config, node === a ? `aclfile ${aclFile}\n` : '');
  }
  await Promise.all(nodes.map((node) => node.start(groupOptions(nodes, ...BUS))));
  const [primary] = await settled(nodes);
  expect(readFileSync(controllerFile(a), 'utf8')).not.toMatch(/controller-2|users/i);
  await b.send('ACL', 'SETUSER', 'extra');
  await onAll([a, b], 'CONFIG', 'SET', 'shared-users', 'yes');
  await field(a, 'shared_users_reason').toBe(`${c.address} does not have shared-users on`);
  await c.send('CONFIG', 'SET', 'shared-users', 'yes');
  await field(a, 'shared_users_reason').toBe(`${b.address} differs from this node in user extra`);
  expect(await b.send('ACL', 'DELUSER', 'extra')).toBe(1);
  for (const node of nodes) await field(node, 'shared_users').toBe('in-force');
  await expect
    .poll(() => primary!.send('CLIENT', 'LIST', 'TYPE', 'replica'))
    .toMatch(/user=@node.*user=@node/s);

  const stranger = await GroupNode.create();
  await stranger.start(groupOptions(nodes, ...BUS));
  await field(stranger, 'group_reason').toContain('needs shared-users yes');
  await stranger.kill();

  // A file without a default user does not bring back the requirepass of the node that loads it.
  await b.send('CONFIG', 'SET', 'requirepass', 'secret');
  for (const node of nodes) node.password = 'secret';
  writeFileSync(aclFile, 'user loaded on >one\n');
  expect(await a.send('ACL', 'LOAD')).toBe('OK');
  expect(await c.send('AUTH', 'loaded', 'one')).toBe('OK');
  expect(errorOf(await c.send('AUTH', 'default', 'any'))).toMatch(/^WRONGPASS/);

  const users = await a.send('ACL', 'LIST');
  const leaver = primary === c ? b : c;
  const others = nodes.filter((node) => node !== leaver);
  await leaver.send('CONFIG', 'SET', 'primaryauth', 'secret');
  expect(await leaver.send('GROUP', 'LEAVE')).toBe('OK');
  await onAll(others, 'CONFIG', 'SET', 'shared-users', 'no');
  for (const node of others)
    await expect.poll(() => readFileSync(controllerFile(node), 'utf8')).toMatch(/^\w+ controller-1/);
  await Promise.all(nodes.map((node) => node.kill()));
  await Promise.all(nodes.map((node) => node.start([])));
  expect(await onAll(nodes, 'ACL', 'LIST')).toEqual([users, users, users]);
});

test('a cluster moves slots and searches after a rotation', async () => {
  const options = { 'shared-users': true, 'cluster-bus-password': 'bus', 'durable-replication': true };
  const cluster = await createCluster({ shards: 2, ...options, requirepass: 'old' });
  onTestFinished(() => cluster.close());
  const [a, b] = cluster.servers;
  expect(await b!.call('CONFIG', 'SET', 'requirepass', 'new')).toBe('OK');
  expect(await a!.call('ACL', 'LIST')).toEqual(await b!.call('ACL', 'LIST'));
  await a!.call('HSET', 'b', 'title', 'word');
  await a!.call('FT.CREATE', 'all', 'SCHEMA', 'title', 'TEXT');
  await expect.poll(() => b!.call('FT.SEARCH', 'all', 'word', 'NOCONTENT')).toEqual([1, 'b']);
  await a!.call(
    'CLUSTER',
    'MIGRATESLOTS',
    'SLOTSRANGE',
    3300,
    3300,
    'NODE',
    `${await b!.call('CLUSTER', 'MYID')}`,
  );
  await expect.poll(() => b!.call('HGET', 'b', 'title')).toBe('word');
});

test('an embedded group shares its users', async () => {
  const group = await createGroup({ 'shared-users': true, 'cluster-bus-password': 'bus' });
  onTestFinished(() => group.close());
  await group.call('ACL', 'SETUSER', 'app');
  for (const server of group.servers) expect(await server.call('ACL', 'USERS')).toEqual(['app', 'default']);
  await Promise.all(group.servers.map((server, i) => server.call('ACL', 'SETUSER', `u${i}`)));
  expect(await group.call('ACL', 'USERS')).toEqual(['app', 'default', 'u0', 'u1', 'u2']);
});

test.each([
  [{ 'cluster-bus-password': 'bus' }, 'needs failover-group'],
  [{ 'cluster-enabled': true, 'durable-replication': true }, 'need cluster-bus-password'],
])('a server with shared-users and %j does not start', async (options, error) => {
  await expect(async () => createServer({ 'shared-users': true, ...options }).listen()).rejects.toThrow(
    error,
  );
});
