/** The node that the operator names may have missed a change. No tool acts on its view alone. */
import { expect, test } from 'vitest';
import { type Member, meet, nodesOf } from '../../support/cluster.js';
import { runImport, startServer } from '../../support/moving.js';
import { linked } from '../../support/replication.js';
import { addressOf, createCluster, slotCount, startNode, tool } from '../../support/tool-cluster.js';

/** The slot of the key `b`, which the first of two shards has. */
const SLOT = 3300;
const FORCE = ['--with-unreachable-primaries', '--yes', '--wait', 1];

const deafen = ({ client }: Member) => client.send('DEBUG', 'DROP-CLUSTER-PACKET-FILTER', -2);

/** `deaf` has not heard of `added`, which has taken a slot from `owner`. */
async function missNewPrimary() {
  const [owner, deaf] = (await createCluster(2)) as [Member, Member];
  await deafen(deaf);
  const added = await startNode();
  await meet(added, owner);
  await expect.poll(() => nodesOf(added)).toContain('0-8191');
  await expect.poll(() => nodesOf(owner)).toContain(added.id);
  // An import raises the epoch. Without that, the owner's next message could take the slot back.
  await added.client.send('CLUSTER', 'SETSLOT', SLOT, 'IMPORTING', owner.id);
  for (const { client } of [added, owner]) await client.send('CLUSTER', 'SETSLOT', SLOT, 'NODE', added.id);
  return { owner, seed: addressOf(deaf), added };
}

test('a primary that the seed does not know is not passed over', async () => {
  const { owner, seed, added } = await missNewPrimary();
  expect(await tool(0, 'call', seed, 'PING')).toContain(`${addressOf(added)}: PONG`);
  expect(await tool(1, 'fix', seed, ...FORCE)).toContain('nodes disagree');
  expect(await slotCount(added)).toBe(1);
  await added.server.kill();
  expect(await tool(1, 'fix', seed, '--yes')).toContain(`own slots: ${addressOf(added)}`);
  expect(await slotCount(owner)).toBe(8191);
});

test('an import refuses a slot map that an owner contradicts', async () => {
  const { seed } = await missNewPrimary();
  const { address } = await startServer('Kvasir');
  expect(await runImport(1, '--no-follow', seed, address)).toContain(`disagrees with ${seed}`);
  expect(await runImport(1, '--no-follow', '--flush', address, seed)).toContain(`disagrees with ${seed}`);
});

test('an unreachable primary that the seed takes for a replica is not removed', async () => {
  const [old, other] = (await createCluster(2)) as [Member, Member];
  const [promoted, deaf] = [await startNode(), await startNode()];
  await tool(0, 'add-node', addressOf(promoted), addressOf(old), '--replica-of', old.id);
  await tool(0, 'add-node', addressOf(deaf), addressOf(old));
  await linked(promoted.client);
  await deafen(deaf);
  await old.server.kill();
  await promoted.client.send('CLUSTER', 'FAILOVER', 'TAKEOVER');
  await expect.poll(() => nodesOf(other)).toMatch(new RegExp(`${promoted.id} .* 0-8191`));
  await promoted.server.kill();
  expect(await tool(1, 'del-node', addressOf(deaf), promoted.id)).toContain('has 8192 slots');
  expect(await nodesOf(other)).toContain(promoted.id);
});

test('a node that has left for another cluster does not bring that cluster into the view', async () => {
  const [[seed], [foreign], moved] = await Promise.all([createCluster(1), createCluster(1), startNode()]);
  await tool(0, 'add-node', addressOf(moved), addressOf(seed!));
  await seed!.client.send('DEBUG', 'PAUSE-CRON', 1);
  await deafen(seed!);
  await seed!.client.send('DEBUG', 'CLUSTERLINK', 'KILL', 'ALL', 'ALL');
  await moved.client.send('CLUSTER', 'RESET', 'SOFT');
  await meet(moved, foreign!);
  await expect.poll(() => nodesOf(moved)).toContain('0-16383');
  await foreign!.client.send('SET', 'b', 1);
  expect(await tool(1, 'call', addressOf(seed!), 'FLUSHALL')).toContain('may belong to another cluster');
  expect(await foreign!.client.send('DBSIZE')).toBe(1);
});
