/** A cluster that starts on the previous release, with writers that record what it acknowledges. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { expect, onTestFailed, onTestFinished } from 'vitest';
import { parseInfo } from '../../src/base/info-text.js';
import type { Certificates } from '../support/certificates.js';
import { History } from '../support/history.js';
import { freePort, KVASIR_SERVER, KvasirProcess } from '../support/kvasir-process.js';
import type { RespArgument, RespClient, RespClientOptions, RespValue } from '../support/resp-client.js';
import { releasedServer } from './releases.js';

type Version = 'release' | 'current';
/** With certificates among a node's options, its links to other nodes use TLS. */
export type Options = readonly (string | Certificates)[];

/** Each is in another third of the slots, in ascending order. */
export const LISTS = ['{b}list', '{c}list', '{a}list'] as const;
const WRITE_INTERVAL = 10;

export class Node {
  id = '';
  readonly directory = mkdtempSync(join(tmpdir(), 'kvasir-upgrade-'));
  readonly processes: KvasirProcess[] = [];
  /** For the next starts. */
  addedOptions: readonly string[] = [];
  #client: RespClient | null = null;

  private constructor(
    readonly port: number,
    readonly bus: number,
    private readonly options: readonly string[],
  ) {}

  static async create(options: Options): Promise<Node> {
    const args: string[] = [];
    for (const option of options)
      args.push(...(typeof option === 'string' ? [option] : option.memberOptions(await freePort())));
    const node = new Node(await freePort(), await freePort(), args);
    onTestFailed(() =>
      console.log(`--- port ${node.port}\n${node.processes.map(({ log }) => log).join('')}`),
    );
    onTestFinished(async () => {
      await node.stop('SIGKILL');
      rmSync(node.directory, { recursive: true });
    });
    return node;
  }

  get process(): KvasirProcess {
    return this.processes.at(-1)!;
  }

  async start(version: Version): Promise<void> {
    const options = [
      ...['--cluster-enabled', 'yes', '--cluster-port', `${this.bus}`, '--cluster-node-timeout', '3000'],
      ...['--repl-diskless-sync-delay', '0', '--enable-debug-command', 'yes', ...this.options],
      ...this.addedOptions,
    ];
    const settings = {
      port: this.port,
      program: version === 'current' ? KVASIR_SERVER : releasedServer(),
    };
    this.processes.push(await KvasirProcess.launch(this.directory, options, settings));
    await this.process.ready();
    this.#client = await this.connect();
    this.id = String(await this.send('CLUSTER', 'MYID'));
  }

  async connect(options: RespClientOptions = {}): Promise<RespClient> {
    const client = await this.process.connect(options);
    const at = this.options.indexOf('--requirepass');
    if (at >= 0) await client.send('AUTH', this.options[at + 1]!);
    return client;
  }

  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    await this.processes.at(-1)?.kill(signal);
  }

  send(...args: RespArgument[]): Promise<RespValue> {
    return this.#client!.send(...args);
  }

  async info(): Promise<Record<string, string>> {
    return parseInfo(`${await this.send('INFO')}\r\n${await this.send('CLUSTER', 'INFO')}`);
  }

  shows(fields: Record<string, unknown>): Promise<void> {
    return expect.poll(() => this.info()).toMatchObject(fields);
  }
}

export class ReleaseCluster {
  readonly #history = new History();
  /** The number of acknowledged writes, by list. */
  readonly #counts = new Map<string, number>(LISTS.map((list) => [list, 0]));
  #writers: Promise<void>[] = [];
  #isWriting = false;

  /** `shards`: each with its first primary first. */
  private constructor(readonly shards: readonly (readonly Node[])[]) {}

  /** Each shard has one node for each element of `members`, which are its options. The writers have begun. */
  static async start(shards: number, ...members: Options[]): Promise<ReleaseCluster> {
    const groups: Node[][] = [];
    for (let i = 0; i < shards; i++) {
      groups.push([]);
      for (const options of members) groups[i]!.push(await Node.create(options));
    }
    const cluster = new ReleaseCluster(groups);
    onTestFinished(() => cluster.stopWriting());
    await cluster.#form();
    await cluster.startWriting();
    return cluster;
  }

  async startWriting(): Promise<void> {
    this.#isWriting = true;
    this.#writers = LISTS.map((list) => this.#write(list));
    await this.takesWrites();
  }

  async stopWriting(): Promise<void> {
    this.#isWriting = false;
    await Promise.all(this.#writers);
  }

  get nodes(): Node[] {
    return this.shards.flat();
  }

  /** Waits for more acknowledged writes to these lists. */
  async takesWrites(lists: readonly string[] = LISTS): Promise<void> {
    const goals = lists.map((list) => [list, this.#counts.get(list)! + 5] as const);
    await expect.poll(() => goals.filter(([list, goal]) => this.#counts.get(list)! < goal)).toEqual([]);
  }

  /** Waits until all nodes are up and agree, and each replica is linked. */
  async whole(): Promise<void> {
    const viewOf = async (node: Node) => {
      const { cluster_state, master_link_status = 'up' } = await node.info();
      const lines = String(await node.send('CLUSTER', 'NODES'))
        .trimEnd()
        .split('\n');
      const roles = lines.map((line) => line.replace('myself,', '').split(' ').toSpliced(4, 4).join(' '));
      const isWell =
        cluster_state === 'ok' && master_link_status === 'up' && !/fail|handshake/.test(roles.join());
      return isWell ? roles.sort().join('\n') : `port ${node.port} is not well:\n${lines.join('\n')}`;
    };
    await expect.poll(async () => [...new Set(await Promise.all(this.nodes.map(viewOf)))]).toHaveLength(1);
  }

  /** Waits until the guarantee is in force, with every replica in sync. */
  async inForce(): Promise<void> {
    for (const shard of this.shards) {
      for (const node of shard) {
        await expect
          .poll(() => node.info())
          .toSatisfy(
            (info: Record<string, string>) =>
              info.durable_replication === 'in-force' &&
              info.durable_majority === '1' &&
              (info.durable_in_sync === '1' || info.durable_in_sync_replicas === `${shard.length - 1}`),
          );
      }
    }
  }

  /** Stops the writers. Then every acknowledged write is there, and replicas equal their primaries. */
  async verify(): Promise<void> {
    await this.takesWrites();
    await this.stopWriting();
    await this.whole();
    for (const list of LISTS) {
      const replies = await Promise.all(this.nodes.map((node) => node.send('LRANGE', list, 0, -1)));
      const copies = replies.filter((reply) => Array.isArray(reply)) as string[][];
      expect(copies.map((elements) => this.#history.faults(list, elements))).toEqual([[]]);
    }
    for (const shard of this.shards)
      await expect
        .poll(async () => new Set(await Promise.all(shard.map((node) => node.send('DEBUG', 'DIGEST')))).size)
        .toBe(1);
  }

  async #form(): Promise<void> {
    const { nodes, shards } = this;
    await Promise.all(nodes.map((node) => node.start('release')));
    const first = (shard: number) => Math.floor((shard * 16384) / shards.length);
    for (const [i, node] of nodes.entries()) await node.send('CLUSTER', 'SET-CONFIG-EPOCH', i + 1);
    for (const [i, [primary]] of shards.entries())
      await primary!.send('CLUSTER', 'ADDSLOTSRANGE', first(i), first(i + 1) - 1);
    for (const { port, bus } of nodes.slice(1))
      await nodes[0]!.send('CLUSTER', 'MEET', '127.0.0.1', port, bus);
    for (const [primary, ...replicas] of shards)
      for (const replica of replicas)
        await expect.poll(() => replica.send('CLUSTER', 'REPLICATE', primary!.id)).toBe('OK');
    await this.whole();
  }

  /** Tries the next node after any failure. */
  async #write(list: string): Promise<void> {
    for (let turn = 0; this.#isWriting; turn++) {
      const node = this.nodes[turn % this.nodes.length]!;
      const client = await node.connect({ timeoutMs: 10_000 }).catch(() => null);
      while (this.#isWriting && client !== null) {
        const element = this.#history.next(list);
        if (typeof (await client.send('RPUSH', list, element).catch(() => null)) !== 'number') break;
        this.#history.acknowledged(list, element);
        this.#counts.set(list, this.#counts.get(list)! + 1);
        await pause(WRITE_INTERVAL);
      }
      client?.close();
      await pause(WRITE_INTERVAL);
    }
  }
}
