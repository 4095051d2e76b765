/** Clusters of the previous release are upgraded under writes, and lose none that they have acknowledged. */
import { afterAll, describe, expect, test } from 'vitest';
import { Certificates } from '../support/certificates.js';
import { SLOT } from '../support/slot-migration.js';
import { KVASIR, ToolProcess } from '../support/tool-process.js';
import { LISTS, type Node, type Options, ReleaseCluster } from './release-cluster.js';

const DURABLE = ['--durable-replication', 'yes'];
const AOF = ['--appendonly', 'yes'];
const SAVE = ['--save', '3600 1'];
const RDB = [...SAVE, '--appendonly', 'no'];
const PASSWORD = ['--cluster-bus-password', 'a password for the bus'];
const TLS = new Certificates();
const MODULE_WRITES = [
  'JSON.SET j $ [{"a":{"b":1}},{"l":[1,2]},{"l":[1,2,3]}]',
  'JSON.DEL j $[?(@.a.b==1)]',
  'JSON.ARRTRIM j $[*].l 0 -2',
  'BF.ADD b a',
  'CF.ADD f a',
  'CMS.INITBYDIM c 4 2',
  'TOPK.RESERVE t 3',
  'TDIGEST.CREATE d',
  'TS.ADD s 1 1',
].map((line) => line.split(' '));

afterAll(() => TLS.remove());

async function restart(cluster: ReleaseCluster, node: Node): Promise<void> {
  await node.stop();
  await node.start('current');
  await cluster.whole();
  await cluster.takesWrites();
}

async function runTool(command: string, { port }: Node, ...options: string[]): Promise<void> {
  const tool = new ToolProcess([
    ...KVASIR,
    'cluster',
    command,
    `127.0.0.1:${port}`,
    '--wait',
    30,
    ...options,
  ]);
  const { code, stdout, stderr } = await tool.finish();
  expect(code, stdout + stderr).toBe(0);
}

async function handOver(cluster: ReleaseCluster, primary: Node): Promise<void> {
  await runTool('hand-over', primary);
  await primary.shows({ role: 'slave' });
  await cluster.whole();
}

/** The steps of docs/guides/upgrading.md. */
async function upgradeNodeByNode(cluster: ReleaseCluster): Promise<void> {
  for (const [primary, ...replicas] of cluster.shards) {
    for (const replica of replicas) await restart(cluster, replica);
    if (replicas.length > 0) await handOver(cluster, primary!);
    await restart(cluster, primary!);
  }
}

/** As a StatefulSet may do it: a primary hands over to a replica that still runs the release. */
async function upgradePrimariesFirst(cluster: ReleaseCluster): Promise<void> {
  for (const node of cluster.nodes) {
    await handOver(cluster, node);
    await restart(cluster, node);
  }
}

async function durableCluster(shards: number, ...members: string[][]): Promise<ReleaseCluster> {
  const cluster = await ReleaseCluster.start(shards, ...members.map((options) => [...DURABLE, ...options]));
  await cluster.inForce();
  return cluster;
}

async function verifyControlled(cluster: ReleaseCluster): Promise<void> {
  await cluster.inForce();
  await cluster.verify();
}

describe('node by node', () => {
  test.each([
    ['three shards without files', 3, [[], []]],
    ['three shards without replicas', 3, [AOF]],
    ['one shard with two replicas', 1, [AOF, AOF, AOF]],
  ])('a durable cluster of %s', async (_, shards, members) => {
    const cluster = await durableCluster(shards, ...members);
    await upgradeNodeByNode(cluster);
    await verifyControlled(cluster);
  });

  test('a durable cluster, primaries first', async () => {
    const cluster = await durableCluster(3, AOF, AOF);
    await upgradePrimariesFirst(cluster);
    await verifyControlled(cluster);
  });

  test('a durable cluster, by `kvasir cluster restart`', async () => {
    const cluster = await durableCluster(3, AOF, AOF);
    const supervisors = cluster.nodes.map(async (node) => {
      if ((await node.process.exited) !== null) await node.start('current');
    });
    await runTool('restart', cluster.nodes[0]!, '--command', 'kill {pid}', '--yes');
    await Promise.all(supervisors);
    await verifyControlled(cluster);
  });

  test('a gossip cluster, which can then be made durable', async () => {
    const cluster = await ReleaseCluster.start(3, AOF, AOF);
    await upgradeNodeByNode(cluster);
    for (const node of cluster.nodes) {
      await node.shows({ durable_replication: 'off' });
      await node.send('CONFIG', 'SET', 'durable-replication', 'yes');
    }
    await verifyControlled(cluster);
  });
});

describe('a durable cluster stopped as a whole', () => {
  async function restartAll({ nodes }: ReleaseCluster, signal: NodeJS.Signals): Promise<void> {
    await Promise.all(nodes.map((node) => node.stop(signal)));
    await Promise.all(nodes.map((node) => node.start('current')));
  }

  test.each<[string, NodeJS.Signals, string[][]]>([
    ['with an AOF', 'SIGTERM', [AOF, AOF]],
    ['with an AOF', 'SIGKILL', [AOF, AOF]],
    ['with an RDB file', 'SIGTERM', [RDB, RDB]],
    ['with the AOF that it has by default', 'SIGKILL', [SAVE, SAVE]],
    ['with the AOF that it has by default', 'SIGTERM', [SAVE, SAVE]],
  ])('%s, by %s', async (_, signal, members) => {
    const cluster = await durableCluster(3, ...members);
    await restartAll(cluster, signal);
    await verifyControlled(cluster);
  });

  test('with an AOF only on its replicas: by the steps of the changelog, and then under writes', async () => {
    const cluster = await durableCluster(3, [], AOF);
    await cluster.stopWriting();
    await restartAll(cluster, 'SIGTERM');
    await cluster.startWriting();
    await cluster.inForce();
    for (const [withoutFiles] of cluster.shards as [Node][]) {
      if ((await withoutFiles.info()).role === 'slave') await withoutFiles.send('CLUSTER', 'FAILOVER');
      await withoutFiles.shows({ role: 'master' });
    }
    await cluster.whole();
    await cluster.inForce();
    await restartAll(cluster, 'SIGTERM');
    await verifyControlled(cluster);
  });
});

test('a replica of the previous release counts for WAIT after writes of every kind, and gets them by a full sync', async () => {
  const cluster = await ReleaseCluster.start(1, [], []);
  const [release, current] = cluster.shards[0] as [Node, Node];
  await restart(cluster, current);
  await handOver(cluster, release);
  for (const write of [
    ...MODULE_WRITES,
    ['FUNCTION', 'LOAD', "#!js name=lib\nserver.registerFunction('f', () => 1);"],
  ]) {
    expect(await current.send(...write)).not.toBeInstanceOf(Error);
    expect(await current.send('WAIT', 1, 10_000), write.join(' ')).toBe(1);
  }
  await release.stop();
  await release.start('release');
  await cluster.whole();
  await handOver(cluster, current);
  for (const [, key] of MODULE_WRITES) expect(await release.send('EXISTS', key!)).toBe(1);
  expect(await release.send('TS.GET', 's')).toEqual([1, '1']);
  await cluster.verify();
});

test.each<[string, Options]>([
  ['gossip cluster', []],
  ['durable cluster', DURABLE],
  ['gossip cluster with TLS', [TLS]],
  ['gossip cluster with a bus password', PASSWORD],
  ['durable cluster with TLS and a bus password', [...DURABLE, TLS, ...PASSWORD]],
])('both releases replicate and migrate slots in both directions in a %s', async (_, mode) => {
  const cluster = await ReleaseCluster.start(3, mode, mode);
  const [[oldPrimary, newReplica], [oldReplica, newPrimary]] = cluster.shards as [[Node, Node], [Node, Node]];
  await restart(cluster, newReplica);
  await restart(cluster, newPrimary);
  await handOver(cluster, oldReplica);
  for (const [source, target] of [
    [oldPrimary, newPrimary],
    [newPrimary, oldPrimary],
  ] as const) {
    const range = ['SLOTSRANGE', SLOT, SLOT];
    expect(await source.send('CLUSTER', 'MIGRATESLOTS', ...range, 'NODE', target.id)).toBe('OK');
    await expect.poll(() => target.send('EXISTS', LISTS[0])).toBe(1);
    await expect.poll(() => source.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBe(0);
    await cluster.whole();
    await cluster.takesWrites();
  }
  await cluster.verify();
});
