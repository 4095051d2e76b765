/** Commands that change a node's place in the cluster, its ports or its nodes.conf. */
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { addReplica, crash, type Member, meet, nodesOf, startMember, up } from '../../support/cluster.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { infoField, linked } from '../../support/replication.js';

const members: Member[] = [];
afterEach(async () => {
  for (const { server } of members.splice(0)) await server.kill();
});

async function start(...options: string[]): Promise<Member> {
  members.push(await startMember(...options));
  return members.at(-1)!;
}

test.each(['REPLICATE NO ONE', 'RESET'])(
  'CLUSTER %s on a replica with a newer epoch leaves the data on its primary',
  { timeout: 120_000 },
  async (command) => {
    const options = ['--durable-replication', 'yes', '--cluster-node-timeout', '3000'];
    const [primary, replica] = [await start(...options), await start(...options)];
    await primary.client.send('CLUSTER', 'SET-CONFIG-EPOCH', 1);
    await replica.client.send('CLUSTER', 'SET-CONFIG-EPOCH', 2);
    await primary.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
    await addReplica(replica, primary);
    await linked(replica.client);
    await up(members);
    await expect.poll(() => nodesOf(primary)).toContain(`slave ${primary.id}`);
    expect(await primary.client.send('SET', 'key', 'value')).toBe('OK');
    expect(await replica.client.send('CLUSTER', ...command.split(' '))).toBe('OK');
    await expect.poll(() => nodesOf(primary)).not.toContain(`slave ${primary.id}`);
    expect(await nodesOf(primary)).toMatch(/myself,master .* 0-16383\n/);
    expect(await primary.client.send('GET', 'key')).toBe('value');
  },
);

test('a CLUSTER SAVECONFIG that fails does not stop the server', { timeout: 60_000 }, async () => {
  const { client, server } = await start();
  await client.send('CLUSTER', 'SAVECONFIG');
  const path = join(server.directory, 'nodes.conf');
  rmSync(path);
  mkdirSync(path);
  expect(JSON.stringify(await client.send('CLUSTER', 'SAVECONFIG'))).toContain(
    'error saving the cluster node config',
  );
  rmSync(path, { recursive: true });
  expect(await client.send('CLUSTER', 'SAVECONFIG')).toBe('OK');
});

test('a node with a new client port still announces its bus port', { timeout: 60_000 }, async () => {
  const bus = await freePort();
  const server = await startKvasir(['--cluster-enabled', 'yes'], { port: bus - 10_000 });
  const member = { server, client: await server.connect(), id: '', bus };
  members.push(member);
  const port = await freePort();
  expect(await member.client.send('CONFIG', 'SET', 'port', port)).toBe('OK');
  expect(await nodesOf(member)).toContain(`:${port}@${bus} `);
});

test('a client port that leaves no room for the bus port is explained', { timeout: 60_000 }, async () => {
  await expect(startKvasir(['--cluster-enabled', 'yes'], { port: 65_123 })).rejects.toThrow('55535 or less');
});

const PROTECTED_CONFIGS = ['--enable-protected-configs', 'yes'];

test('nodes.conf follows dir, and the old file loses its durability record', {
  timeout: 60_000,
}, async () => {
  const [{ client, server, id }, other] = await Promise.all([
    start(...PROTECTED_CONFIGS, '--appendonly', 'yes', '--appendfsync', 'always'),
    start(),
  ]);
  const nodesConf = (directory: string) => readFileSync(join(directory, 'nodes.conf'), 'latin1');
  const refusal = await client.send('CONFIG', 'SET', 'dir', other.server.directory);
  expect(JSON.stringify(refusal)).toContain('already used by a different Cluster node');
  await expect.poll(() => nodesConf(server.directory)).toContain('durability');

  const moved = join(server.directory, 'moved');
  mkdirSync(moved);
  expect(await client.send('CONFIG', 'SET', 'dir', moved)).toBe('OK');
  await client.send('CLUSTER', 'ADDSLOTS', 7);
  await expect.poll(() => nodesConf(moved)).toMatch(new RegExp(`^${id} .* connected 7\n`));
  expect(nodesConf(server.directory)).not.toContain('durability');

  const renamed = join(server.directory, 'renamed');
  renameSync(moved, renamed);
  expect(await client.send('CONFIG', 'SET', 'dir', renamed)).toBe('OK');
  expect(await client.send('CLUSTER', 'SAVECONFIG')).toBe('OK');
});

test('a primary that saved under another dbfilename hands over to its replica', {
  timeout: 120_000,
}, async () => {
  const options = [
    ...PROTECTED_CONFIGS,
    '--save',
    '3600 1',
    '--appendonly',
    'no',
    '--cluster-node-timeout',
    '15000',
  ];
  const [primary, replica] = await Promise.all([start(...options), start(...options)]);
  await primary.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  await addReplica(replica, primary);
  await linked(replica.client);
  await up(members);
  await expect.poll(() => nodesOf(primary)).toContain(`slave ${primary.id}`);
  await primary.client.send('SAVE');
  expect(await primary.client.send('CONFIG', 'SET', 'dbfilename', 'other.rdb')).toBe('OK');
  expect(await primary.client.send('SET', 'key', 'value')).toBe('OK');
  expect(await primary.client.send('WAIT', 1, 0)).toBe(1);
  await primary.server.restart();
  await expect.poll(() => replica.client.send('GET', 'key'), { timeout: 60_000 }).toBe('value');
});

test.each(['yes', 'no'])(
  "after a power loss, the old RDB file of a replica with appendonly %s does not replace the primary's AOF",
  { timeout: 120_000 },
  async (appendonly) => {
    const options = ['--save', '3600 1', '--cluster-node-timeout', '15000', '--appendonly'];
    const { primary, replica } = await startShard([...options, 'yes'], [...options, appendonly]);
    await primary.client.send('SET', 'old', 1);
    await primary.client.send('WAIT', 1, 0);
    await replica.client.send('SAVE');
    await primary.client.send('SET', 'new', 1);
    for (const { server } of members) process.kill(server.pid, 'SIGKILL');
    for (const { server } of members) await server.exit();
    const path = join(primary.server.directory, 'nodes.conf');
    writeFileSync(path, readFileSync(path, 'latin1').replace(/aof-written:\S+/, 'aof-written:another-boot'));
    rmSync(join(replica.server.directory, 'appendonlydir'), { recursive: true, force: true });
    for (const { server } of [replica, primary]) await server.restart({ crash: true });
    await primary.server.logged(/No replica has newer data/);
    for (const { server } of members) {
      const client = await server.connect();
      await expect.poll(() => client.send('DBSIZE')).toBe(2);
    }
  },
);

async function startShard(primaryOptions: string[], replicaOptions: string[]) {
  const [primary, replica] = await Promise.all([start(...primaryOptions), start(...replicaOptions)]);
  await primary.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  await addReplica(replica, primary);
  await linked(replica.client);
  await up(members);
  await expect.poll(() => nodesOf(primary)).toContain(`slave ${primary.id}`);
  return { primary, replica };
}

test.each(['turned off', 'lost', 'current'])(
  'a shard whose primary restarts twice keeps its newest data if the AOF was %s',
  { timeout: 120_000 },
  async (aof) => {
    const options = ['--cluster-node-timeout', '15000', '--save'];
    const { primary, replica } = await startShard(
      [...options, '', '--appendonly', 'yes'],
      [...options, '3600 1'],
    );
    await primary.client.send('SET', 'old', 1);
    await primary.client.send('WAIT', 1, 0);
    await Promise.all([primary.client.send('SAVE'), replica.client.send('SAVE')]);
    if (aof === 'turned off') await primary.client.send('CONFIG', 'SET', 'appendonly', 'no');
    await primary.client.send('SET', 'new', 1);
    await primary.client.send('WAIT', 1, 0);
    if (aof !== 'current') await replica.client.send('SAVE');
    for (const { server } of members) process.kill(server.pid, 'SIGKILL');
    for (const { server } of members) await server.exit();
    const path = join(primary.server.directory, 'nodes.conf');
    writeFileSync(path, readFileSync(path, 'latin1').replace(/aof-written:\S+/, 'aof-written:another-boot'));
    if (aof === 'lost') rmSync(join(primary.server.directory, 'appendonlydir'), { recursive: true });
    await primary.server.restart({ crash: true });
    await primary.server.logged(/Not serving until/);
    const waiting = await primary.server.connect();
    await expect.poll(() => infoField(waiting, 'aof_rewrite_in_progress')).toBe('0');
    for (const { server } of [primary, replica]) await server.restart({ crash: true });
    const clients = await Promise.all(members.map(({ server }) => server.connect()));
    await expect
      .poll(() => Promise.all(clients.map((client) => infoField(client, 'master_link_status'))), {
        timeout: 60_000,
      })
      .toContain('up');
    for (const client of clients) expect(await client.send('DBSIZE')).toBe(2);
  },
);

test('the writes that a manual failover has paused are redirected', { timeout: 120_000 }, async () => {
  const options = ['--replica-read-only', 'no'];
  let { primary, replica } = await startShard(options, options);
  let acknowledged = 0;
  for (let failovers = 0; failovers < 3; failovers++) {
    const writers = await Promise.all([1, 2, 3].map(() => primary.server.connect()));
    const refusals = writers.map(async (writer) => {
      for (; ; acknowledged++) {
        const reply = await writer.send('INCR', 'count');
        if (typeof reply !== 'number') return reply;
      }
    });
    expect(await replica.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
    for (const refusal of await Promise.all(refusals))
      expect(refusal).toMatchObject({ message: expect.stringMatching(/^MOVED /) });
    [primary, replica] = [replica, primary];
    expect(Number(await primary.client.send('GET', 'count'))).toBe(acknowledged);
    await linked(replica.client);
  }
});

test('messages for a frozen peer count as used memory, but stop no write, and arrive in order', async () => {
  const options = ['--cluster-node-timeout', '120000'];
  const [node, peer] = [await start(...options), await start(...options)];
  await node.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  await meet(peer, node);
  await up(members);
  const subscriber = await peer.server.connect();
  await subscriber.send('SUBSCRIBE', 'news');
  const memory = async (name: string) => Number(await infoField(node.client, name));
  const limit = (await memory('used_memory')) + 5_000_000;
  await node.client.send('CONFIG', 'SET', 'maxmemory', limit);
  process.kill(peer.server.pid, 'SIGSTOP');
  const messages = Array.from({ length: 2000 }, (_, i) => `${i}`.padEnd(10_000));
  for (const message of messages) await node.client.send('PUBLISH', 'news', message);
  expect(await memory('mem_cluster_links')).toBeGreaterThan(10_000_000);
  expect(await memory('used_memory')).toBeGreaterThan(limit);
  expect(await node.client.send('SET', 'key', 1)).toBe('OK');
  process.kill(peer.server.pid, 'SIGCONT');
  for (const message of messages) expect(await subscriber.readReply()).toEqual(['message', 'news', message]);
  await expect.poll(() => memory('mem_cluster_links')).toBe(0);
});

test('an AOF beats a replica that was cut off before an earlier restart, which has reset the offset', async () => {
  const options = ['--cluster-node-timeout', '120000', '--appendonly', 'yes'];
  const { primary, replica } = await startShard(options, options);
  await primary.client.send('SET', 'old', 'x'.repeat(10_000));
  await primary.client.send('WAIT', 1, 0);
  await replica.client.send('CONFIG', 'SET', 'primaryuser', 'unknown', 'primaryauth', 'wrong');
  await crash(primary);
  await expect.poll(() => primary.client.send('SET', 'new', 1)).toBe('OK');
  process.kill(primary.server.pid, 'SIGKILL');
  await primary.server.exit();
  const path = join(primary.server.directory, 'nodes.conf');
  writeFileSync(path, readFileSync(path, 'latin1').replace(/aof-written:\S+/, 'aof-written:another-boot'));
  await crash(primary);
  await primary.server.logged(/No replica has newer data/);
  expect(await primary.client.send('DBSIZE')).toBe(2);
});
