/** A node that has left a cluster is used again, while its former cluster still lists its ID. */
import { expect, test } from 'vitest';
import { addReplica, type Member, nodesOf } from '../../support/cluster.js';
import { linked } from '../../support/replication.js';
import { addressOf, createCluster, slotCount, startNode, tool } from '../../support/tool-cluster.js';

/** `former` has not forgotten its replica, as if it had been down during del-node. The replica has the higher epoch. */
async function resetReplica() {
  const [former, used] = (await createCluster(1, 1)) as [Member, Member];
  await former.client.send('SET', 'b', 'former');
  await used.client.send('CLUSTER', 'RESET', 'SOFT');
  return { former, used };
}

test.each(['create', 'form', 'add-node'])(
  '%s gives it an ID that the former cluster ignores',
  async (command) => {
    const { former, used } = await resetReplica();
    const [other] = command === 'add-node' ? await createCluster(1) : [await startNode()];
    const options = { create: ['--replicas', 1, '--yes'], form: ['--replicas', 1] }[command] ?? [];
    const output = await tool(0, command, addressOf(used), addressOf(other!), ...options);
    expect(output.match(/\S+ gets a new ID/g)).toEqual([`${addressOf(used)} gets a new ID`]);
    await expect.poll(() => nodesOf(former)).toContain('noaddr');
    expect([await slotCount(former), await former.client.send('GET', 'b')]).toEqual([16_384, 'former']);
  },
);

test('the tools of its former cluster leave it alone once it has joined another by hand', async () => {
  const [{ former, used }, [other]] = await Promise.all([resetReplica(), createCluster(1)]);
  await other!.client.send('SET', 'b', 'other');
  await addReplica(used, other!);
  await linked(used.client);
  await expect.poll(() => nodesOf(former)).toMatch(new RegExp(`${used.id} \\S+ slave`));
  const seed = addressOf(former);
  expect(await tool(1, 'call', seed, 'PING')).toContain(
    `${addressOf(used)}: it may belong to another cluster`,
  );
  await tool(1, 'call', seed, 'FLUSHALL');
  expect(await other!.client.send('DBSIZE')).toBe(1);
  expect(await tool(0, 'del-node', seed, used.id)).toContain('it was not reset');
  expect(await nodesOf(former)).not.toContain(used.id);
  expect(await used.client.send('DBSIZE')).toBe(1);
});
