import { expect, test } from 'vitest';
import { backedUp, backupTool, TestStore, undoRestore } from '../../support/backup.js';
import type { Member } from '../../support/cluster.js';
import { run, startServer, startTool } from '../../support/moving.js';
import { addressOf, createCluster } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

/** The first shard has the key `b`, and the second `a`. The source has a newer `b`. */
async function start(...options: string[]) {
  const members = await createCluster(2, 0, '--repl-diskless-sync-delay', '0', ...options);
  const [first, second] = members as [Member, Member];
  await run(first.client, 'SET b own');
  await run(second.client, 'SET a own');
  const store = new TestStore();
  const source = await startServer('Kvasir', ...store.options);
  await run(source.client, 'SET b new');
  return { first, second, seed: addressOf(first), store, source };
}

test.each([
  ['import', '--flush'],
  ['import', '--replace'],
  ['backup restore', '--flush'],
  ['backup restore', '--replace'],
] as const)('%s %s deletes nothing if one shard takes no writes', async (command, option) => {
  const { first, second, seed, store, source } = await start();
  if (option === '--replace') await run(source.client, 'SET a new');
  if (command === 'backup restore') await backedUp(source.client);
  await run(second.client, 'CONFIG SET min-replicas-to-write 1');
  const args = command === 'import' ? [source.address, seed, '--no-follow'] : [store.path, seed];
  const { code, output } = await startTool([...command.split(' '), ...args, option]).ended;
  expect([code, output]).toEqual([1, expect.stringMatching(/NOREPLICAS.*Nothing was written/s)]);
  expect([await first.client.send('GET', 'b'), await second.client.send('GET', 'a')]).toEqual(['own', 'own']);
});

test('--replace passes a shard that takes no writes and gets no key', async () => {
  const { first, second, seed, source } = await start();
  await run(second.client, 'CONFIG SET min-replicas-to-write 1');
  const { code, output } = await startTool(['import', source.address, seed, '--no-follow', '--replace'])
    .ended;
  expect(code, output).toBe(0);
  expect(await first.client.send('GET', 'b')).toBe('new');
});

test('the undo fails until an unassigned slot no longer keeps it from creating an index', async () => {
  const { first, second, seed, store, source } = await start('--cluster-require-full-coverage', 'no');
  await run(first.client, 'FT.CREATE own SCHEMA n NUMERIC');
  for (const { client } of [first, second]) await run(client, 'CLUSTER DELSLOTS 1');
  await backedUp(source.client);
  const output = await store.restore(seed, { flush: true });

  const command = /^ {2}kvasir backup (restore .*)/m.exec(output)![1]!.split(' ');
  const failed = await backupTool(command, { TMPDIR: temporaryDirectory() });
  expect(failed).toMatchObject({ code: 1, stderr: expect.stringContaining('indexes are not all restored') });
  expect(await first.client.send('GET', 'b')).toBe('own');

  await run(first.client, 'CLUSTER ADDSLOTS 1');
  await expect.poll(() => second.client.send('CLUSTER', 'INFO')).toContain('cluster_slots_assigned:16384');
  await undoRestore(output);
  expect(await first.client.send('FT._LIST')).toEqual(['own']);
});
