/** A user with few rights can run the undo, or is told beforehand why not. */
import { expect, test } from 'vitest';
import { backedUp, TestStore, undoRestore } from '../support/backup.js';
import type { Member } from '../support/cluster.js';
import { run, startServer, startTool } from '../support/moving.js';
import { addressOf, createCluster } from '../support/tool-cluster.js';
import { temporaryDirectory } from '../support/tool-process.js';

/** Overwrites a key of the target, and returns the output. */
async function restoreTo(target) {
  const store = new TestStore();
  const source = await startServer('Kvasir', ...store.options);
  await run(source.client, 'SET k new');
  await backedUp(source.client);
  const args = ['backup', 'restore', store.path, target.address, '--replace'];
  const { code, output } = await startTool(args, { TMPDIR: temporaryDirectory() }).ended;
  expect(code, output).toBe(0);
  return output;
}

test('the copy names a database that the user may not select', async () => {
  const target = await startServer('Kvasir');
  await run(target.client, 'SELECT 1', 'SET other v', 'SELECT 0', 'SET k own', 'ACL SETUSER default db=0');
  expect(await restoreTo(target)).toContain(
    'The undo will be refused until this is changed: The user may not select database 1',
  );
});

test.each(['-dump', '-pexpiretime', '-dump -flushall'])(
  'the undo works for a user with %s',
  async (rules) => {
    const target = await startServer('Kvasir');
    await run(
      target.client,
      'SET k own',
      ...(rules.includes('flushall') ? ['ACL SETUSER default -flushall'] : []),
    );
    const output = await restoreTo(target);
    await run(target.client, `ACL SETUSER default ${rules}`);
    await undoRestore(output);
    expect(await target.client.send('GET', 'k')).toBe('own');
  },
);

test.each(['-info', '-cluster|slots'])(
  'cluster import --replace goes on without a copy for a user with %s, unless it has --undo-dir',
  async (rule) => {
    const [primary] = (await createCluster(1, 0)) as [Member];
    const source = await startServer('Kvasir');
    await run(source.client, 'SET k new');
    await run(primary.client, 'SET k own', `ACL SETUSER default ${rule}`);
    const args = ['cluster', 'import', addressOf(primary), '--from', source.address, '--replace'];
    const refused = await startTool([...args, '--undo-dir', temporaryDirectory()]).ended;
    expect([refused.code, await primary.client.send('GET', 'k')]).toEqual([1, 'own']);
    const { code, output } = await startTool(args).ended;
    expect([code, output]).toEqual([0, expect.stringContaining('Going on without an undo copy')]);
    expect(await primary.client.send('GET', 'k')).toBe('new');
  },
);
