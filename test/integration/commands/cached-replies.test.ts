import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';

test('CLUSTER SLOTS follows commands within a transaction, and messages of other nodes', async () => {
  const members = await startCluster(2, 0);
  onTestFinished(async () => {
    for (const { server } of members) await server.kill();
  });
  const [first, second] = members.map(({ client }) => client);
  await second!.send('CLUSTER', 'SLOTS');
  await first!.send('MULTI');
  for (const change of [
    'PING',
    'CLUSTER DELSLOTS 5',
    'CONFIG SET cluster-announce-hostname first.example',
    'CONFIG SET cluster-preferred-endpoint-type hostname',
  ]) {
    await first!.send(...(change.split(' ') as [string]));
    await first!.send('CLUSTER', 'SLOTS');
  }
  const replies = (await first!.send('EXEC')) as unknown[];
  expect(new Set(replies.filter(Array.isArray).map(String)).size).toBe(4);
  await expect
    .poll(async () => String(await second!.send('CLUSTER', 'SLOTS')), { timeout: 20_000 })
    .toContain('first.example');
});
