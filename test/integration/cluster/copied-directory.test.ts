/** A copy of the directory of a durable cluster's node, started beside its original. */
import { cpSync, readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { errorOf, GroupNode } from '../../support/group.js';

const DURABLE = ['--durable-replication', 'yes'];
const IS_COPY = 'this directory is a copy:';

test('a copy stays one after a restart, until CLUSTER RESET makes it a cluster of its own', async ({
  onTestFinished,
}) => {
  const members = await startCluster(2, 0, DURABLE);
  onTestFinished(async () => {
    for (const { server } of members) await server.kill();
  });
  const copy = await GroupNode.create();
  cpSync(members[1]!.server.directory, copy.directory, { recursive: true });
  await copy.start(['--cluster-enabled', 'yes', '--enable-protected-configs', 'yes', ...DURABLE]);
  const reason = async () => `${await copy.send('CLUSTER', 'INFO')}${await copy.send('INFO')}`;
  await expect.poll(reason).toContain(IS_COPY);
  for (const view of ['SLOTS', 'SHARDS'])
    expect(errorOf(await copy.send('CLUSTER', view))).toMatch(/^CLUSTERDOWN .* copy/);
  for (const { server } of members) await server.kill();
  const { directory } = await GroupNode.create();
  expect(await copy.send('CONFIG', 'SET', 'dir', directory)).toBe('OK');
  await copy.kill();
  expect(readdirSync(directory)).toContain('nodes.conf.copy');
  await copy.start();
  await expect.poll(reason).toContain(IS_COPY);

  expect(await copy.send('CLUSTER', 'RESET')).toBe('OK');
  expect(await reason()).not.toContain(IS_COPY);
  expect(await copy.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16_383)).toBe('OK');
  await expect.poll(() => copy.send('SET', 'a', 1)).toBe('OK');
  await copy.kill('SIGTERM');
  await copy.start();
  await expect.poll(() => copy.send('SET', 'a', 2)).toBe('OK');
});
