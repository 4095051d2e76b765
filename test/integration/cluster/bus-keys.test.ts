/** The server's password changes node by node, and the bus of a cluster or a group follows. */
import { cpSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { infoRows } from '../../../src/base/info-text.js';
import { Random } from '../../simulation/random.js';
import { keyFor, keysIn, opensBus } from '../../support/bus-keys.js';
import { runCli } from '../../support/cluster-cli.js';
import { GroupNode, groupNodes, groupOptions, settled } from '../../support/group.js';

const KINDS = ['gossip cluster', 'durable cluster', 'group'] as const;
type Kind = (typeof KINDS)[number];

const PASSWORDS = ['', 'one', 'two', 'three'];

/** No node is a replica, whose login would depend on the password too. */
class Deployment {
  private constructor(
    readonly kind: Kind,
    readonly nodes: GroupNode[],
  ) {}

  static async start(kind: Kind, password: string, count = 3): Promise<Deployment> {
    const deployment = new Deployment(kind, await groupNodes(count));
    const { nodes } = deployment;
    await Promise.all(nodes.map((node) => deployment.run(node, password)));
    if (kind === 'group') await settled(nodes);
    else for (const node of nodes.slice(1)) await deployment.meet(node);
    await deployment.whole();
    return deployment;
  }

  get isGroup(): boolean {
    return this.kind === 'group';
  }

  keysOf(node: GroupNode): string[] {
    return keysIn(node.directory, this.isGroup ? 'group.conf' : 'nodes.conf');
  }

  async run(node: GroupNode, password: string, peers = this.nodes): Promise<void> {
    await node.kill('SIGTERM');
    node.password = password || null;
    const mode = this.isGroup
      ? groupOptions(peers, '--failover-witness', node === this.nodes[0] ? 'no' : 'yes')
      : ['--cluster-enabled', 'yes', '--durable-replication', this.kind === 'durable cluster' ? 'yes' : 'no'];
    await node.start([
      ...mode,
      '--appendonly',
      'yes',
      '--cluster-node-timeout',
      '3000',
      '--requirepass',
      password,
    ]);
  }

  async set(node: GroupNode, password: string): Promise<void> {
    expect(await node.send('CONFIG', 'SET', 'requirepass', password)).toBe('OK');
    node.password = password || null;
  }

  async meet(node: GroupNode, member = this.nodes[0]!): Promise<void> {
    expect(await node.send('CLUSTER', 'MEET', member.host, member.port, member.busPort)).toBe('OK');
  }

  async idOf(node: GroupNode): Promise<string> {
    return this.isGroup ? (await node.info()).group_node_id! : `${await node.send('CLUSTER', 'MYID')}`;
  }

  /** In a cluster, a message gets from each node to every other. In a group, each node has a leader and sees all as up. */
  async whole(): Promise<void> {
    const { nodes } = this;
    for (const node of nodes) {
      if (this.isGroup) {
        const view = async () => {
          const info = await node.info();
          return [info.group_majority, ...infoRows(info, 'group_node').map(([, row]) => row.health)];
        };
        await expect.poll(view).toEqual(['1', ...nodes.map(() => 'up')]);
        continue;
      }
      for (const sender of nodes.filter((one) => one !== node)) {
        const subscriber = await node.connect();
        await subscriber.send('SUBSCRIBE', sender.address);
        let hasArrived = false;
        const arrived = subscriber.readReply().then(() => {
          hasArrived = true;
        });
        await expect.poll(() => sender.send('PUBLISH', sender.address, '').then(() => hasArrived)).toBe(true);
        await arrived;
        subscriber.close();
      }
    }
  }

  /** Waits until only this password opens the bus of any node. */
  async hasOnly(password: string): Promise<void> {
    for (const node of this.nodes) {
      await expect.poll(() => this.keysOf(node)).toEqual([keyFor(password)]);
      const opened = await Promise.all(PASSWORDS.map((one) => opensBus(node.busPort, one)));
      expect(PASSWORDS.filter((_, i) => opened[i])).toEqual([password]);
      expect(await node.info()).not.toHaveProperty('bus_old_password_members');
    }
    await this.whole();
  }
}

describe.each(KINDS)('a %s', (kind) => {
  const seed = Number(process.env.KVASIR_SEED ?? KINDS.indexOf(kind));

  test(`gets, changes and loses its password in any order of nodes (seed ${seed})`, async () => {
    const random = new Random(seed);
    const deployment = await Deployment.start(kind, '');
    const { nodes } = deployment;
    const change = async (node: GroupNode, password: string) => {
      await (random.chance(0.4) ? deployment.run(node, password) : deployment.set(node, password));
      await deployment.whole();
    };
    for (const password of ['one', 'two', '']) {
      for (let detour = random.below(3); detour > 0; detour--)
        await change(random.pick(nodes), random.pick(PASSWORDS));
      for (const node of random.sample(nodes, nodes.length)) await change(node, password);
      await deployment.hasOnly(password);
    }
  });

  test('names a dead member, for which a former password stays valid but admits no new node', async () => {
    const deployment = await Deployment.start(kind, 'one');
    const dead = deployment.nodes.pop()!;
    const [first] = deployment.nodes as [GroupNode];
    const id = await deployment.idOf(dead);
    await dead.kill();
    for (const node of deployment.nodes) await deployment.set(node, 'two');
    await expect
      .poll(async () => (await first.info()).bus_old_password_members)
      .toBe(`${id}@${dead.address}`);
    await first.process!.logged(new RegExp(`stays valid for ${id}@${dead.address}\\. .* FORGET`));
    expect(await opensBus(first.busPort, 'one')).toBe(true);
    const client = await first.connect();
    expect(await client.send('AUTH', 'one')).toMatchObject({ message: expect.stringMatching(/^WRONGPASS/) });
    if (!deployment.isGroup) {
      const { stdout } = await runCli(['check', first.address, '-a', 'two']);
      expect(stdout).toContain(`${dead.address} keeps a former password of the bus valid`);
    }

    const stranger = await GroupNode.create();
    await deployment.run(stranger, 'one');
    if (!deployment.isGroup) await deployment.meet(stranger);
    await first.process!.logged(/it is no member, and has only a former password/);
    const listing = `${await first.send(...(deployment.isGroup ? ['INFO', 'group'] : ['CLUSTER', 'NODES']))}`;
    expect(listing).not.toContain(`${stranger.port}`);
    await stranger.kill();

    await expect.poll(() => first.send(deployment.isGroup ? 'GROUP' : 'CLUSTER', 'FORGET', id)).toBe('OK');
    await deployment.hasOnly('two');
  });
});

test('two nodes that swap their passwords keep both keys', async () => {
  const deployment = await Deployment.start('gossip cluster', 'one', 2);
  const [first, second] = deployment.nodes as [GroupNode, GroupNode];
  await deployment.set(first, 'two');
  await first.kill();
  await deployment.set(second, 'two');
  await second.kill();
  await Promise.all([deployment.run(first, 'one'), deployment.run(second, 'two')]);
  for (const node of deployment.nodes) await node.process!.logged(/former password of the bus stays valid/);
  expect(deployment.nodes.map((node) => deployment.keysOf(node))).toEqual([
    ['one', 'two'].map(keyFor),
    ['two', 'one'].map(keyFor),
  ]);
  await deployment.whole();
});

test('a member that has a former password meets no new node with it', async () => {
  const deployment = await Deployment.start('gossip cluster', 'one', 2);
  const [first, dead] = deployment.nodes as [GroupNode, GroupNode];
  await dead.kill();
  await deployment.set(first, 'two');
  const stranger = await GroupNode.create();
  await deployment.run(stranger, 'one');
  await deployment.meet(first, stranger);
  await first.process!.logged(/Clusterbus handshake timeout/);
  expect(await first.send('CLUSTER', 'NODES')).not.toContain(await deployment.idOf(stranger));
});

test('nodes that have only hashes start with their stored keys, from the users that they have saved', async () => {
  const deployment = await Deployment.start('gossip cluster', 'one', 2);
  for (const node of deployment.nodes) {
    const aclfile = join(node.directory, 'users.acl');
    writeFileSync(aclfile, '');
    await node.kill();
    await node.start([...node.options, '--aclfile', aclfile]);
    await node.send('ACL', 'SETUSER', 'default', 'resetpass', '>two');
    node.password = 'two';
    await node.process!.logged(/admits no new member.*requirepass or primaryauth/);
    await node.kill();
    await node.start([...node.options, '--requirepass', '']);
    await deployment.whole();
  }
  for (const node of deployment.nodes) await deployment.set(node, 'two');
  await deployment.hasOnly('two');
});

test('the keys are private, follow `dir`, and go with cluster-bus-password; a file that fails only warns', async () => {
  const deployment = await Deployment.start('gossip cluster', 'one', 1);
  const [node] = deployment.nodes as [GroupNode];
  const path = join(node.directory, 'nodes.conf.keys');
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(readFileSync(join(node.directory, 'nodes.conf'), 'latin1')).not.toContain(keyFor('one'));

  writeFileSync(path, '\0\0\0');
  await node.kill();
  await node.start([...node.options, '--enable-protected-configs', 'yes']);
  expect(node.log).toContain('nodes.conf.keys is damaged');
  await deployment.hasOnly('one');

  rmSync(path);
  mkdirSync(path);
  await deployment.set(node, 'two');
  await node.process!.logged(/Could not rename .*nodes.conf.keys/);
  expect(await opensBus(node.busPort, 'two')).toBe(true);

  const moved = join(node.directory, 'moved');
  mkdirSync(moved);
  expect(await node.send('CONFIG', 'SET', 'dir', moved, 'appendonly', 'no')).toBe('OK');
  await expect.poll(() => keysIn(moved)).toEqual([keyFor('two')]);
  await node.send('CONFIG', 'SET', 'cluster-bus-password', 'three');
  expect(() => keysIn(moved)).toThrow('ENOENT');
  expect([await opensBus(node.busPort, 'two'), await opensBus(node.busPort, 'three')]).toEqual([false, true]);
});

test('no password is a key again after a release that ignores the keys, but not after a crash', async () => {
  const deployment = await Deployment.start('gossip cluster', '', 2);
  const [node, other] = deployment.nodes as [GroupNode, GroupNode];
  const path = join(node.directory, 'nodes.conf');
  for (const one of deployment.nodes) await deployment.set(one, 'one');
  await expect.poll(() => readFileSync(path, 'latin1')).toContain(' busPassword 1');
  await node.kill();
  await other.kill();
  await deployment.run(node, 'one');
  expect(await opensBus(node.busPort, '')).toBe(false);

  await node.kill();
  writeFileSync(path, readFileSync(path, 'latin1').replace(' busPassword 1', ''), 'latin1');
  await node.start();
  expect(deployment.keysOf(node)).toEqual(['one', ''].map(keyFor));
  expect(await opensBus(node.busPort, '')).toBe(true);
});

test.each(['gossip cluster', 'group'] as const)(
  'in a %s, a copied directory keeps its stored keys only with a password that it had',
  async (kind) => {
    const deployment = await Deployment.start(kind, 'one');
    const [, original, dead] = deployment.nodes as [GroupNode, GroupNode, GroupNode];
    await dead.kill();
    await deployment.set(original, 'two');
    await original.kill();
    for (const [password, kept] of [
      ['three', ['three']],
      ['two', ['two', 'one']],
    ] as const) {
      const copy = await GroupNode.create();
      cpSync(original.directory, copy.directory, { recursive: true });
      await deployment.run(copy, password);
      expect(deployment.keysOf(copy)).toEqual(kept.map(keyFor));
      expect(await opensBus(copy.busPort, 'one')).toBe(kept.length > 1);
      expect(copy.log.includes('may be a clone')).toBe(kept.length === 1);
      await copy.kill();
    }
  },
);

test('nodes that have only hashes keep the key of a cluster-bus-password that is removed', async () => {
  const deployment = await Deployment.start('gossip cluster', 'one', 2);
  for (const node of deployment.nodes) {
    await node.send('CONFIG', 'SET', 'cluster-bus-password', 'one', 'requirepass', '');
    node.password = null;
    await node.send('ACL', 'SETUSER', 'default', '>two');
    node.password = 'two';
    expect(await node.send('CONFIG', 'SET', 'cluster-bus-password', '')).toBe('OK');
    expect(deployment.keysOf(node)).toEqual([keyFor('one')]);
  }
  await deployment.whole();
});

async function startWithFixture(fixture: string, password: string, ...options: string[]): Promise<GroupNode> {
  const node = await GroupNode.create();
  cpSync(new URL(`../../fixtures/${fixture}`, import.meta.url), node.directory, { recursive: true });
  await node.start(['--cluster-enabled', 'yes', '--requirepass', password, ...options]);
  return node;
}

test.each(['bus-keys-format-1', 'release-0.10.0/bus-keys', 'bus-keys-format-2'])(
  'the keys of %s open the bus',
  async (fixture) => {
    const node = await startWithFixture(fixture, 'two');
    const opened = await Promise.all(PASSWORDS.map((password) => opensBus(node.busPort, password)));
    expect(opened).toEqual([true, true, true, false]);
    expect(node.log).not.toContain('damaged');
  },
);

test('a password that is not in the file keeps only keys that were stored with a name and port', async () => {
  const old = await startWithFixture('release-0.10.0/bus-keys', 'three');
  expect(old.log).toContain('the keys were stored without a name and port');
  expect(keysIn(old.directory)).toEqual([keyFor('three')]);
  const node = await startWithFixture('bus-keys-format-2', 'three', '--cluster-announce-bus-port', '35947');
  expect(await opensBus(node.busPort, 'one')).toBe(true);
});
