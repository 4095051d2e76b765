/** Something else happens in the middle of a backup, a restore or a check. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import { backUpNow } from '../../../src/cli/backup/now.js';
import { verify } from '../../../src/cli/backup/verify.js';
import { backedUp, backupInfo, outputOf, startServer, TestStore } from '../../support/backup.js';
import { type Member, meet, startCluster, startMember } from '../../support/cluster.js';
import { infoField } from '../../support/replication.js';
import { temporaryDirectory } from '../../support/tool-process.js';

/** Returns the options that continue the deployment. */
async function writeTwoChains(store: TestStore): Promise<string[]> {
  const options = [...store.options, '--dir', temporaryDirectory()];
  for (let i = 0; i < 2; i++) {
    const { client, server } = await startServer(options);
    await backedUp(client);
    await server.stop();
  }
  return options;
}

test('a server that starts with its clock far ahead deletes no chain', async () => {
  const store = new TestStore();
  const options = await writeTwoChains(store);
  const { chains } = store;
  // Retention reports this one when it has finished.
  const unreadable = join(store.path, '20200101T000000Z-000000000000');
  mkdirSync(unreadable);
  writeFileSync(join(unreadable, 'manifest.json'), '');
  const library = join(temporaryDirectory(), 'clock-step.so');
  execFileSync('cc', ['-shared', '-fPIC', join(packageRoot, 'test/support/clock-step.c'), '-o', library]);
  const env = { LD_PRELOAD: library, CLOCK_STEP_FILE: library, CLOCK_STEP_SECONDS: `${30 * 86_400}` };
  const { server } = await startServer(options, { env });
  await server.logged(/Unreadable chains: 1/);
  expect(store.chains).toEqual(expect.arrayContaining(chains));
});

test('a shard whose primary is replaced twice in an outage stays one deployment', async () => {
  const store = new TestStore();
  let [primary] = (await startCluster(1, 0, store.options)) as [Member];
  const members = [primary];
  onTestFinished(async () => void (await Promise.all(members.map(({ server }) => server.kill()))));
  await backedUp(primary.client);
  store.setReachable(false);
  for (let i = 0; i < 2; i++) {
    const next = await startMember(...store.options);
    members.push(next);
    await meet(primary, next);
    await expect.poll(() => next.client.send('CLUSTER', 'REPLICATE', primary.id)).toBe('OK');
    await expect.poll(() => infoField(next.client, 'master_link_status')).toBe('up');
    await primary.server.kill();
    await next.client.send('CLUSTER', 'FAILOVER', 'TAKEOVER');
    await next.client.send('CLUSTER', 'FORGET', primary.id);
    await expect.poll(() => next.client.send('SET', 'k', i)).toBe('OK');
    primary = next;
  }
  store.setReachable(true);
  await backedUp(primary.client);
  expect(await store.query({}, 'GET k')).toEqual(['1']);
});

test('snapshots stay one deployment when all slots move to a new shard, and a reset node starts another', async () => {
  const store = new TestStore();
  const options = [...store.options, '--appendonly', 'no', '--backup-snapshot-interval', '2000000000'];
  const [old] = (await startCluster(1, 0, options)) as [Member];
  const next = await startMember(...options);
  onTestFinished(async () => void (await Promise.all([old.server.kill(), next.server.kill()])));
  const reaches = ({ client }: Member, state: string) =>
    expect.poll(() => backupInfo(client)).toMatchObject({ backup_state: state });
  await reaches(old, 'ok');
  await meet(old, next);
  await expect.poll(() => next.client.send('CLUSTER', 'INFO')).toContain('cluster_state:ok');
  await old.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', 0, 16383, 'NODE', next.id);
  await reaches(next, 'ok');
  expect(await store.list()).toHaveLength(1);
  await expect.poll(() => old.client.send('CLUSTER', 'REPLICATE', next.id)).toBe('OK');
  await reaches(old, 'standby');
  await expect.poll(() => infoField(old.client, 'master_link_status')).toBe('up');
  await old.client.pipeline([
    ['CLUSTER', 'RESET', 'HARD'],
    ['CLUSTER', 'ADDSLOTSRANGE', 0, 16383],
  ]);
  await reaches(old, 'ok');
  expect((await store.list()).at(-1)!.id).toBe(await old.client.send('CLUSTER', 'MYID'));
});

test('the time that "backup now" prints has no later write', async () => {
  const store = new TestStore();
  const { client, server, address } = await startServer([...store.options, '--appendonly', 'no']);
  await expect.poll(() => backupInfo(client)).toMatchObject({ backup_state: 'ok' });
  await client.send('SET', 'k', 'v');
  const output = await outputOf((report) => backUpNow(address, { wait: 60, timeout: 60_000 }, report));
  await client.send('FLUSHALL');
  await server.stop();
  expect(await store.query({ at: /--at is (.*)/.exec(output)![1]! }, 'GET k')).toEqual(['v']);
});

test('a chain that expires during "verify" is no damage', async () => {
  const store = new TestStore();
  await writeTwoChains(store);
  const oldest = join(store.path, store.chains[0]!);
  const expire = () => rmSync(oldest, { recursive: true, force: true });
  expect(await outputOf((report) => verify(store.path, {}, report), expire)).toContain('intact');
});

test('an interrupted restore leaves no unfinished key for --keep-existing to keep', async () => {
  const store = new TestStore();
  const [{ client, server }] = (await startCluster(1, 0, [...store.options, '--save', ''])) as [Member];
  onTestFinished(() => server.kill());
  const address = `127.0.0.1:${server.port}`;
  // This is too large for one RESTORE.
  const length = await client.send('SETRANGE', 'large', 32 << 20, 'x');
  await client.send('EXPIREAT', 'large', 9_000_000_000);
  const options = { at: await backedUp(client), keepExisting: true };
  await client.pipeline([['FLUSHALL'], ['ACL', 'SETUSER', 'default', '-pexpireat']]);
  await expect(store.restore(address, options)).rejects.toThrow('Run it again');
  await client.send('ACL', 'SETUSER', 'default', '+pexpireat');
  expect(await store.restore(address, options)).toContain('complete and verified');
  expect(await client.pipeline([['STRLEN', 'large'], ['EXPIRETIME', 'large'], ['DBSIZE']])).toEqual([
    length,
    9_000_000_000,
    1,
  ]);
});
