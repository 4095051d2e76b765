/** A cluster node that comes back is the same node, with the same slots. */
import { expect, test } from 'vitest';
import { memberOptions } from '../../support/cluster.js';
import { DiskServer } from '../../support/disk-servers.js';
import { freePort } from '../../support/kvasir-process.js';

test('a power loss keeps a complete nodes.conf, also after a save that need not be durable', async () => {
  const server = await DiskServer.start(...memberOptions(await freePort()), '--appendonly', 'yes');
  const id = await server.client.send('CLUSTER', 'MYID');
  const renames = () =>
    server.disk.calls().filter(({ call, path }) => call === 'rename' && path === 'nodes.conf');
  const before = renames().length;
  await server.client.send('CLUSTER', 'ADDSLOTS', 7);
  await expect.poll(() => renames().length).toBeGreaterThan(before);
  await server.losePower({ entries: true });
  expect(await server.client.send('CLUSTER', 'MYID')).toBe(id);
  expect(await server.client.send('CLUSTER', 'NODES')).toMatch(/connected 7\n/);
});
