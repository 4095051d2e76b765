/**
 * A cluster whose nodes can be killed, stopped, partitioned and healed. It has two shards of a primary and a
 * replica, and a third primary that only provides a majority. Acknowledged writes reach the nodes' files,
 * which is enough because only processes die, not the machine.
 */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseInfo } from '../../src/base/info-text.js';
import { History } from './history.js';
import { freePort, KvasirProcess } from './kvasir-process.js';
import { Network } from './relays.js';
import { infoField, until as untilTime } from './replication.js';
import type { RespArgument, RespClient, RespValue } from './resp-client.js';

/** With a shorter timeout, nodes that are only waiting for a CPU would be marked as failed. */
const NODE_TIMEOUT = 2000;
/** Shards by the indices of their nodes. */
const SHARDS = [
  { nodes: [0, 1], slots: [0, 5500] },
  { nodes: [2, 3], slots: [5501, 11000] },
  { nodes: [4], slots: [11001, 16383] },
] as const;
const ENDS = ['success', 'failed', 'cancelled'];
const ANSWER_MS = 3000;
/** The timeout of waits, in ms. It allows for a loaded test machine. */
const PATIENCE = 45_000;

/** Polls for up to PATIENCE ms. */
export const until = <T>(what: string, read: () => Promise<T>, good: (value: T) => boolean) =>
  untilTime(what, read, good, PATIENCE);

export interface Migration {
  name: string;
  state: string;
  message: string;
}

export class FaultyNode {
  id = '';
  #process: KvasirProcess | null = null;
  #client: RespClient | null = null;
  /** The output of this node's earlier processes. */
  #before = '';
  stopped = false;
  down = false;

  constructor(
    readonly name: string,
    readonly port: number,
    /** The relay ports by which other nodes reach this node. */
    readonly relayed: { port: number; bus: number },
    private readonly directory: string,
    private readonly options: readonly string[],
  ) {}

  get log(): string {
    return this.#before + (this.#process?.log ?? '');
  }

  get running(): boolean {
    return !this.stopped && !this.down;
  }

  async start(): Promise<void> {
    this.#before = this.log;
    this.#process = await KvasirProcess.launch(this.directory, this.options, { port: this.port });
    await this.#process.ready();
    this.down = false;
  }

  async kill(): Promise<void> {
    this.down = true;
    this.stopped = false;
    this.#client = null;
    await this.#process?.kill();
  }

  stop(): void {
    this.stopped = true;
    process.kill(this.#process!.pid, 'SIGSTOP');
  }

  resume(): void {
    this.stopped = false;
    process.kill(this.#process!.pid, 'SIGCONT');
  }

  connect(): Promise<RespClient> {
    return this.#process!.connect({ timeoutMs: ANSWER_MS });
  }

  async send(...args: RespArgument[]): Promise<RespValue> {
    this.#client ??= await this.#process!.connect({ timeoutMs: PATIENCE });
    return this.#client.send(...args);
  }

  async ask(...args: RespArgument[]): Promise<string> {
    return String(await this.send(...args));
  }

  async infoField(name: string): Promise<string> {
    await this.send('PING');
    return (await infoField(this.#client!, name)) ?? '';
  }

  /** The node's slot migrations, newest first. */
  async migrations(): Promise<Migration[]> {
    const rows = (await this.send('CLUSTER', 'GETSLOTMIGRATIONS')) as string[][];
    return rows.map((row) => {
      const field = (name: string) => row[row.indexOf(name) + 1]!;
      return { name: field('name'), state: field('state'), message: field('message') };
    });
  }

  async busy(): Promise<boolean> {
    return (await this.migrations()).some(({ state }) => !ENDS.includes(state));
  }
}

/** A line of CLUSTER NODES. */
interface Line {
  id: string;
  flags: string;
  primary: string;
  epoch: string;
  slots: string[];
}

export class FaultyCluster {
  readonly network = new Network();
  readonly nodes: FaultyNode[] = [];
  readonly #directory = mkdtempSync(join(tmpdir(), 'kvasir-faults-'));

  static async start(): Promise<FaultyCluster> {
    const cluster = new FaultyCluster();
    try {
      await cluster.#begin();
      return cluster;
    } catch (error) {
      await cluster.end();
      throw error;
    }
  }

  async end(): Promise<void> {
    for (const node of this.nodes) await node.kill();
    this.network.close();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  async #begin(): Promise<void> {
    for (let i = 0; i < 5; i++) this.nodes.push(await this.#node(i));
    await Promise.all(this.nodes.map((node) => node.start()));
    const [first, ...others] = this.nodes as [FaultyNode, ...FaultyNode[]];
    for (const [i, node] of this.nodes.entries()) {
      node.id = await node.ask('CLUSTER', 'MYID');
      await node.send('CLUSTER', 'SET-CONFIG-EPOCH', i + 1);
    }
    const known = async (node: FaultyNode, id: string) => {
      const line = (await node.ask('CLUSTER', 'NODES')).split('\n').find((one) => one.startsWith(id));
      return line !== undefined && !line.includes('handshake');
    };
    for (const node of others) {
      // Repeats MEET, because a handshake can time out on a loaded machine.
      await until(
        'a handshake',
        async () => {
          if (await known(first, node.id)) return true;
          await first.send('CLUSTER', 'MEET', '127.0.0.1', node.relayed.port, node.relayed.bus);
          return false;
        },
        (done) => done,
      );
    }
    for (const node of this.nodes) {
      for (const { id } of this.nodes) {
        await until(
          'acquaintance',
          () => known(node, id),
          (done) => done,
        );
      }
    }
    for (const { nodes, slots } of SHARDS) {
      const [primary, replica] = nodes.map((i) => this.nodes[i]!);
      await primary!.send('CLUSTER', 'ADDSLOTSRANGE', ...slots);
      if (replica === undefined) continue;
      await until(
        'a primary that can be followed',
        () => replica.ask('CLUSTER', 'REPLICATE', primary!.id),
        (reply) => reply === 'OK',
      );
    }
    await this.whole();
  }

  async #node(i: number): Promise<FaultyNode> {
    const name = `node ${i}`;
    const address = `127.0.0.${i + 11}`;
    const [port, bus] = [await freePort(), await freePort()];
    const relayed = { port: await this.network.relay(name, port), bus: await this.network.relay(name, bus) };
    this.network.name(address, name);
    const options = [
      ...['--cluster-enabled', 'yes', '--cluster-config-file', `nodes-${i}.conf`],
      ...['--cluster-port', `${bus}`, '--cluster-node-timeout', `${NODE_TIMEOUT}`],
      ...['--cluster-announce-ip', '127.0.0.1', '--cluster-announce-port', `${relayed.port}`],
      ...['--cluster-announce-bus-port', `${relayed.bus}`, '--bind-source-addr', address],
      ...[
        '--cluster-manual-failover-timeout',
        '1000',
        '--repl-timeout',
        '3',
        '--repl-ping-replica-period',
        '1',
      ],
      ...['--appendonly', 'yes', '--appendfsync', 'no', '--appenddirname', `aof-${i}`],
      ...[
        '--dbfilename',
        `dump-${i}.rdb`,
        '--repl-diskless-sync-delay',
        '0',
        '--enable-debug-command',
        'yes',
      ],
    ];
    return new FaultyNode(name, port, relayed, this.#directory, options);
  }

  byPort(port: number): FaultyNode | undefined {
    return this.nodes.find(({ relayed }) => relayed.port === port);
  }

  // ------------------------------------------------------------------ roles

  /**
   * Returns a shard's current primary and replica. Nodes can change shards: a returning primary that has lost
   * all its slots replicates the node that took its last slot, and a surplus replica migrates.
   */
  async shard(which: 0 | 1): Promise<{ primary: FaultyNode; replica: FaultyNode }> {
    const lines = await this.#lines(this.nodes[4]!);
    const [first] = SHARDS[which].slots;
    const lead = lines.find(({ slots }) => slots.some((range) => range.split('-')[0] === `${first}`))!;
    const follower = lines.find(({ primary }) => primary === lead.id)!;
    const node = (id: string) => this.nodes.find((one) => one.id === id)!;
    return { primary: node(lead.id), replica: node(follower.id) };
  }

  /** The shard that owns the slot. */
  async shardOf(slot: number): Promise<0 | 1> {
    const ranges = (await this.nodes[4]!.send('CLUSTER', 'SLOTS')) as [number, number, [string, number]][];
    const port = ranges.find(([first, last]) => slot >= first && slot <= last)![2][1];
    return this.byPort(port) === (await this.shard(0)).primary ? 0 : 1;
  }

  // ------------------------------------------------------------------ recovery

  async heal(): Promise<void> {
    this.network.heal();
    this.network.release();
    for (const node of this.nodes) {
      if (node.stopped) node.resume();
      if (node.down) await node.start();
    }
    for (const node of this.nodes) {
      for (const hook of ['PREVENT-PAUSE', 'PREVENT-FAILOVER']) {
        await node.send('DEBUG', 'SLOTMIGRATION', hook, '0');
      }
    }
  }

  /** Waits until all nodes agree, both shards have a connected replica, and no migration is running. */
  async whole(): Promise<void> {
    const views = () => Promise.all(this.nodes.map((node) => this.#view(node)));
    const what = 'a whole cluster';
    await until(what, views, (all) => new Set(all).size === 1 && sound(all[0]!));
    for (const shard of [0, 1] as const) {
      const { replica } = await this.shard(shard);
      await until(
        'a replica that follows',
        () => replica.infoField('master_link_status'),
        (status) => status === 'up',
      );
    }
    for (const node of this.nodes) {
      await until(
        `no migration of ${node.name} under way`,
        async () => JSON.stringify((await node.migrations()).filter(({ state }) => !ENDS.includes(state))),
        (rest) => rest === '[]',
      );
    }
  }

  async #lines(node: FaultyNode): Promise<Line[]> {
    const lines = (await node.ask('CLUSTER', 'NODES')).trimEnd().split('\n');
    return lines.map((line) => {
      const [id, , flags, primary, , , epoch, , ...slots] = line.split(' ') as [string, ...string[]];
      return { id, flags: flags!.replace('myself,', ''), primary: primary!, epoch: epoch!, slots };
    });
  }

  /** Roles, epochs and slots as the node sees them, and its state. */
  async #view(node: FaultyNode): Promise<string> {
    const state = parseInfo(await node.ask('CLUSTER', 'INFO')).cluster_state!;
    const seen = (await this.#lines(node)).map(({ id, flags, primary, epoch, slots }) =>
      [id, flags, primary, epoch, ...slots].join(' '),
    );
    return [state, ...seen.sort()].join('\n');
  }

  /** Waits until the running nodes see `victim` as failed, and `successor`, if given, as a primary. */
  async missed(victim: FaultyNode, successor: FaultyNode | null): Promise<void> {
    for (const node of this.nodes) {
      if (node === victim || !node.running) continue;
      const seen = () => node.ask('CLUSTER', 'NODES');
      const failed = new RegExp(`^${victim.id} \\S+ (\\S+,)?fail `, 'm');
      const leads = new RegExp(`^${successor?.id} \\S+ (myself,)?master `, 'm');
      await until(
        `${victim.name} missed by ${node.name}`,
        seen,
        (text) => failed.test(text) && (successor === null || leads.test(text)),
      );
    }
  }
}

/** Whether the view has three primaries, a replica for each of two of them, and no failed node. */
function sound(view: string): boolean {
  const [state, ...lines] = view.split('\n');
  const fields = lines.map((line) => line.split(' '));
  const flags = fields.map(([, one]) => one).sort();
  const followed = new Set(fields.map(([, , primary]) => primary).filter((id) => id !== '-'));
  return state === 'ok' && flags.join() === 'master,master,master,slave,slave' && followed.size === 2;
}

/** Appends to lists one element at a time, following redirects. */
export class Writers {
  readonly history = new History();
  readonly #running: Promise<void>[];
  #over = false;

  constructor(
    private readonly cluster: FaultyCluster,
    lists: readonly string[],
    start: FaultyNode,
    /** The number of replicas that must acknowledge a write. */
    private readonly copies: number,
  ) {
    this.#running = lists.map((list) => this.#run(list, start));
  }

  async end(): Promise<void> {
    this.#over = true;
    await Promise.all(this.#running);
  }

  async #run(list: string, start: FaultyNode): Promise<void> {
    const clients = new Map<FaultyNode, RespClient>();
    let node = start;
    while (!this.#over) {
      const element = this.history.next(list);
      try {
        const client = clients.get(node) ?? (await node.connect());
        clients.set(node, client);
        const reply = await client.send('RPUSH', list, element);
        if (typeof reply === 'number') {
          const copies = this.copies === 0 ? 0 : Number(await client.send('WAIT', this.copies, 300));
          if (copies >= this.copies) this.history.acknowledged(list, element);
        } else {
          node = this.#elsewhere(node, String(reply));
        }
      } catch {
        clients.get(node)?.close();
        clients.delete(node);
        node = this.#elsewhere(node, '');
      }
      // Pauses to limit the load on the machine.
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
    for (const client of clients.values()) client.close();
  }

  #elsewhere(node: FaultyNode, reply: string): FaultyNode {
    const port = Number(/MOVED \d+ \S*:(\d+)/.exec(reply)?.[1]);
    const { nodes } = this.cluster;
    return this.cluster.byPort(port) ?? nodes[(nodes.indexOf(node) + 1) % nodes.length]!;
  }
}
