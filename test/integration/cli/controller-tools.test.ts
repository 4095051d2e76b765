/** The `kvasir cluster` commands on a cluster that a controller runs. */
import { expect, test } from 'vitest';
import { newestFirst } from '../../../src/client/cluster/leaderless.js';
import { type Member, nodesOf } from '../../support/cluster.js';
import { infoField } from '../../support/replication.js';
import { addressOf, createCluster, route, slotCount, startNode, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const DURABLE = ['--durable-replication', 'yes', '--repl-diskless-sync-delay', '0'];
const FORCE = ['--with-unreachable-primaries', '--yes'];
/** One key for each third of the slots. */
const KEYS = ['b', 'c', 'a'];
const WRITES = KEYS.map((key) => ['SET', key, key]);
const READS = KEYS.map((key) => ['GET', key]);

const voterCount = async ({ client }: Member) =>
  (await infoField(client, 'durable_voters'))!.split(',').length;
const inSync = ({ client }: Member) => expect.poll(() => infoField(client, 'durable_in_sync')).toBe('1');

test('a cluster grows, moves its slots and shrinks to its newest node', async () => {
  const [first] = (await createCluster(1, 0, ...DURABLE)) as [Member];
  await route([first], WRITES);
  expect(await tool(0, 'check', addressOf(first))).toContain('1 voter, so failover is manual');

  const second = await startNode();
  for (const command of [
    ['add-node', addressOf(second), addressOf(first)],
    ['form', addressOf(first), addressOf(second)],
  ])
    expect(await tool(1, ...command)).toContain('Start it with "durable-replication yes"');
  expect(await nodesOf(first)).not.toContain(second.id);

  await second.client.send('CONFIG', 'SET', 'durable-replication', 'yes');
  const third = await startNode(...DURABLE);
  await tool(0, 'add-node', addressOf(second), addressOf(first));
  await tool(0, 'add-node', addressOf(third), addressOf(second));
  expect(await voterCount(first)).toBe(3);
  await tool(0, 'rebalance', addressOf(first), '--use-empty');
  const move = ['--from', second.id, '--to', third.id, '--slots', 3, '--legacy', '--yes'];
  expect(await tool(0, 'reshard', addressOf(first), ...move)).toContain('does not cover');
  const backup = temporaryDirectory();
  await tool(0, 'backup', addressOf(first), backup);

  await tool(0, 'rebalance', addressOf(first), '--weight', `${first.id}=0`, `${second.id}=0`);
  for (const node of [first, second]) await tool(0, 'del-node', addressOf(third), node.id);
  expect(await infoField(third.client, 'durable_voters')).toBe(third.id);
  expect(await route([third], READS)).toEqual(KEYS);

  await third.client.send('FLUSHALL');
  await tool(0, 'add-node', addressOf(first), addressOf(third), '--replica');
  await tool(0, 'restore', addressOf(third), backup);
  await inSync(first);
  await tool(0, 'hand-over', addressOf(third));
  expect(await route([first], READS)).toEqual(KEYS);
});

test('create forms a gossip cluster of nodes with and without the mode, and warns', async () => {
  const nodes = [await startNode(...DURABLE), await startNode(...DURABLE), await startNode()];
  expect(await tool(0, 'create', ...nodes.map(addressOf), '--yes')).toContain('it is on for 2 of 3 nodes');
});

test('without a majority nothing changes until fix has said what a takeover may lose', async () => {
  const [primary, replica] = (await createCluster(1, 1, ...DURABLE)) as [Member, Member];
  await inSync(replica);
  await route([primary], WRITES);
  await primary.server.kill();
  await expect.poll(() => infoField(replica.client, 'durable_majority')).toBe('0');
  const seed = addressOf(replica);
  for (const command of [
    ['check', seed],
    ['fix', seed, '--yes'],
    ['del-node', seed, primary.id],
    ['del-node', seed, replica.id],
  ])
    expect(await tool(1, ...command)).toMatch(new RegExp(`no majority.* start ${addressOf(primary)}`));
  const plan = await tool(0, 'fix', seed, ...FORCE, '--dry-run');
  expect(plan).toContain(`Acknowledged writes that only ${addressOf(primary)} has will be lost`);
  expect(await infoField(replica.client, 'durable_generation')).toBe('0');

  await tool(0, 'fix', seed, ...FORCE);
  await expect.poll(() => route([replica], READS)).toEqual(KEYS);
  await tool(0, 'del-node', seed, primary.id);
  expect(await tool(0, 'check', seed)).toContain('generation 1');
});

test('fix restores a majority, and then reassigns the slots of shards without a copy', async () => {
  const nodes = (await createCluster(3, 0, ...DURABLE)) as [Member, Member, Member];
  const [survivor, ...lost] = nodes;
  await route(nodes, WRITES);
  await Promise.all(lost.map(({ server }) => server.kill()));
  await expect.poll(() => infoField(survivor.client, 'durable_majority')).toBe('0');
  await tool(0, 'fix', addressOf(survivor), ...FORCE);
  expect(await slotCount(survivor)).toBe(16_384);
  await expect.poll(() => route([survivor], READS)).toEqual(['b', null, null]);
});

test('a shard that waits for a lost node keeps its last copy, which fix promotes', async () => {
  const [primary, other] = (await createCluster(2, 0, ...DURABLE, '--appendonly', 'yes')) as [Member, Member];
  const replica = await startNode(...DURABLE, '--appendonly', 'yes');
  const seed = addressOf(other);
  await tool(0, 'add-node', addressOf(replica), seed, '--replica-of', primary.id);
  await inSync(replica);
  await route([primary, other], WRITES);
  // It leaves the in-sync set, so its copy is not known to be complete.
  await replica.client.send('CONFIG', 'SET', 'primaryauth', 'wrong');
  await replica.client.send('CLIENT', 'KILL', 'TYPE', 'master');
  await primary.client.send('SET', 'b', 'only on the primary');
  await expect.poll(() => infoField(replica.client, 'durable_in_sync')).toBe('0');
  await primary.server.kill();
  await expect.poll(() => nodesOf(other)).toMatch(/master,fail/);
  for (const command of [
    ['check', seed],
    ['fix', seed, '--yes'],
    ['del-node', seed, replica.id],
    ['del-node', seed, primary.id],
  ])
    expect(await tool(1, ...command)).toMatch(
      new RegExp(
        `Start ${addressOf(primary)}.* promotes ${addressOf(replica)}, which has 2 keys and may lack`,
      ),
    );
  await tool(0, 'fix', seed, ...FORCE);
  await expect.poll(() => route([replica, other], READS)).toEqual(KEYS);
});

test('fix finishes an open slot and assigns a free one', async () => {
  const [from, to] = (await createCluster(2, 0, ...DURABLE)) as [Member, Member];
  await route([from, to], WRITES);
  const slot = Number(await from.client.send('CLUSTER', 'KEYSLOT', 'b'));
  await to.client.send('CLUSTER', 'SETSLOT', slot, 'IMPORTING', from.id);
  await from.client.send('CLUSTER', 'SETSLOT', slot, 'MIGRATING', to.id);
  await tool(0, 'fix', addressOf(from), '--yes');
  await to.client.send('CLUSTER', 'DELSLOTS', slot);
  await tool(0, 'fix', addressOf(to), '--yes');
  await expect.poll(() => to.client.send('GET', 'b')).toBe('b');
});

test('a later term is newer than a higher offset, unless a copy does not know its term', () => {
  const [old, recent, unknown, empty] = [
    [1, 90],
    [3, 80],
    [0, 85],
    [0, 0],
  ].map(([term, offset]) => ({ term: term!, offset: offset!, keys: 1 }));
  expect(newestFirst([empty!, old!, recent!])).toEqual([recent, old, empty]);
  expect(newestFirst([recent!, unknown!])).toEqual([unknown, recent]);
});
