/** A tool lets go of the undo copy, and of the source's keys, only when the target's replicas have what it wrote. */
import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { backedUp, TestStore, undoRestore } from '../support/backup.js';
import type { Member } from '../support/cluster.js';
import { run, startServer, startTool } from '../support/moving.js';
import { infoField } from '../support/replication.js';
import { addressOf, createCluster, tool } from '../support/tool-cluster.js';
import { temporaryDirectory } from '../support/tool-process.js';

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

test('cluster import deletes nothing from its source until the replicas have the keys', async () => {
  const [primary, replica] = (await createCluster(1, 1)) as [Member, Member];
  const source = await startServer('Kvasir');
  await run(source.client, 'MSET a 1 b 2');
  // It still answers queries, but applies no writes.
  await run(replica.client, 'CLIENT PAUSE 60000 WRITE');
  const args = ['import', addressOf(primary), '--from', source.address];
  expect(await tool(1, ...args, '--wait', 1)).toMatch(/Not every replica.*Deleted from the source: 0 keys/s);
  expect(await source.client.send('DBSIZE')).toBe(2);
  await run(replica.client, 'CLIENT UNPAUSE');
  await tool(0, ...args);
  expect([await source.client.send('DBSIZE'), await replica.client.send('DBSIZE')]).toEqual([0, 2]);
});
