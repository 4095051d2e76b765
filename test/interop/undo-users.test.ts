/** A user with few rights can run the undo, or is told beforehand why not. */
import { expect, onTestFinished, test } from 'vitest';
import { backedUp, TestStore, undoRestore } from '../support/backup.js';
import { Certificates } from '../support/certificates.js';
import type { Member } from '../support/cluster.js';
import { freePort } from '../support/kvasir.js';
import { run, startServer, startTool } from '../support/moving.js';
import { infoField } from '../support/replication.js';
import { addressOf, createCluster, tool } from '../support/tool-cluster.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

/** Overwrites a key of the target, and returns the output. */
async function restoreTo(target, ...options: string[]) {
  const store = new TestStore();
  const source = await startServer('Kvasir', ...store.options);
  await run(source.client, 'SET k new');
  await backedUp(source.client);
  const args = ['backup', 'restore', store.path, target.address, '--replace', ...options];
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

test.each([
  ['%W~*', ['--flush', '--replace']],
  ['%W~*', ['--replace', '--match', '*']],
  ['%W~k*', ['--replace']],
])('the undo works for a user who may only write (%s, %j)', async (pattern, options) => {
  const target = await startServer('Kvasir');
  await run(target.client, 'SET k own');
  const copy = /backup restore (\S+)/.exec(await restoreTo(target))![1]!;
  await run(target.client, `ACL SETUSER writer on >p +@all ${pattern}`);
  const args = ['backup', 'restore', copy, target.address, ...options, '--user', 'writer', '-a', 'p'];
  const { code, output } = await startTool(args, { TMPDIR: temporaryDirectory() }).ended;
  expect([code, output]).toEqual([0, expect.stringContaining('Not verified')]);
  expect(await target.client.send('GET', 'k')).toBe('own');
});

test('a restore does not claim to have counted what the target refuses to say', async () => {
  const target = await startServer('Kvasir');
  await run(target.client, 'SET k own', 'ACL SETUSER default -type');
  expect(await restoreTo(target)).toContain('Overwritten on the target: at least 0 keys.');
});

test.skipIf(findValkeyServer() === undefined).each(['-scan', '-dump'])(
  'a user with %s gets a snapshot where SCAN would be preferred',
  async (rule) => {
    const [source, target] = await Promise.all([
      startServer('Kvasir'),
      startServer('Valkey', '--maxmemory', '90mb', '--repl-backlog-ttl', '1'),
    ]);
    await run(source.client, 'SET k new');
    await run(target.client, 'SET k own', `ACL SETUSER default ${rule}`);
    const args = ['import', source.address, target.address, '--flush', '--no-follow'];
    const { output } = await startTool([...args, '--undo-dir', temporaryDirectory()]).ended;
    expect(await target.client.send('GET', 'k'), output).toBe('new');
    await expect.poll(() => infoField(target.client, 'repl_backlog_active'), { timeout: 20_000 }).toBe('0');
    await undoRestore(output);
    expect(await target.client.send('GET', 'k')).toBe('own');
  },
);

test('cluster import into a cache works for a source that forbids DUMP', async () => {
  const [primary] = await createCluster(1, 0, '--maxmemory', '100mb', '--maxmemory-policy', 'allkeys-lru');
  const source = await startServer('Kvasir');
  await run(source.client, 'SET k new', 'ACL SETUSER default -dump');
  await tool(0, 'import', addressOf(primary!), '--from', source.address);
  expect([await source.client.send('DBSIZE'), await primary!.client.send('GET', 'k')]).toEqual([0, 'new']);
});

test.skipIf(findValkeyServer() === undefined)(
  'cluster import skips a database that one primary refuses',
  async () => {
    const [first, second] = (await createCluster(2, 0, '--cluster-databases', '2')) as [Member, Member];
    const source = await startServer('Valkey');
    await run(source.client, 'SET {a}0 v', 'SELECT 1', 'SET a v');
    await run(second.client, 'ACL SETUSER default db=0');
    expect(await tool(1, 'import', addressOf(first), '--from', source.address)).toContain(
      'Skipping database 1',
    );
    expect([await second.client.send('KEYS', '*'), await source.client.send('GET', 'a')]).toEqual([
      ['{a}0'],
      'v',
    ]);
  },
);

test('the printed undo keeps the TLS of the target', async () => {
  const [certificates, port] = [new Certificates(), await freePort()];
  onTestFinished(() => certificates.remove());
  certificates.issue('server');
  const target = await startServer('Kvasir', ...certificates.serverOptions(port), '--tls-auth-clients', 'no');
  await run(target.client, 'SET k own');
  const output = await restoreTo({ address: `rediss://127.0.0.1:${port}` }, '--cacert', certificates.ca);
  await undoRestore(output.replace('--flush', `--cacert ${certificates.ca} --flush`));
  expect(await target.client.send('GET', 'k')).toBe('own');
});
