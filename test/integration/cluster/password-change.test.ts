/** The steps of "Change a password" in docs/guides/security.md, while a client writes to every shard. */
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { keyFor, keysIn } from '../../support/bus-keys.js';
import { type GroupNode, groupNodes, NAME, settled } from '../../support/group.js';
import { PodNames } from '../../support/pod-names.js';
import { RespClient, RespError } from '../../support/resp-client.js';

const KINDS = ['group', 'durable cluster', 'gossip cluster'] as const;
type Kind = (typeof KINDS)[number];

/** In slots 3300 and 15495. */
const KEYS = ['b', 'a'];

/** Where the default user's password is. The line in an ACL file has a rule of its own, which must last. */
type Source = 'requirepass' | 'requirepass and an ACL file' | 'an ACL file';

/** A group of three, or two shards with a replica each. Every node has a name and an address of its own. */
class Deployment {
  /** Without the node that is restarting. */
  readonly serving: Set<GroupNode>;

  private constructor(
    readonly kind: Kind,
    readonly nodes: readonly GroupNode[],
    private readonly names: PodNames,
    private readonly source: Source,
  ) {
    this.serving = new Set(nodes);
  }

  static async start(kind: Kind, source: Source, prepare?: (node: GroupNode) => void): Promise<Deployment> {
    const names = new PodNames();
    const nodes = await groupNodes(kind === 'group' ? 3 : 4);
    const deployment = new Deployment(kind, nodes, names, source);
    for (const node of nodes) {
      names.giveAddress(node);
      node.password = 'old';
      node.config = join(node.directory, 'kvasir.conf');
      deployment.configure(node, 'old');
      prepare?.(node);
    }
    await Promise.all(nodes.map((node) => deployment.#run(node)));
    if (kind !== 'group') await deployment.#formCluster();
    await deployment.whole();
    return deployment;
  }

  /** A group's replicas log in with `requirepass` unless `primaryauth` is set. */
  configure(node: GroupNode, password: string, valid = [password]): void {
    const { kind, source } = this;
    const line = `user default on ${valid.map((one) => `>${one}`).join(' ')} ~* &* +@all`;
    const lines = [
      source === 'an ACL file' ? '' : `requirepass ${password}`,
      kind === 'group' && source !== 'an ACL file' ? '' : `primaryauth ${password}`,
      source !== 'requirepass' ? 'aclfile users.acl' : valid.length > 1 ? line : '',
    ];
    writeFileSync(node.config!, `${lines.join('\n')}\n`);
    if (source !== 'requirepass') writeFileSync(join(node.directory, 'users.acl'), `${line} -flushall\n`);
  }

  #run(node: GroupNode): Promise<void> {
    const { names } = this;
    const mode =
      this.kind === 'group'
        ? ['--failover-group', NAME, '--failover-peers', ...this.nodes.map((one) => names.peerOf(one))]
        : [
            ...['--cluster-enabled', 'yes', '--cluster-announce-hostname', names.nameOf(node)],
            ...['--durable-replication', this.kind === 'durable cluster' ? 'yes' : 'no'],
          ];
    return node.start([
      ...mode,
      ...names.bindOptions(node),
      '--appendonly',
      'yes',
      '--repl-diskless-sync-delay',
      '0',
    ]);
  }

  async #formCluster(): Promise<void> {
    const [first, second, ...replicas] = this.nodes as [GroupNode, GroupNode, ...GroupNode[]];
    for (const node of this.nodes.slice(1))
      await node.send('CLUSTER', 'MEET', first.host, first.port, first.busPort);
    for (const node of this.nodes)
      await expect.poll(() => node.send('CLUSTER', 'INFO')).toContain('cluster_known_nodes:4');
    await expect.poll(() => first.send('CLUSTER', 'ADDSLOTSRANGE', 0, 8191)).toBe('OK');
    await expect.poll(() => second.send('CLUSTER', 'ADDSLOTSRANGE', 8192, 16_383)).toBe('OK');
    for (const [i, replica] of replicas.entries()) {
      const id = `${await this.nodes[i]!.send('CLUSTER', 'MYID')}`;
      await expect.poll(() => replica.send('CLUSTER', 'REPLICATE', id)).toBe('OK');
    }
  }

  /** Every node is up, and every replica has logged in and is in sync. */
  async whole(): Promise<void> {
    if (this.kind === 'group') return void (await settled(this.nodes));
    for (const node of this.nodes) {
      await expect.poll(() => node.send('CLUSTER', 'INFO')).toContain('cluster_state:ok');
      const lines = async () => `${await node.send('CLUSTER', 'NODES')}`;
      await expect.poll(lines).not.toMatch(/fail|disconnected|handshake|noaddr/);
      for (const { address } of this.nodes) await expect.poll(lines).toContain(` ${address}@`);
      const isLinked = async () => {
        const info = await node.info();
        if (info.role === 'slave') return info.master_link_status === 'up';
        return this.kind === 'gossip cluster'
          ? info.slave0?.includes('online')
          : info.durable_in_sync_replicas === '1';
      };
      await expect.poll(isLinked).toBe(true);
    }
  }

  /** A primary hands over first, as in `kvasir cluster restart`. A group's primary does so when it is stopped. */
  async restart(node: GroupNode, moves: boolean): Promise<void> {
    if (this.kind !== 'group' && (await node.info()).role === 'master') {
      const replica = this.nodes[(this.nodes.indexOf(node) + 2) % 4]!;
      expect(await replica.send('CLUSTER', 'FAILOVER')).toBe('OK');
      await expect.poll(async () => (await node.info()).role).toBe('slave');
      await this.whole();
    }
    this.serving.delete(node);
    await node.kill('SIGTERM');
    if (moves) this.names.giveAddress(node);
    await this.#run(node);
    await this.whole();
    this.serving.add(node);
  }

  async hasOnlyNewPassword(): Promise<void> {
    for (const node of this.nodes) {
      const file = this.kind === 'group' ? 'group.conf' : 'nodes.conf';
      await expect.poll(() => keysIn(node.directory, file)).toEqual([keyFor('new')]);
      expect(await node.send('AUTH', 'old')).toMatchObject({ message: expect.stringMatching(/^WRONGPASS/) });
      expect(node.log).not.toMatch(/WRONGPASS|may be a clone|A restart will undo/);
      if (this.source !== 'requirepass') expect(`${await node.send('ACL', 'LIST')}`).toContain('-flushall');
    }
  }
}

/** Counts up a key, on short connections so that it keeps logging in. It tries the next node after a redirect or a close. */
class Writer {
  password = 'old';
  #acknowledged = 0;
  #unanswered = 0;
  #value = 0;
  readonly #errors: string[] = [];
  #isStopped = false;
  readonly #ended: Promise<void>;

  constructor(
    private readonly deployment: Deployment,
    private readonly key: string,
  ) {
    this.#ended = this.#run();
    onTestFinished(() => this.#stop());
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      for (const node of [...this.deployment.serving]) {
        const client = await RespClient.connect({ host: node.host, port: node.port }).catch(() => null);
        if (client !== null)
          await this.#write(client)
            .catch(() => this.#unanswered++)
            .finally(() => client.close());
      }
    }
  }

  async #write(client: RespClient): Promise<void> {
    const login = await client.send('AUTH', this.password);
    if (login instanceof RespError) this.#errors.push(login.message);
    for (let i = 0; i < 50; i++) {
      const reply = await client.send('INCR', this.key);
      if (reply instanceof RespError) {
        if (!/^(MOVED|REDIRECT|READONLY)/.test(reply.message)) this.#errors.push(reply.message);
        return;
      }
      if (Number(reply) <= this.#value) this.#errors.push(`${reply} follows ${this.#value}`);
      this.#value = Number(reply);
      this.#acknowledged++;
    }
  }

  /** Waits for writes on a new connection. */
  async advances(): Promise<void> {
    const before = this.#acknowledged;
    await expect.poll(() => this.#acknowledged).toBeGreaterThan(before + 100);
  }

  #stop(): Promise<void> {
    this.#isStopped = true;
    return this.#ended;
  }

  async finish(): Promise<void> {
    await this.advances();
    await this.#stop();
    expect([...new Set(this.#errors)]).toEqual([]);
    expect(this.#value).toBeLessThanOrEqual(this.#acknowledged + this.#unanswered);
  }
}

async function underLoad(deployment: Deployment) {
  const writers = KEYS.map((key) => new Writer(deployment, key));
  const advance = () => Promise.all(writers.map((writer) => writer.advances()));
  await advance();
  return {
    async onEachNode(step: (node: GroupNode) => Promise<unknown>) {
      for (const node of deployment.nodes) {
        await step(node);
        await advance();
      }
    },
    async switchClients() {
      for (const client of [...writers, ...deployment.nodes]) client.password = 'new';
      await advance();
    },
    async finish() {
      for (const writer of writers) await writer.finish();
      await deployment.hasOnlyNewPassword();
    },
  };
}

describe.each(KINDS)('the password of a %s changes without an outage', (kind) => {
  test.each(['requirepass', 'requirepass and an ACL file', 'an ACL file'] as const)(
    'in %s by commands, and lasts when the nodes come back at new addresses',
    async (source) => {
      const addEmptyAclFile = ({ directory, config }: GroupNode) => {
        writeFileSync(join(directory, 'users.acl'), '');
        appendFileSync(config!, 'aclfile users.acl\n');
      };
      const deployment = await Deployment.start(
        kind,
        source,
        source === 'requirepass' ? addEmptyAclFile : undefined,
      );
      const load = await underLoad(deployment);
      const sendToAll = (command: string) =>
        load.onEachNode(async (node) => {
          expect(await node.send(...command.split(' '))).toBe('OK');
          // The replicas log in again.
          await node.send('CLIENT', 'KILL', 'TYPE', 'replica');
          await deployment.whole();
        });
      await sendToAll('ACL SETUSER default >new');
      await load.switchClients();
      const removal = source === 'an ACL file' ? 'ACL SETUSER default <old' : 'CONFIG SET requirepass new';
      for (const command of ['CONFIG SET primaryauth new', removal, 'CONFIG REWRITE'])
        await sendToAll(command);
      await deployment.hasOnlyNewPassword();
      await load.onEachNode((node) => deployment.restart(node, true));
      await load.finish();
    },
  );

  test.each([
    ['requirepass', 'their old'],
    ['requirepass', 'new'],
    ['requirepass and an ACL file', 'their old'],
    ['requirepass and an ACL file', 'new'],
    ['an ACL file', 'new'],
  ] as const)('in %s by rolling restarts at %s addresses', async (source, addresses) => {
    const deployment = await Deployment.start(kind, source);
    const load = await underLoad(deployment);
    const restartAll = (password: string, valid?: string[]) =>
      load.onEachNode((node) => {
        deployment.configure(node, password, valid);
        return deployment.restart(node, addresses === 'new');
      });
    await restartAll('old', ['old', 'new']);
    await load.switchClients();
    await restartAll('new', ['old', 'new']);
    await restartAll('new');
    await load.finish();
  });
});
