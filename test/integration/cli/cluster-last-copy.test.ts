/** No `kvasir cluster` command deletes or overwrites the last copy of any data, or advises a step that does. */
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { memberOptions, nodesOf } from '../../support/cluster.js';
import { startKvasir } from '../../support/kvasir.js';
import { runImport, startServer } from '../../support/moving.js';
import { jobReaches, startMigration } from '../../support/slot-migration.js';
import { addressOf, createCluster, route, slotCount, startNode, tool } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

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

test('a restarted primary that waits for its replicas does not pass for an empty shard', async () => {
  const [primary, replica, down] = await createCluster(1, 2, '--cluster-node-timeout', '600000');
  const target = await startServer('Kvasir');
  const seed = addressOf(primary!);
  await target.client.send('SET', 'own', 1);
  await primary!.client.pipeline([
    ['SET', 'b', 2],
    ['CLUSTER', 'SAVECONFIG'],
  ]);
  await expect.poll(() => replica!.client.send('DBSIZE')).toBe(1);
  await down!.server.kill();
  await primary!.server.restart({ crash: true });
  await primary!.server.logged(/Not serving until the replicas/);
  expect(await tool(1, 'del-node', seed, replica!.id)).toContain('newer data than its primary');
  expect(await tool(0, 'check', seed)).toContain(`${seed} reports cluster_state:fail`);
  for (const allowReads of ['no', 'yes']) {
    await tool(1, 'call', seed, 'CONFIG', 'SET', 'cluster-allow-reads-when-down', allowReads);
    expect(await runImport(1, '--flush', '--no-follow', seed, target.address)).toContain('may lack some');
    expect(await tool(1, 'call', seed, '--only-primaries', 'GET', 'b')).toContain('CLUSTERDOWN');
  }
  expect(await runImport(1, '--flush', '--no-follow', target.address, seed)).toContain('may lack some');
  const deletion = new ToolProcess([
    ...KVASIR,
    'functions',
    'delete',
    'any',
    '-u',
    `valkey://${seed}`,
    '--timeout',
    '3000',
  ]);
  expect((await deletion.finish()).stderr).toContain('or be replaced');
  await replica!.client.send('CONFIG', 'SET', 'requirepass', 'rotated');
  expect(await tool(1, 'del-node', seed, replica!.id)).toContain('newer data than its primary');
  expect([await replica!.client.send('DBSIZE'), await target.client.send('DBSIZE')]).toEqual([1, 1]);
});

test('cluster-allow-reads-when-down applies only once a restarted primary has heard its replicas', async () => {
  const options = ['--cluster-node-timeout', '600000', '--cluster-allow-reads-when-down', 'yes'];
  const [primary, replica] = await createCluster(1, 1, ...options);
  // Without slot 0 the cluster stays down.
  await primary!.client.pipeline([
    ['CLUSTER', 'DELSLOTS', 0],
    ['CLUSTER', 'SAVECONFIG'],
  ]);
  await replica!.server.kill();
  await primary!.server.restart({ crash: true });
  await primary!.server.logged(/Not serving until the replicas/);
  const client = await primary!.server.connect();
  expect(await client.pipeline([['GET', 'b']])).toEqual([{ message: 'CLUSTERDOWN The cluster is down' }]);
  await client.send('CLUSTER', 'FORGET', replica!.id);
  await expect.poll(() => client.pipeline([['GET', 'b']])).toEqual([null]);
  expect(await client.send('CLUSTER', 'INFO')).toContain('cluster_state:fail');
});

test('during an atomic migration, a backup is restorable and the hidden copies are no strays', async () => {
  const [nodes, [fresh]] = await Promise.all([createCluster(2), createCluster(1)]);
  const [source, target] = nodes;
  const directory = temporaryDirectory();
  await route(nodes, WRITES);
  await source!.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
  await startMigration(source!, target!);
  await jobReaches(source!, /^waiting-to-pause/);
  await expect.poll(() => target!.client.send('CLUSTER', 'COUNTKEYSINSLOT', 3300)).toBe(1);
  await tool(0, 'backup', addressOf(source!), directory);
  expect(await tool(0, 'restore', addressOf(fresh!), directory)).toContain('2 keys');
  expect(
    await route(
      [fresh!],
      [
        ['GET', 'a'],
        ['GET', 'b'],
      ],
    ),
  ).toEqual(['1', '2']);
  expect(await tool(0, 'fix', addressOf(source!), '--search-multiple-owners')).toContain('nothing to fix');
});
