/** Groups of real processes: formation, failover, and changes of the members. */
import { copyFileSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  errorOf,
  GroupNode,
  groupNodes,
  groupOptions,
  NAME,
  primaryAmong,
  settled,
  startGroup,
} from '../../support/group.js';
import { freePort, runKvasir, startKvasir } from '../../support/kvasir.js';
import { KvasirProcess } from '../../support/kvasir-process.js';

test('three nodes with the same line form a standalone server that survives crashes', async () => {
  const nodes = await groupNodes(3);
  const options = groupOptions(nodes, '--appendonly', 'yes');
  await nodes[0]!.start(options);
  await nodes[1]!.start(options);
  await expect
    .poll(async () => (await nodes[0]!.info()).group_reason)
    .toMatch(`waiting for ${nodes[2]!.peer}`);
  expect(errorOf(await nodes[0]!.send('SET', 'a', 1))).toMatch(/^MASTERDOWN/);
  expect(await nodes[0]!.info()).toMatchObject({ role: 'slave', group_state: 'forming' });
  await nodes[2]!.start(options);
  const [primary, ...others] = (await settled(nodes)) as [GroupNode, GroupNode, GroupNode];
  expect(await primary.info()).toMatchObject({
    cluster_enabled: '0',
    server_mode: 'standalone',
    group_failover: 'automatic',
  });

  const client = await primary.connect();
  expect(
    await client.pipeline([
      ['MSET', 'a', 1, 'b', 2],
      ['SELECT', 9],
      ['SET', 'c', 3],
    ]),
  ).toEqual(['OK', 'OK', 'OK']);
  expect(await others[0].send('MGET', 'a', 'b')).toEqual(['1', '2']);
  expect(errorOf(await others[0].send('SET', 'a', 2))).toMatch(/^READONLY/);
  for (const node of nodes)
    expect(errorOf(await node.send('REPLICAOF', 'NO', 'ONE'))).toMatch(/Use FAILOVER/);
  expect(errorOf(await primary.send('CONFIG', 'SET', 'durable-replication', 'no'))).toMatch(/always durable/);
  expect(errorOf(await primary.send('CONFIG', 'SET', 'replica-read-only', 'no'))).toMatch(
    /cannot be combined/,
  );

  await primary.kill();
  expect(await (await primaryAmong(others)).send('INCR', 'a')).toBe(2);
  await primary.start();
  await settled(nodes);
  await Promise.all(nodes.map((node) => node.kill()));
  await Promise.all(nodes.map((node) => node.start()));
  const last = await (await settled(nodes))[0]!.connect();
  expect(
    await last.pipeline([
      ['GET', 'a'],
      ['SELECT', 9],
      ['GET', 'c'],
    ]),
  ).toEqual(['2', 'OK', '3']);
});

test('a primary without persistence that restarts at once does not empty the group', async () => {
  const nodes = await startGroup();
  await nodes[0]!.send('SET', 'a', 1);
  await nodes[0]!.kill();
  await nodes[0]!.start();
  await settled(nodes);
  for (const node of nodes) expect(await node.send('GET', 'a')).toBe('1');
});

test('a witness lets two data nodes fail over, and has no data', async () => {
  const nodes = await groupNodes(3);
  const witness = nodes[2]!;
  await Promise.all(
    nodes.map((node) =>
      node.start(groupOptions(nodes, '--failover-witness', node === witness ? 'yes' : 'no')),
    ),
  );
  const [primary, replica] = (await settled(nodes)) as [GroupNode, GroupNode];
  await primary.send('SET', 'a', 1);
  expect(errorOf(await witness.send('GET', 'a'))).toMatch(/^MASTERDOWN/);
  expect(await witness.send('ROLE')).toEqual(['sentinel', [NAME]]);
  expect((await witness.info()).db0).toBeUndefined();
  await witness.kill();
  await witness.start();
  await settled(nodes);
  await primary.kill();
  await primaryAmong([replica]);
  expect(await replica.send('INCR', 'a')).toBe(2);
  await expect
    .poll(() => witness.send('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', NAME))
    .toEqual(['127.0.0.1', `${replica.port}`]);
  await witness.kill();
  await expect(witness.start(groupOptions(nodes))).rejects.toThrow(/belongs to a witness/);
});

test('two nodes say that failover is manual, and TAKEOVER does it', async () => {
  const [primary, replica] = (await startGroup(2)) as [GroupNode, GroupNode];
  expect(await primary.info()).toMatchObject({
    group_failover: 'manual',
    group_failover_reason: 'the group has fewer than three voters',
  });
  expect(errorOf(await replica.send('SENTINEL', 'CKQUORUM', NAME))).toMatch(/^NOQUORUM/);
  await primary.send('SET', 'a', 1);
  await primary.kill();
  expect(await replica.send('GROUP', 'FAILOVER', 'TAKEOVER')).toBe('OK');
  await primaryAmong([replica]);
  expect(await replica.send('INCR', 'a')).toBe(2);
  await primary.start();
  await settled([primary, replica]);
  expect(await primary.send('GET', 'a')).toBe('2');
});

test('TAKEOVER keeps the data of a node that has not synchronized since it joined', async () => {
  const [primary] = (await startGroup(1)) as [GroupNode];
  const replica = await GroupNode.create();
  await primary.send('SET', 'a', 1);
  await primary.send('SAVE');
  copyFileSync(join(primary.directory, 'dump.rdb'), join(replica.directory, 'dump.rdb'));
  await primary.send('ACL', 'SETUSER', 'default', '-psync', '-sync');
  await replica.start(groupOptions([primary]));
  await replica.process!.logged(/Joined group/);
  await primary.kill();
  expect(await replica.send('GROUP', 'FAILOVER', 'TAKEOVER')).toBe('OK');
  await primaryAmong([replica]);
  expect(await replica.send('GET', 'a')).toBe('1');
});

test.each(['yes', 'no'])(
  "the newest copy wins although its controller's file is lost, with appendonly %s",
  async (appendonly) => {
    const nodes = await groupNodes(3);
    const options = groupOptions(nodes, '--appendonly', appendonly, '--save', '3600 1');
    await Promise.all(
      nodes.map((node, i) => node.start([...options, '--failover-witness', i === 2 ? 'yes' : 'no'])),
    );
    const [primary, replica] = (await settled(nodes)) as [GroupNode, GroupNode];
    await primary.send('SET', 'a', 1);
    await replica.kill('SIGTERM');
    expect(await primary.send('SET', 'a', 2)).toBe('OK');
    await primary.kill('SIGTERM');
    rmSync(join(primary.directory, 'group.conf.controller'));
    await replica.start();
    // CONFIG REWRITE leaves such a line from a time as a replica.
    await primary.start([...options, '--replicaof', '127.0.0.1', `${replica.port}`]);
    await settled(nodes);
    for (const node of [primary, replica]) expect(await node.send('GET', 'a')).toBe('2');
  },
);

test('a group that has grown from one node warns that its list is too short', async () => {
  const [first] = (await startGroup(1)) as [GroupNode];
  expect(first.log).not.toMatch(/lists only this node/);
  const second = await GroupNode.create();
  await second.start(groupOptions([first]));
  await first.process!.logged(/failover-peers lists only this node/);
  await settled([first, second]);
  expect(second.log).not.toMatch(/lists only this node/);
});

test('nodes are added, removed and replaced', async () => {
  const nodes = await startGroup();
  const [primary, second, third] = nodes as [GroupNode, GroupNode, GroupNode];
  await primary.send('SET', 'a', 1);
  const added = await GroupNode.create();
  await added.start(groupOptions(nodes));
  await settled([...nodes, added]);

  expect(errorOf(await second.send('GROUP', 'FORGET', primary.address))).toMatch(/is the primary/);
  expect(errorOf(await second.send('GROUP', 'FORGET', 'nobody'))).toMatch(/Unknown node/);
  expect(await second.send('GROUP', 'FORGET', third.address)).toBe('OK');
  const rest = await settled([primary, second, added]);
  await expect
    .poll(async () => (await third.info()).group_reason)
    .toMatch(/was removed from the group; GROUP RESET/);
  expect((await third.info()).group_state).toBe('error');
  expect(errorOf(await third.send('GET', 'a'))).toMatch(/^MASTERDOWN/);

  await primary.kill();
  primary.wipe();
  await primary.start();
  await settled(rest);
  await second.kill();
  rmSync(join(second.directory, 'group.conf.controller'));
  await second.start();
  await settled(rest);
  expect(await third.send('GROUP', 'RESET')).toBe('OK');
  for (const node of await settled([...rest, third])) expect(await node.send('GET', 'a')).toBe('1');
});

test('the group continues when every address has changed', async () => {
  const nodes = await startGroup(3, '--appendonly', 'yes');
  await nodes[0]!.send('SET', 'a', 1);
  await Promise.all(nodes.map((node) => node.kill()));
  for (const node of nodes) [node.port, node.busPort] = [await freePort(), await freePort()];
  await Promise.all(nodes.map((node) => node.start(groupOptions(nodes, '--appendonly', 'yes'))));
  const [primary] = await settled(nodes);
  expect(await primary!.send('INCR', 'a')).toBe(2);
  expect(await nodes[1]!.send('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', NAME)).toEqual([
    '127.0.0.1',
    `${primary!.port}`,
  ]);
});

test.each([
  [['--failover-peers', 'a:1'], 'failover-peers needs failover-group'],
  [['--failover-group', 'a b'], 'a group name has'],
  [['--failover-group', 'a', '--failover-peers', 'a'], "'a' is not HOST:PORT"],
  [['--failover-group', 'a', '--failover-peers', 'a:1', 'a:1'], 'listed twice'],
  [['--failover-group', 'a', '--cluster-enabled', 'yes'], 'cannot be combined with cluster-enabled'],
  [['--failover-group', 'a', '--replica-read-only', 'no'], 'cannot be combined with replica-read-only no'],
  [['--failover-group', 'a', '--failover-tls-port', '1'], 'needs tls-port'],
])('%j is refused', async (args, error) => {
  expect(await runKvasir(args)).toMatchObject({ code: 1, stderr: expect.stringContaining(error) });
});

test('a server outside a group has neither its commands nor its section of INFO', async () => {
  const server = await startKvasir();
  const client = await server.connect();
  expect(errorOf(await client.send('SENTINEL', 'MASTERS'))).toMatch(/unknown command/);
  expect(await client.send('ACL', 'CAT', 'connection')).not.toContain('sentinel|masters');
  expect(await client.send('INFO')).not.toContain('# Group');
  await server.stop();
});

test('records CONFIG SET appendonly no before the next command', async () => {
  const [primary] = await startGroup(3, '--appendonly', 'yes', '--enable-debug-command', 'yes');
  const recorded = () => readFileSync(join(primary!.directory, 'group.conf'), 'latin1');
  await expect.poll(recorded).toContain('durability');
  const client = await primary!.connect();
  client
    .pipeline([['MULTI'], ['CONFIG', 'SET', 'appendonly', 'no'], ['DEBUG', 'SLEEP', 1000], ['EXEC']])
    .catch(() => {});
  await expect.poll(recorded).not.toContain('durability');
});

test('a node whose name leads to an address outside bind says so', async () => {
  const [node] = (await groupNodes(1)) as [GroupNode];
  const server = await KvasirProcess.launch(
    node.directory,
    [
      ...['--bind', '127.0.0.2', '--cluster-port', `${node.busPort}`],
      ...['--failover-group', 'main', '--failover-peers', `localhost:${node.port}@${node.busPort}`],
    ],
    { port: node.port },
  );
  onTestFinished(() => server.kill());
  await expect
    .poll(() => server.log)
    .toMatch(/waiting for localhost.*(127\.0\.0\.1|::1):.*check \/etc\/hosts/);
});
