/** The password of the bus, in groups and in durable clusters. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { expect, onTestFinished, test } from 'vitest';
import { parseInfo } from '../../../src/base/info-text.js';
import { keysIn } from '../../support/bus-keys.js';
import { Certificates } from '../../support/certificates.js';
import {
  GroupNode,
  groupNodes,
  groupOptions,
  NAME,
  primaryAmong,
  settled,
  startGroup,
} from '../../support/group.js';
import { KvasirProcess } from '../../support/kvasir-process.js';

test('a node without the password cannot join, and the password changes node by node', async () => {
  const nodes = await startGroup(3, '--requirepass', 'old');
  await nodes[0]!.send('SET', 'a', 1);
  const stranger = await GroupNode.create();
  const isRefused = async (...options: string[]) => {
    await stranger.start(groupOptions(nodes, ...options));
    await stranger.process!.logged(/Not in group main yet: a new group needs all its peers/);
    await stranger.kill();
    await settled(nodes);
  };
  await isRefused();
  expect(nodes[0]!.log).toMatch(/Refusing 127.0.0.1 on the bus: it has no password/);

  const steps = [
    ['ACL', 'SETUSER', 'default', '>new'],
    ['CONFIG', 'SET', 'primaryauth', 'new'],
    ['CONFIG', 'SET', 'requirepass', 'new'],
  ];
  for (const step of steps) {
    for (const node of nodes) {
      expect(await node.send(...step)).toBe('OK');
      node.password = 'new';
      const [primary] = await settled(nodes);
      await expect.poll(() => primary!.send('SENTINEL', 'FAILOVER', NAME)).toBe('OK');
      await primaryAmong(nodes.filter((one) => one !== primary));
    }
  }
  await isRefused('--requirepass', 'old');
  expect(stranger.log).toMatch(/does not accept our password/);
  stranger.password = 'new';
  await stranger.start(groupOptions(nodes, '--requirepass', 'new'));
  await settled([...nodes, stranger]);
  expect(await stranger.send('GET', 'a')).toBe('1');
});

test('a member refuses its first password if protected mode would shut out the others', async () => {
  // It counts as another host, but leads to this one.
  const nodes = await startGroup(2, '--protected-mode', 'no', '--cluster-announce-ip', '0.0.0.0');
  const node = nodes[1]!;
  const options = [...node.options, '--requirepass', 'first', '--primaryauth', 'first'];
  await node.kill('SIGTERM');
  await expect(node.start([...options, '--protected-mode', 'yes'])).rejects.toThrow();
  expect(node.log).toMatch(/Set protected-mode no until all nodes have restarted/);
  node.password = 'first';
  await node.start(options);
  await expect.poll(async () => (await node.info()).group_majority).toBe('1');
});

test('the end of a former password closes its links, but fails no write and no primary', async () => {
  const both = ['--user', 'default', 'on', '>old', '>new', '~*', '&*', '+@all'];
  const nodes = await startGroup(3, '--requirepass', 'old', ...both);
  const { group_term } = await nodes[0]!.info();
  const writer = await nodes[0]!.connect();
  for (const node of nodes) {
    expect(await node.send('CONFIG', 'SET', 'requirepass', 'new')).toBe('OK');
    node.password = 'new';
  }
  let count = 0;
  const write = async () => expect(await writer.send('INCR', 'n')).toBe(++count);
  while (nodes.some(({ directory }) => keysIn(directory, 'group.conf').length > 1)) await write();
  await settled(nodes);
  await write();
  expect(await nodes[0]!.info()).toMatchObject({ role: 'master', group_term });
});

test('a group gets its first password node by node', async () => {
  const nodes = await startGroup(3);
  const steps = { primaryuser: 'default', primaryauth: 'secret', requirepass: 'secret' };
  for (const [parameter, value] of Object.entries(steps)) {
    for (const node of nodes) {
      expect(await node.send('CONFIG', 'SET', parameter, value)).toBe('OK');
      if (parameter === 'requirepass') node.password = 'secret';
      const [primary] = await settled(nodes);
      expect(await primary!.send('SET', 'a', 1)).toBe('OK');
    }
    // The replicas log in again.
    const [primary, ...others] = await settled(nodes);
    await expect.poll(() => primary!.send('FAILOVER')).toBe('OK');
    await primaryAmong(others);
    await settled(nodes);
  }
  const [primary, ...others] = await settled(nodes);
  await primary!.kill();
  expect(await (await primaryAmong(others)).send('GET', 'a')).toBe('1');
});

test('a rotation leaves no password behind, and one that only ACL has dropped is reported', async () => {
  const [node] = (await startGroup(1, '--requirepass', 'first')) as [GroupNode];
  const client = await node.connect();
  await client.send('ACL', 'SETUSER', 'default', '>second');
  await client.send('CONFIG', 'SET', 'primaryauth', 'second');
  await client.send('CONFIG', 'SET', 'requirepass', 'second');
  await client.send('CONFIG', 'SET', 'requirepass', 'third');
  expect(await client.send('CONFIG', 'GET', 'primaryauth')).toEqual(['primaryauth', 'third']);
  expect(node.log).not.toMatch(/primaryauth is not a password/);
  await client.send('ACL', 'SETUSER', 'default', '>fourth', '<third');
  await node.process!.logged(/primaryauth is not a password of the user default/);
});

test('the hash that ACL LIST shows is not enough to join', async () => {
  const nodes = await startGroup(1, '--requirepass', 'secret');
  const stranger = await GroupNode.create();
  const hash = `#${createHash('sha256').update('secret').digest('hex')}`;
  expect(`${await nodes[0]!.send('ACL', 'LIST')}`).toContain(hash);
  await stranger.start(groupOptions(nodes, '--failover-witness', 'yes'));
  await stranger.send('ACL', 'SETUSER', 'default', '>own', hash);
  stranger.password = 'own';
  await stranger.process!.logged(/only ACL rules have the present one/);
  await stranger.kill();

  await stranger.start([...stranger.options, '--requirepass', 'own']);
  await stranger.send('ACL', 'SETUSER', 'default', hash);
  await stranger.process!.logged(/does not accept our password/);
  await settled(nodes);
  await stranger.send('CONFIG', 'SET', 'primaryauth', 'secret');
  await expect.poll(async () => (await nodes[0]!.info()).group_nodes).toBe('2');
});

test('the password of primaryuser changes by restarts', async () => {
  const nodes = await groupNodes(3);
  const user = ['--user', 'copier', 'on', '>old', '>new', '+@all', '--primaryuser', 'copier'];
  const options = (password: string) => groupOptions(nodes, ...user, '--primaryauth', password);
  await Promise.all(nodes.map((node) => node.start(options('old'))));
  await settled(nodes);
  for (const node of nodes) {
    await node.kill('SIGTERM');
    await node.start(options('new'));
    await settled(nodes);
  }
  for (const node of nodes) await node.send('ACL', 'SETUSER', 'copier', '<old');
  await settled(nodes);
});

test('a durable cluster gets a password node by node, and then refuses a node without it', async () => {
  const nodes = await groupNodes(3);
  const [first, second, stranger] = nodes as [GroupNode, GroupNode, GroupNode];
  await Promise.all(
    nodes.map((node) => node.start(['--cluster-enabled', 'yes', '--durable-replication', 'yes'])),
  );
  const known = async (node: GroupNode) =>
    parseInfo(`${await node.send('CLUSTER', 'INFO')}`).cluster_known_nodes;
  await second.send('CLUSTER', 'MEET', '127.0.0.1', first.port, first.busPort);
  await expect.poll(() => Promise.all([first, second].map(known))).toEqual(['2', '2']);
  let slot = 0;
  for (const passwords of ['one nopass', 'one', 'two one', 'two']) {
    for (const node of [first, second]) {
      expect(await node.send('CONFIG', 'SET', 'cluster-bus-password', passwords)).toBe('OK');
      for (const one of [first, second]) expect(await one.send('CLUSTER', 'ADDSLOTS', slot++)).toBe('OK');
    }
  }
  const subscriber = await second.connect();
  await subscriber.send('SUBSCRIBE', 'news');
  await first.send('PUBLISH', 'news', 'x'.repeat(200_000));
  expect(await subscriber.readReply()).toEqual(['message', 'news', 'x'.repeat(200_000)]);

  await stranger.send('CONFIG', 'SET', 'cluster-bus-password', 'one');
  await stranger.send('CLUSTER', 'MEET', '127.0.0.1', first.port, first.busPort);
  await stranger.process!.logged(/does not accept our password/);
  expect(await known(first)).toBe('2');
  await stranger.send('CONFIG', 'SET', 'cluster-bus-password', 'two');
  await stranger.send('CLUSTER', 'MEET', '127.0.0.1', first.port, first.busPort);
  await expect.poll(() => known(first)).toBe('3');
});

test('without a plain port, the bus and replication use TLS, so a node needs a certificate to join', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const nodes = await groupNodes(2);
  for (const node of nodes)
    node.process = await KvasirProcess.launch(node.directory, [
      ...groupOptions(nodes, '--cluster-port', `${node.busPort}`, '--port', '0'),
      ...certificates.serverOptions(node.port),
    ]);
  await expect.poll(() => nodes.map(({ log }) => log).join()).toMatch(/Replica \w+ is in sync/);
  const bus = connect({ host: '127.0.0.1', port: nodes[0]!.busPort, ...certificates.client() });
  onTestFinished(() => void bus.destroy());
  await once(bus, 'secureConnect');
  expect(bus.authorized).toBe(true);
});

test.each(['group', 'server'])(
  'CONFIG REWRITE in a %s does not pin the old password, and keeps a default user with rules of its own',
  async (kind) => {
    const node = await GroupNode.create();
    const file = join(node.directory, 'kvasir.conf');
    const restartWith = async (password: string) => {
      await node.kill();
      await node.start(kind === 'group' ? groupOptions([node]) : []);
      node.password = password;
      expect(await node.send('AUTH', password)).toBe('OK');
    };
    node.config = file;
    writeFileSync(file, 'requirepass old\n');
    await restartWith('old');
    expect(await node.send('CONFIG', 'REWRITE')).toBe('OK');
    writeFileSync(file, readFileSync(file, 'utf8').replace(/requirepass .*/, 'requirepass new'));
    await restartWith('new');
    expect(await node.send('AUTH', 'old')).not.toBe('OK');

    await node.send('ACL', 'SETUSER', 'default', '>second');
    await node.send('CONFIG', 'REWRITE');
    await restartWith('second');
    await node.send('CONFIG', 'SET', 'requirepass', 'third');
    await node.process!.logged(/Run CONFIG REWRITE to keep the new password/);
  },
);

test('CONFIG REWRITE keeps a new password in force against an old argument', async () => {
  const node = await GroupNode.create();
  node.config = join(node.directory, 'kvasir.conf');
  writeFileSync(node.config, '');
  await node.start(groupOptions([node], '--requirepass', 'old'));
  node.password = 'old';
  await node.send('CONFIG', 'SET', 'requirepass', 'new');
  node.password = 'new';
  expect(await node.send('CONFIG', 'REWRITE')).toBe('OK');
  await node.kill();
  await node.start();
  expect(await node.send('AUTH', 'new')).toBe('OK');
  expect(await node.send('AUTH', 'old')).not.toBe('OK');
  expect(await node.send('CONFIG', 'GET', 'primaryauth')).toEqual(['primaryauth', 'new']);
});
