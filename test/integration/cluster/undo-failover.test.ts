/** The undo copy of a target that fails over, or does not serve for a while, during a run. */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import { backedUp, TestStore, undoRestore } from '../../support/backup.js';
import type { Member } from '../../support/cluster.js';
import { run, startServer, startTool } from '../../support/moving.js';
import { infoField } from '../../support/replication.js';
import { addressOf, createCluster, startNode, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const CLUSTER_BACKUP = join(packageRoot, 'test/fixtures/cluster-backup');
const OPTIONS = ['--cluster-databases', '3', '--repl-diskless-sync-delay', '0'];
const SLOW = { timeout: 20_000 };

async function addReplica(primary: Member): Promise<Member> {
  const replica = await startNode(...OPTIONS);
  await tool(0, 'add-node', addressOf(replica), addressOf(primary));
  await run(replica.client, `CLUSTER REPLICATE ${primary.id}`);
  await expect.poll(() => infoField(replica.client, 'master_link_status'), SLOW).toBe('up');
  return replica;
}

test.each(['MOVED', 'CLUSTERDOWN'])(
  'cluster import overwrites nothing if its copy fails with %s',
  async (code) => {
    const [seed, second, third] = (await createCluster(3, 0, ...OPTIONS)) as [Member, Member, Member];
    const replica = await addReplica(second);
    const source = await startServer('Kvasir');
    await run(source.client, 'SET b new');
    await run(seed.client, 'SET b own');
    await run(second.client, 'SET c own', 'CONFIG SET repl-diskless-sync-delay 600');
    const TMPDIR = temporaryDirectory();
    const args = ['cluster', 'import', addressOf(seed), '--from', source.address, '--replace'];
    const { ended } = startTool(args, { TMPDIR });
    await expect.poll(() => infoField(second.client, 'connected_slaves'), SLOW).toBe('2');
    // The seed hears of the change late.
    await run(seed.client, 'DEBUG DROP-CLUSTER-PACKET-FILTER -2');
    if (code === 'MOVED') {
      await run(replica.client, 'CLUSTER FAILOVER TAKEOVER');
      await expect.poll(() => infoField(second.client, 'role'), SLOW).toBe('slave');
    } else {
      await run(second.client, `CLUSTER FORGET ${third.id}`);
      await expect.poll(() => second.client.send('CLUSTER', 'INFO'), SLOW).toContain('cluster_state:fail');
    }
    await run(second.client, 'CLIENT KILL TYPE replica');
    const { code: exitCode, output } = await ended;
    expect([exitCode, await seed.client.send('GET', 'b')], output).toEqual([1, 'own']);
    expect(output).toMatch(new RegExp(`${code}.*Nothing was written`, 's'));
    expect([await source.client.send('GET', 'b'), readdirSync(TMPDIR)]).toEqual(['new', []]);
  },
);

test('cluster restore keeps its copy if a primary dies while it waits for the replica', async () => {
  const [primary] = (await createCluster(1, 0, ...OPTIONS)) as [Member];
  await tool(0, 'restore', addressOf(primary), CLUSTER_BACKUP);
  const key = (await primary.client.send('RANDOMKEY')) as string;
  await run(primary.client, 'FLUSHALL', ['SET', key, 'own']);
  const replica = await addReplica(primary);
  await run(primary.client, 'CONFIG SET repl-diskless-sync-delay 600');
  const { ended } = startTool(['cluster', 'restore', addressOf(primary), CLUSTER_BACKUP, '--replace']);
  await expect.poll(() => infoField(primary.client, 'connected_slaves'), SLOW).toBe('2');
  // The replica receives the writes, but acknowledges none.
  process.kill(replica.server.pid, 'SIGSTOP');
  await run(primary.client, 'CONFIG SET repl-diskless-sync-delay 0');
  await expect.poll(() => infoField(primary.client, 'blocked_clients'), SLOW).toBe('1');
  await primary.server.kill();
  process.kill(replica.server.pid, 'SIGCONT');
  await expect.poll(() => replica.client.send('DBSIZE'), SLOW).toBeGreaterThan(1);
  await run(replica.client, 'CLUSTER FAILOVER TAKEOVER');
  const { code, output } = await ended;
  expect([code, output]).toEqual([1, expect.stringMatching(/Overwritten.*kvasir backup restore/s)]);
  await expect.poll(() => replica.client.send('CLUSTER', 'INFO'), SLOW).toContain('cluster_state:ok');
  await undoRestore(output.replaceAll(addressOf(primary), addressOf(replica)));
  expect(await run(replica.client, 'DBSIZE', ['GET', key])).toEqual([1, 'own']);
});

test('backup restore does not advise --no-undo when it has lost the target during the copy', async () => {
  const store = new TestStore();
  const { client, address } = await startServer('Kvasir', ...store.options);
  await run(client, 'SET b own');
  await backedUp(client);
  await run(client, 'CONFIG SET repl-diskless-sync-delay 600');
  const { ended } = startTool(['backup', 'restore', store.path, address, '--flush']);
  await expect.poll(() => infoField(client, 'connected_slaves'), SLOW).toBe('1');
  // As a failover does.
  await run(client, 'CLIENT KILL TYPE normal', 'CLIENT KILL TYPE replica');
  const { code, output } = await ended;
  expect([code, output]).toEqual([1, expect.not.stringContaining('--no-undo')]);
  expect(output).toMatch(/Try again.*Nothing was written/s);
});
