import { expect, test } from 'vitest';
import { endpointOf } from '../../src/cli/access.js';
import { Deployment } from '../../src/transfer/server/deployment.js';
import { Replicas } from '../../src/transfer/server/replicas.js';
import { backedUp, TestStore, undoRestore } from '../support/backup.js';
import type { Member } from '../support/cluster.js';
import { run, startServer, startTool } from '../support/moving.js';
import { infoField } from '../support/replication.js';
import { createCluster } from '../support/tool-cluster.js';
import { temporaryDirectory } from '../support/tool-process.js';

const SLOW = { timeout: 20_000 };

test.each(['import', 'backup restore'])(
  '%s warns if a replica is promoted, and the primary has not been told',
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

test('import succeeds once the replica has the keys, also without WAIT', async () => {
  const [source, primary] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  const replica = await startServer('Kvasir', '--replicaof', '127.0.0.1', `${primary.port}`);
  await run(source.client, 'SET k new');
  await run(primary.client, 'SET k own', 'ACL SETUSER default -wait');
  await expect.poll(() => replica.client.send('GET', 'k')).toBe('own');
  const TMPDIR = temporaryDirectory();
  const args = ['import', source.address, primary.address, '--no-follow', '--flush'];
  const { code, output } = await startTool(args, { TMPDIR }).ended;
  expect([code, output]).toEqual([0, expect.stringContaining('Clients can switch')]);
  expect(await replica.client.send('GET', 'k')).toBe('new');
});

test('a replica that waits for its first snapshot does not count as having the keys', async () => {
  const primary = await startServer('Kvasir', '--repl-diskless-sync-delay', '600');
  await startServer('Kvasir', '--replicaof', '127.0.0.1', `${primary.port}`);
  await expect.poll(() => infoField(primary.client, 'connected_slaves')).toBe('1');
  const lag = await Deployment.use(endpointOf({ port: primary.port, timeout: 10_000 }), async (target) =>
    (await Replicas.of(target)).findLag(100),
  );
  expect(lag).toContain('Not every replica');
});

const findLag = (port: number, meanwhile: () => Promise<unknown>) =>
  Deployment.use(endpointOf({ port, timeout: 60_000 }), async (target) => {
    const replicas = await Replicas.of(target);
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

test("a cluster's hung replica does not count", async () => {
  const [primary, replica] = (await createCluster(1, 1)) as [Member, Member];
  const hang = () => {
    process.kill(replica.server.pid, 'SIGSTOP');
    // Without a write, the replica may have acknowledged the whole log.
    return run(primary.client, 'SET k v');
  };
  expect(await findLag(primary.server.port, hang)).toContain('Not every');
});
