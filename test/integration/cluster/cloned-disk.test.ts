/** A node that starts with a new password uses the stored keys of the bus only if it is no clone (src/node/clone-check.ts). */
import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { keyFor, keysIn, opensBus } from '../../support/bus-keys.js';
import { GroupNode, groupNodes, NAME, settled } from '../../support/group.js';
import { PodNames } from '../../support/pod-names.js';

const KINDS = ['gossip cluster', 'durable cluster', 'group'] as const;
type Kind = (typeof KINDS)[number];

/** `named`: a group lists names, and a cluster announces them. `unbound`: only a node's links show its address. */
type Naming = 'named' | 'bound' | 'unbound';

async function startProduction(kind: Kind, naming: Naming) {
  const names = new PodNames();
  const nodes = await groupNodes(3);
  for (const node of nodes) names.giveAddress(node);
  const peers = nodes.map((node) => (naming === 'named' ? names.peerOf(node) : node.peer));
  const run = async (node: GroupNode, password: string, ...options: string[]) => {
    const hostname = naming === 'named' ? names.nameOf(node) : '';
    const mode =
      kind === 'group'
        ? [
            '--failover-group',
            NAME,
            '--failover-peers',
            ...peers,
            '--failover-witness',
            node.port === nodes[0]!.port ? 'no' : 'yes',
          ]
        : [
            ...['--cluster-enabled', 'yes', '--cluster-announce-hostname', hostname],
            ...['--durable-replication', kind === 'durable cluster' ? 'yes' : 'no'],
          ];
    // With a second address, the server does not know at which one it is reached.
    const bind = naming === 'unbound' ? ['--bind', node.host, node.host.replace('.3.', '.4.')] : [];
    node.password = password;
    await node.start([...mode, ...names.bindOptions(node), ...bind, '--requirepass', password, ...options]);
  };
  await Promise.all(nodes.map((node) => run(node, 'production')));
  const [first, original] = nodes as [GroupNode, GroupNode];
  if (kind === 'group') await settled(nodes);
  else {
    for (const node of nodes.slice(1))
      await node.send('CLUSTER', 'MEET', first.host, first.port, first.busPort);
    for (const node of nodes)
      await expect.poll(() => node.send('CLUSTER', 'INFO')).toContain('cluster_known_nodes:3');
    for (const node of nodes)
      await expect.poll(() => node.send('CLUSTER', 'NODES')).not.toMatch(/handshake|disconnected/);
    await original.send('CLUSTER', 'SAVECONFIG');
  }
  const keysOf = (node: GroupNode) => keysIn(node.directory, kind === 'group' ? 'group.conf' : 'nodes.conf');
  const listing = async () =>
    `${await first.send(...(kind === 'group' ? ['INFO', 'group'] : ['CLUSTER', 'NODES']))}`;
  return {
    names,
    nodes,
    original,
    run,
    keysOf,
    listing,
    /** It has the original's files, ports and configuration, at another address. */
    async clone() {
      const clone = Object.assign(await GroupNode.create(), {
        port: original.port,
        busPort: original.busPort,
      });
      original.signal('SIGSTOP');
      cpSync(original.directory, clone.directory, { recursive: true });
      original.signal('SIGCONT');
      names.giveAddress(clone, false);
      return clone;
    },
    async isIsolated(clone: GroupNode, objection: RegExp) {
      await clone.process!.logged(objection);
      await expect.poll(() => keysOf(clone)).toEqual([keyFor('staging')]);
      expect(await opensBus(clone.busPort, 'production', clone.host)).toBe(false);
      expect(await listing()).not.toContain(clone.host);
    },
  };
}

describe.each(KINDS)('a %s', (kind) => {
  test('keeps out a clone that has the name and port of its original', async () => {
    const { clone, run, isIsolated, original } = await startProduction(kind, 'named');
    const staging = await clone();
    await run(staging, 'staging');
    await isIsolated(
      staging,
      new RegExp(`may be a clone: a member hears from its ID at ${original.address}\\.`),
    );
  });
});

test.each([
  ['gossip cluster', 'bound'],
  ['gossip cluster', 'unbound'],
  ['durable cluster', 'unbound'],
] as const)(
  'a %s keeps out a clone at another %s address while the original is down',
  async (kind, naming) => {
    const { clone, run, isIsolated, original, keysOf } = await startProduction(kind, naming);
    const staging = await clone();
    await original.kill();
    await run(staging, 'staging');
    await isIsolated(
      staging,
      new RegExp(`may be a clone: the keys were stored at ${original.host} with the bus port`),
    );
    await run(original, 'new');
    await expect.poll(() => keysOf(original)).toEqual(['new', 'production'].map(keyFor));
  },
);

test.each([
  ['name', () => ['--cluster-announce-hostname', 'staging.test']],
  ['port', (port: number) => ['--cluster-announce-bus-port', `${port}`]],
])('a clone under another %s drops the keys at once', async (_, options) => {
  const { clone, run, isIsolated, original } = await startProduction('gossip cluster', 'named');
  const staging = await clone();
  await original.kill();
  await run(staging, 'staging', ...options(staging.port));
  await isIsolated(staging, /may be a clone: the keys were stored at node-\d+\.test with the bus port/);
});

test('a password that only ACL rules have keeps out a clone, but not its original at a new address', async () => {
  const { clone, run, names, nodes, original, keysOf, listing } = await startProduction(
    'gossip cluster',
    'bound',
  );
  const runWithAclFile = async (node: GroupNode, password: string) => {
    writeFileSync(join(node.directory, 'users.acl'), `user default on >${password} ~* &* +@all\n`);
    await run(node, password, '--requirepass', '', '--aclfile', 'users.acl');
  };
  const staging = await clone();
  // The clone's first round gets no answer.
  for (const node of nodes) await node.kill('SIGTERM');
  await runWithAclFile(staging, 'staging');
  for (const node of [original, nodes[0]!, nodes[2]!]) await node.start();
  await staging.process!.logged(/may be a clone: a member hears from its ID/);
  expect(await opensBus(staging.busPort, 'production', staging.host)).toBe(false);
  expect(await listing()).not.toContain(staging.host);

  await original.kill('SIGTERM');
  names.giveAddress(original);
  await runWithAclFile(original, 'new');
  await expect.poll(listing).toContain(original.address);
  expect(keysOf(original)).toEqual([keyFor('production')]);
});

test('a clone that starts while the members are down is checked when they return, also after its own restart', async () => {
  const { clone, run, isIsolated, nodes, keysOf } = await startProduction('gossip cluster', 'named');
  const staging = await clone();
  for (const node of nodes) await node.kill();
  await run(staging, 'staging');
  await staging.kill('SIGTERM');
  expect(keysOf(staging)).toEqual([keyFor('production')]);
  await run(staging, 'staging');
  for (const node of [nodes[1]!, nodes[0]!]) await node.start();
  await isIsolated(staging, /may be a clone: a member hears from its ID/);
});

test.each(KINDS)('the nodes of a %s without names or one bound address are no clones', async (kind) => {
  const { run, nodes, keysOf } = await startProduction(kind, 'unbound');
  for (const node of nodes) {
    await node.kill('SIGTERM');
    await run(node, 'new');
    await expect.poll(() => keysOf(node)[0]).toBe(keyFor('new'));
  }
  for (const node of nodes) {
    await expect.poll(() => keysOf(node)).toEqual([keyFor('new')]);
    expect(node.log).not.toContain('may be a clone');
  }
});

test('a node of a group waits until its listed name leads to its new address', async () => {
  const { run, names, nodes, original, keysOf, listing } = await startProduction('group', 'named');
  await original.kill('SIGTERM');
  names.giveAddress(original, false);
  await run(original, 'new');
  await original.process!.logged(/does not accept our password/);
  expect(keysOf(original)).toEqual([keyFor('production')]);
  expect(await listing()).not.toContain(original.host);
  names.publish(original);
  await settled(nodes);
  expect(keysOf(original)).toEqual(['new', 'production'].map(keyFor));
});
