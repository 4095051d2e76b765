/** The keys of the bus that the previous release has stored stay valid through a rolling upgrade. */
import { afterAll, expect, test } from 'vitest';
import { keyFor, keysIn } from '../support/bus-keys.js';
import { Certificates } from '../support/certificates.js';
import { groupNodes, groupOptions, settled } from '../support/group.js';
import { freePort } from '../support/kvasir-process.js';
import { type Node, type Options, ReleaseCluster } from './release-cluster.js';
import { releasedServer } from './releases.js';

const PASSWORD = ['--requirepass', 'secret', '--primaryauth', 'secret', '--appendonly', 'yes'];
const DURABLE = ['--durable-replication', 'yes'];
const TLS = new Certificates();

afterAll(() => TLS.remove());

test.each<[string, Options]>([
  ['gossip cluster', []],
  ['gossip cluster with TLS', [TLS]],
  ['durable cluster', DURABLE],
  ['durable cluster with TLS', [...DURABLE, TLS]],
])('a %s with a password is upgraded node by node, and then has only that key', async (_, mode) => {
  const options = [...mode, ...PASSWORD];
  const cluster = await ReleaseCluster.start(3, options, options);
  const restart = async (node: Node) => {
    await node.stop();
    await node.start('current');
    await cluster.whole();
    await cluster.takesWrites();
  };
  for (const [i, [primary, replica]] of (cluster.shards as [Node, Node][]).entries()) {
    await restart(replica);
    if (i === 0) {
      expect(keysIn(replica.directory)).toEqual([keyFor('secret')]);
      await restart(replica);
    }
    await expect
      .poll(
        async () => {
          await replica.send('CLUSTER', 'FAILOVER');
          return (await primary.info()).role;
        },
        { interval: 500 },
      )
      .toBe('slave');
    await cluster.whole();
    await restart(primary);
  }
  for (const node of cluster.nodes)
    await expect.poll(() => keysIn(node.directory)).toEqual([keyFor('secret')]);
  await cluster.verify();
});

test.each([false, true])('a group with a password is upgraded node by node (TLS: %s)', async (usesTls) => {
  const nodes = await groupNodes(3);
  for (const node of nodes) Object.assign(node, { password: 'secret', program: releasedServer() });
  await Promise.all(
    nodes.map(async (node) =>
      node.start(groupOptions(nodes, ...PASSWORD, ...(usesTls ? TLS.memberOptions(await freePort()) : []))),
    ),
  );
  for (const [i, node] of nodes.entries()) {
    const [primary] = await settled(nodes);
    expect(await primary!.send('INCR', 'n')).toBe(i + 1);
    await node.kill('SIGTERM');
    node.program = undefined;
    await node.start();
    expect(keysIn(node.directory, 'group.conf')).toEqual([keyFor('secret')]);
  }
  const [primary] = await settled(nodes);
  expect(await primary!.send('GET', 'n')).toBe('3');
});
