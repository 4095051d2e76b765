/** What adding and removing a node does to the cluster's users and subscribers. */
import { expect, test } from 'vitest';
import { run } from '../../support/moving.js';
import { addressOf, createCluster, startNode, tool } from '../../support/tool-cluster.js';

const SHARING = ['--durable-replication', 'yes', '--shared-users', 'yes', '--cluster-bus-password', 'secret'];

async function startSharing(...options: string[]) {
  const node = await startNode(...SHARING, ...options);
  await expect.poll(() => node.client.send('INFO', 'users')).toContain('shared_users:in-force');
  return node;
}

test('a new node takes the users in the file of a cluster of one node, and one with its own is told why not', async () => {
  const first = await startSharing('--user', 'shop', 'on', '>secret', '~*', '+@all');
  await run(first.client, 'CLUSTER ADDSLOTSRANGE 0 16383');
  await expect.poll(() => first.client.send('SET', 'k', 'v')).toBe('OK');
  const [empty, other] = [await startSharing(), await startSharing()];
  await tool(0, 'form', addressOf(first), addressOf(empty), '--replicas', 1);
  expect(await empty.client.send('ACL', 'USERS')).toContain('shop');

  await run(other.client, 'ACL SETUSER stray');
  expect(await tool(1, 'add-node', addressOf(other), addressOf(first), '--wait', 1)).toMatch(
    /did not join: .* different shared users: user shop differs/,
  );
});

test('del-node disconnects the subscribers of the node', async () => {
  const [primary, replica] = await createCluster(1, 1);
  await (await replica!.server.connect()).send('SUBSCRIBE', 'news');
  expect(await tool(0, 'del-node', addressOf(primary!), addressOf(replica!))).toContain(
    'Disconnected 1 subscriber',
  );
  expect(await replica!.client.send('PUBSUB', 'NUMSUB', 'news')).toEqual(['news', 0]);
});
