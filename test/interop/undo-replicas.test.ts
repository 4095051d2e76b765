/** A tool lets go of the undo copy, and of its copy of the source, only when the target's replicas have what it wrote. */
import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { endpointOf } from '../../src/cli/access.js';
import { Deployment } from '../../src/cli/import/deployment.js';
import { Replicas } from '../../src/cli/undo/replicas.js';
import { backedUp, TestStore, undoRestore } from '../support/backup.js';
import type { Member } from '../support/cluster.js';
import { freePort } from '../support/kvasir.js';
import { run, startServer, startTool } from '../support/moving.js';
import { infoField } from '../support/replication.js';
import { addressOf, createCluster } from '../support/tool-cluster.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const SLOW = { timeout: 20_000 };

test.each(['import', 'backup restore'])(
  '%s keeps its copy if a replica is promoted, and the primary has not been told',
  async (command) => {
    const store = new TestStore();
    const source = await startServer('Kvasir', ...store.options);
    const primary = await startServer('Kvasir');
    const replica = await startServer('Kvasir', '--replicaof', '127.0.0.1', `${primary.port}`);
    await run(source.client, 'SET k new');
    await run(primary.client, 'SET k own');
    await expect.poll(() => replica.client.send('GET', 'k')).toBe('own');
    await backedUp(source.client);
    await run(primary.client, 'CONFIG SET repl-diskless-sync-delay 600');
    const args = command === 'import' ? [source.address, '--no-follow'] : [store.path];
    const TMPDIR = temporaryDirectory();
    const { ended } = startTool([...command.split(' '), ...args, primary.address, '--flush'], { TMPDIR });
    await expect.poll(() => infoField(primary.client, 'connected_slaves'), SLOW).toBe('2');
    await run(replica.client, 'REPLICAOF NO ONE');
    await run(primary.client, 'CONFIG SET repl-diskless-sync-delay 0');
    const { code, output } = await ended;
    expect([code, output]).toEqual([0, expect.stringContaining(`Not every replica of ${primary.address}`)]);
    expect(output).not.toMatch(/Clients can switch|and verified/);
    await undoRestore(output);
    expect(await primary.client.send('GET', 'k')).toBe('own');
  },
);

test('import removes its copy once the replica has the keys, also without WAIT', async () => {
  const [source, primary] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  const replica = await startServer('Kvasir', '--replicaof', '127.0.0.1', `${primary.port}`);
  await run(source.client, 'SET k new');
  await run(primary.client, 'SET k own', 'ACL SETUSER default -wait');
  await expect.poll(() => replica.client.send('GET', 'k')).toBe('own');
  const TMPDIR = temporaryDirectory();
  const args = ['import', source.address, primary.address, '--no-follow', '--flush'];
  const { code, output } = await startTool(args, { TMPDIR }).ended;
  expect([code, output]).toEqual([0, expect.stringContaining('Clients can switch')]);
  expect([await replica.client.send('GET', 'k'), readdirSync(TMPDIR)]).toEqual(['new', []]);
});

test.each([
  ['lags', []],
  ['lags', ['--replace']],
  ['is down', []],
  ['cannot be asked', []],
])('cluster import keeps a copy of its source if a replica %s %j', async (state, options) => {
  const [primary, replica] = (await createCluster(1, 1, '--repl-diskless-sync-delay', '0')) as [
    Member,
    Member,
  ];
  const source = await startServer('Kvasir');
  await run(source.client, 'MSET a 1 b 2');
  await run(primary.client, 'SET own 0');
  // It still answers queries, but applies no writes.
  if (state === 'lags') await run(replica.client, 'CLIENT PAUSE 60000 WRITE');
  else if (state === 'is down') await replica.server.kill();
  else await run(primary.client, 'ACL SETUSER default -info');
  const args = ['cluster', 'import', addressOf(primary), '--from', source.address, '--wait', '1', ...options];
  const { code, output } = await startTool(args).ended;
  expect([code, await source.client.send('DBSIZE')], output).toEqual([0, 0]);
  await undoRestore(output.slice(output.indexOf('The copy of the source is kept')));
  expect(await run(source.client, 'GET a', 'GET b')).toEqual(['1', '2']);
});

test('cluster import removes the copy of its source once the replica has the keys', async () => {
  const [primary, replica] = (await createCluster(1, 1)) as [Member, Member];
  const source = await startServer('Kvasir');
  await run(source.client, 'MSET a 1 b 2');
  const TMPDIR = temporaryDirectory();
  const args = ['cluster', 'import', addressOf(primary), '--from', source.address];
  const { code, output } = await startTool(args, { TMPDIR }).ended;
  expect([code, output]).toEqual([0, expect.stringMatching(/kvasir-source-.*Moving 2 keys/s)]);
  expect([await replica.client.send('DBSIZE'), readdirSync(TMPDIR)]).toEqual([2, []]);
});

test('a replica that waits for its first snapshot does not count as having the keys', async () => {
  const primary = await startServer('Kvasir', '--repl-diskless-sync-delay', '600');
  await startServer('Kvasir', '--replicaof', '127.0.0.1', `${primary.port}`);
  await expect.poll(() => infoField(primary.client, 'connected_slaves')).toBe('1');
  const lag = await Deployment.use(endpointOf({ port: primary.port, timeout: 10_000 }), async (target) =>
    (await Replicas.ofTarget(target)).findLag(100),
  );
  expect(lag).toContain('Not every replica');
});

const findLag = (port: number, meanwhile: () => Promise<unknown>) =>
  Deployment.use(endpointOf({ port, timeout: 60_000 }), async (target) => {
    const replicas = await Replicas.ofTarget(target);
    await meanwhile();
    return replicas.findLag(1000);
  });

async function addReplica(primary: { port: number }, ...options: string[]) {
  const replica = await startServer('Kvasir', '--replicaof', '127.0.0.1', `${primary.port}`, ...options);
  await expect.poll(() => infoField(replica.client, 'master_link_status'), SLOW).toBe('up');
  return replica;
}

test('replicas that have followed their primary into another history do not count', async () => {
  const primary = await startServer('Kvasir');
  await addReplica(primary);
  expect(await findLag(primary.port, () => run(primary.client, 'SET k v'))).toBeNull();
  expect(await findLag(primary.port, () => run(primary.client, 'DEBUG CHANGE-REPL-ID'))).toContain(
    'Not every',
  );
});

test('two replicas at one listed address both count', async () => {
  const primary = await startServer('Kvasir');
  await addReplica(primary, '--replica-announce-port', '1');
  const second = await addReplica(primary, '--replica-announce-port', '1');
  process.kill(second.server.pid, 'SIGSTOP');
  expect(await findLag(primary.port, () => run(primary.client, 'SET k v'))).toContain('Not every');
});

test("a cluster's hung replica holds up the wait for less than the timeout of a request", async () => {
  const [primary, replica] = (await createCluster(1, 1)) as [Member, Member];
  const hang = async () => process.kill(replica.server.pid, 'SIGSTOP');
  expect(await findLag(primary.server.port, hang)).toContain('Not every');
});

test('cluster import keeps the copy of its source in --undo-dir if a replica is marked as failed', async () => {
  const [primary, replica] = (await createCluster(1, 1)) as [Member, Member];
  const source = await startServer('Kvasir');
  await run(source.client, 'SET a 1');
  await run(primary.client, 'CONFIG SET cluster-node-timeout 500');
  // It still answers clients.
  await run(replica.client, 'DEBUG DROP-CLUSTER-PACKET-FILTER -2');
  await expect.poll(() => primary.client.send('CLUSTER', 'NODES'), SLOW).toContain('slave,fail');
  const undoDir = temporaryDirectory();
  const args = ['cluster', 'import', addressOf(primary), '--from', source.address, '--undo-dir', undoDir];
  const { code, output } = await startTool(args).ended;
  expect([code, output]).toEqual([0, expect.stringContaining('may yet be promoted')]);
  expect(readdirSync(undoDir)).toHaveLength(1);
});

test
  .skipIf(findValkeyServer() === undefined)
  .each(['a full cache', 'a cache without room for a backlog', 'a replica', 'one that limits replies'])(
  'cluster import saves no copy of %s, and says so',
  async (kind) => {
    const [primary] = (await createCluster(1, 1)) as [Member];
    const source = await startServer('Valkey');
    // A large request would leave a buffer that counts as used for a while.
    for (let i = 0; i < 128; i++) await run(source.client, ['APPEND', 'a', randomBytes(64 << 10)]);
    const used = Number(await infoField(source.client, 'used_memory', 'memory'));
    const free = kind === 'a full cache' ? 1_000_000 : 6_000_000;
    if (kind.includes('cache'))
      await run(source.client, `CONFIG SET maxmemory ${used + free} maxmemory-policy allkeys-lru`);
    else if (kind === 'a replica')
      await run(source.client, 'CONFIG SET replica-read-only no', `REPLICAOF 127.0.0.1 ${await freePort()}`);
    else
      await run(source.client, 'ACL SETUSER default -sync', [
        'CONFIG',
        'SET',
        'client-output-buffer-limit',
        'normal 1mb 0 0',
      ]);
    await run(primary.client, 'SET own v');
    const args = ['cluster', 'import', addressOf(primary), '--from', source.address];
    const undoDir = temporaryDirectory();
    const refused = await startTool([...args, '--replace', '--undo-dir', undoDir]).ended;
    expect([refused.code, readdirSync(undoDir), await source.client.send('DBSIZE')]).toEqual([1, [], 1]);
    const { code, output } = await startTool(args).ended;
    expect([code, output]).toEqual([
      0,
      expect.stringMatching(/Cannot save the source's data.*Going on without/s),
    ]);
    expect(await primary.client.send('STRLEN', 'a')).toBe(8 << 20);
  },
);

test('cluster import saves its source again if a connection is lost there', async () => {
  const [primary] = (await createCluster(1, 0)) as [Member];
  const source = await startServer(
    'Kvasir',
    '--maxmemory-clients',
    '1gb',
    '--repl-diskless-sync-delay',
    '600',
  );
  await run(source.client, 'SET a 1');
  const args = ['cluster', 'import', addressOf(primary), '--from', source.address];
  const { ended } = startTool([...args, '--undo-dir', temporaryDirectory()]);
  await expect.poll(() => infoField(source.client, 'connected_slaves'), SLOW).toBe('1');
  await run(source.client, 'CLIENT KILL TYPE normal', 'CONFIG SET repl-diskless-sync-delay 0');
  const { code, output } = await ended;
  expect([code, output]).toEqual([0, expect.stringContaining('Removing the copy of the source')]);
});

test('cluster import reads no value from a cache that has no room for the reply', async () => {
  const [primary] = (await createCluster(
    1,
    0,
    '--maxmemory',
    '200mb',
    '--maxmemory-policy',
    'allkeys-lru',
  )) as [Member];
  const source = await startServer('Kvasir');
  await run(source.client, `SETRANGE a ${8 << 20} x`);
  const used = Number(await infoField(source.client, 'used_memory', 'memory'));
  await run(source.client, `CONFIG SET maxmemory ${used + 2_000_000} maxmemory-policy allkeys-lru`);
  const { code, output } = await startTool([
    'cluster',
    'import',
    addressOf(primary),
    '--from',
    source.address,
  ]).ended;
  expect([code, await primary.client.send('DBSIZE')], output).toEqual([0, 1]);
  expect(await source.client.send('INFO', 'commandstats')).not.toContain('cmdstat_dump');
});
