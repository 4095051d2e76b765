import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';

test('nodes.conf records a clean shutdown also if the final save outlasts a tick', async () => {
  const { server, client } = (
    await startCluster(1, 0, ['--save', '3600 1', '--rdb-key-save-delay', '1200000'])
  )[0]!;
  onTestFinished(() => server.kill());
  await expect.poll(() => client.send('SET', 'key', 'value')).toBe('OK');
  process.kill(server.pid, 'SIGTERM');
  await server.exit();
  expect(readFileSync(join(server.directory, 'nodes.conf'), 'latin1')).toContain('durability clean-shutdown');
});
