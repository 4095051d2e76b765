/** No `kvasir cluster` command deletes or overwrites the last copy of any data, or advises a step that does. */
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { memberOptions, nodesOf } from '../../support/cluster.js';
import { startKvasir } from '../../support/kvasir.js';
import { addressOf, createCluster, route, slotCount, startNode, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

/** `b` is in the first half of the slots, and `a` in the second. */
const WRITES = [
  ['SET', 'a', 1],
  ['SET', 'b', 2],
];

/** Two shards. The first has lost its primary, and its replica, which has the key `b`, cannot be elected. */
async function strandReplica() {
  const [lost, other] = await createCluster(2);
  const replica = await startNode();
  await tool(0, 'add-node', addressOf(replica), addressOf(other!), '--replica-of', lost!.id);
  await route([lost!, other!], WRITES);
  await expect.poll(() => replica.client.send('DBSIZE')).toBe(1);
  await lost!.server.kill();
  return { lost: lost!, other: other!, replica };
}

test('a replica that was not elected is promoted, and never reset or passed over', async () => {
  const { lost, other, replica } = await strandReplica();
  const fresh = await startKvasir(memberOptions(lost.bus), { port: lost.server.port });
  onTestFinished(() => fresh.kill());
  await expect.poll(() => nodesOf(other)).toContain('noaddr');
  const seed = addressOf(other);
  const all = [other, lost, replica].map(addressOf);
  for (const command of [
    ['form', ...all, '--wait', 1],
    ['fix', seed, '--yes'],
    ['del-node', seed, replica.id],
    ['del-node', seed, lost.id],
  ])
    expect(await tool(1, ...command)).toMatch(`${addressOf(replica)} has 1 key of a primary that is gone`);
  await tool(0, 'fix', seed, '--with-unreachable-primaries', '--dry-run');
  expect(await nodesOf(replica)).toContain('myself,slave');
  await tool(0, 'fix', seed, '--with-unreachable-primaries', '--yes');
  expect([await slotCount(replica), await slotCount(other)]).toEqual([8192, 8192]);
  await expect.poll(() => replica.client.send('GET', 'b')).toBe('2');
  await tool(0, 'form', ...all, '--replicas', 1);
});

test('the slots of a forgotten primary do not pass its replica by', async () => {
  const { lost, other, replica } = await strandReplica();
  await other.client.send('CLUSTER', 'FORGET', lost.id);
  expect(await tool(1, 'fix', addressOf(other), '--yes')).toContain('To keep them, promote it');
  await tool(0, 'fix', addressOf(other), '--with-unreachable-primaries', '--yes');
  expect([await slotCount(replica), await replica.client.send('DBSIZE')]).toEqual([8192, 1]);
});

test('del-node changes nothing if the node has keys or imports a slot', async () => {
  const [owner] = await createCluster(1);
  const node = await startNode();
  await tool(0, 'add-node', addressOf(node), addressOf(owner!));
  await node.client.send('CLUSTER', 'SETSLOT', 0, 'IMPORTING', owner!.id);
  expect(await tool(1, 'del-node', addressOf(owner!), node.id)).toContain('is importing slots');
  await node.client.pipeline([['ASKING'], ['SET', '{06S}', 1], ['CLUSTER', 'SETSLOT', 0, 'STABLE']]);
  expect(await tool(1, 'del-node', addressOf(owner!), node.id)).toContain('has no slots, but 1 key');
  expect(await nodesOf(owner!)).toContain(node.id);
});

test.each(['add-node', 'form'])('%s takes a node that del-node has just removed', async (command) => {
  const nodes = await createCluster(2);
  const [seed, address] = [addressOf(nodes[0]!), addressOf(await startNode())];
  const add = () =>
    command === 'form'
      ? tool(0, 'form', ...nodes.map(addressOf), address, '--replicas', 1)
      : tool(0, 'add-node', address, seed, '--replica');
  expect(await add()).not.toContain('new ID');
  await tool(0, 'del-node', seed, address);
  expect(await add()).toContain('gets a new ID');
  expect(await nodesOf(nodes[1]!)).toMatch(new RegExp(`${address}@\\d+ slave`));
});

test('a backup stays restorable after one with errors, and after one of another cluster', async () => {
  const [old, [fresh]] = await Promise.all([createCluster(2), createCluster(1)]);
  const [directory, target] = [temporaryDirectory(), addressOf(fresh!)];
  const entry = (prefix: string) =>
    join(directory, readdirSync(directory).find((name) => name.startsWith(prefix))!);
  await route(old, WRITES);
  await tool(0, 'backup', addressOf(old[0]!), directory);
  await old[0]!.client.send('SET', 'b', 'later');
  await old[1]!.server.kill();
  expect(await tool(1, 'backup', addressOf(old[0]!), directory)).toContain('is kept');
  await tool(0, 'restore', target, entry('incomplete-'), '--allow-incomplete');
  expect(await fresh!.client.pipeline([['DBSIZE'], ['GET', 'b'], ['FLUSHALL']])).toEqual([1, 'later', 'OK']);

  expect(await tool(0, 'backup', target, directory)).toContain('a backup of another cluster');
  const index = join(directory, 'nodes.json');
  renameSync(entry('nodes-'), index);
  // As an editor on Windows may save it.
  writeFileSync(index, `\ufeff${readFileSync(index, 'utf8')}`);
  await tool(0, 'restore', target, directory);
  expect(await Promise.all(['a', 'b'].map((key) => fresh!.client.send('GET', key)))).toEqual(['1', '2']);
});
