/** A primary answers reads only while no other node can have been elected. */
import { expect, test } from 'vitest';
import { type GroupNode, primaryAmong, startGroup } from '../../support/group.js';

test('reads are held while no other node answers, and are answered when one does', async () => {
  const [primary, ...replicas] = (await startGroup(3, '--cluster-node-timeout', '20000')) as [
    GroupNode,
    GroupNode,
    GroupNode,
  ];
  await primary.send('SET', 'key', 'value');
  const reader = await primary.connect();
  for (const replica of replicas) replica.signal('SIGSTOP');
  let read: Promise<unknown> | undefined;
  const heldClients = async () => {
    read = reader.send('GET', 'key');
    return (await primary.info()).durable_held_clients;
  };
  await expect.poll(heldClients).toBe('1');
  replicas[0].signal('SIGCONT');
  expect(await read).toBe('value');
  reader.close();
});

test('a primary that was replaced while it stalled does not answer the reads that have waited for it', async () => {
  const [primary, ...replicas] = (await startGroup(3, '--cluster-node-timeout', '2000')) as [
    GroupNode,
    ...GroupNode[],
  ];
  await primary.send('SET', 'key', 'old');
  const reader = await primary.connect();
  await reader.send('PING');
  primary.signal('SIGSTOP');
  const read = reader.send('GET', 'key').catch(() => 'closed');
  expect(await (await primaryAmong(replicas)).send('SET', 'key', 'new')).toBe('OK');
  primary.signal('SIGCONT');
  expect(await read).not.toBe('old');
  reader.close();
});
