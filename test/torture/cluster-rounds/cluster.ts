/** The nodes of a cluster round (round.ts), across their restarts, and a log of their events. */

import { appendFileSync, cpSync, mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { FaultyDisk } from '../../support/faulty-disk.js';
import { addHost, createRouter, nodeAddress, onHost, PORT } from '../../support/namespaces.js';
import { type RespArgument, RespError } from '../../support/resp-client.js';
import { addExpiringKeys } from '../expiring-stop.js';
import { eventually, Finding, ServerProcess } from '../walk/process.js';
import { type Event, eventsInLog } from './excuses.js';
import { isDurable, type Plan, type RoundSettings } from './plan.js';

/** Each shard's initial slots, and a key whose slot never leaves that shard. */
export const SHARDS = [
  { first: 0, last: 5460, key: '{b}barrier' },
  { first: 5461, last: 10_922, key: '{c}barrier' },
  { first: 10_923, last: 16_383, key: '{a}barrier' },
] as const;

/** Of the keys that expire while a node stops. */
export const EXPIRING_PREFIX = 'expiring:';

/** By shard, the key that stays in it. The last ones move to the shards that a round adds (resize.ts). */
export const BARRIER_KEYS = [...SHARDS.map(({ key }) => key), '{d}barrier', '{e}barrier'];

const COPY_PATIENCE_MS = 10_000;

export class Node {
  id = '';
  /** Every run of the server, oldest first. */
  readonly processes: ServerProcess[] = [];
  /** Whether a fault has stalled or stopped this node. */
  busy = false;
  isWitness = false;
  exitExpected = false;
  /** From then on it may refuse writes with MISCONF. */
  hasHadFullDisk = false;
  /**
   * The number of active partitions that put this node on the smaller side, or separate it from a node of its
   * shard.
   */
  partitions = 0;
  readonly name: string;
  readonly address: string;

  constructor(
    readonly host: number,
    readonly shard: number,
    readonly directory: string,
    /** Set only if the round simulates power losses or full disks. */
    readonly disk: FaultyDisk | undefined,
  ) {
    this.name = `n${host}`;
    this.address = nodeAddress(host);
  }

  get process(): ServerProcess {
    return this.processes.at(-1)!;
  }

  /** Copies the files as a snapshot of the volume would. */
  async copyFiles(target: string): Promise<void> {
    this.process.signal('SIGSTOP');
    // A thread may still be finishing a rename or a deletion.
    await eventually(
      () => `the files of ${this.name} keep changing`,
      COPY_PATIENCE_MS,
      () => {
        try {
          cpSync(this.directory, target, { recursive: true });
          return true;
        } catch (error) {
          if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
          return false;
        }
      },
    );
    this.process.signal('SIGCONT');
  }

  /** The node must not be running. */
  replaceFiles(source: string): void {
    for (const name of readdirSync(this.directory)) rmSync(join(this.directory, name), { recursive: true });
    cpSync(source, this.directory, { recursive: true });
    this.disk?.syncAll();
  }
}

export class Cluster {
  /** The nodes that faults choose from, and that a checkpoint reads. */
  nodes: Node[];
  /** Nodes that are joining or leaving, and copies of nodes. Clients use them too. */
  guests: Node[] = [];
  /** Every node that the round has had, by host. */
  readonly hosts: Node[] = [];
  readonly trace: string[] = [];
  /** Rejects with the first error of a background task. */
  readonly failed: Promise<never>;
  fail!: (error: unknown) => void;
  readonly #faultEvents: Event[] = [];

  constructor(
    readonly settings: RoundSettings,
    readonly plan: Plan,
  ) {
    this.failed = new Promise((_, reject) => {
      this.fail = reject;
    });
    const shards = this.isGroup ? 1 : SHARDS.length;
    const copies = shards * (1 + plan.replicas);
    this.nodes = Array.from({ length: copies + plan.witnesses }, (_, host) =>
      this.#createNode(host % shards),
    );
    for (const node of this.nodes.slice(copies)) node.isWitness = true;
  }

  get isGroup(): boolean {
    return this.settings.mode === 'group';
  }

  #createNode(shard: number): Node {
    const { directory, mode, program } = this.settings;
    const host = this.hosts.length;
    const home = join(directory, `n${host}`);
    mkdirSync(home);
    const hasDiskFaults =
      isDurable(mode) || (this.plan.persistence === 'always' && program.kind === 'kvasir');
    const disk = hasDiskFaults ? new FaultyDisk(home) : undefined;
    disk?.syncAll();
    this.hosts.push(new Node(host, shard, disk?.directory ?? home, disk));
    return this.hosts[host]!;
  }

  /** A node on a new host. It has not been started. */
  addGuest(shard: number): Node {
    const node = this.#createNode(shard);
    addHost(node.host);
    this.guests.push(node);
    return node;
  }

  async removeGuest(node: Node): Promise<void> {
    await this.kill(node);
    this.guests = this.guests.filter((other) => other !== node);
  }

  get nodesAndGuests(): Node[] {
    return [...this.nodes, ...this.guests];
  }

  get shardCount(): number {
    return new Set(this.nodes.map(({ shard }) => shard)).size;
  }

  note(text: string): void {
    const line = `${new Date().toISOString().slice(11, 23)} ${text}`;
    this.trace.push(line);
    appendFileSync(join(this.settings.directory, 'trace.txt'), `${line}\n`);
  }

  record(kind: Event['kind'], { host, shard }: Node): void {
    this.#faultEvents.push({ kind, host, shard, time: Date.now() });
  }

  /** The injected faults and the events from the nodes' logs since `time`, oldest first. */
  eventsSince(time: number): Event[] {
    const logged = this.hosts.flatMap((node) =>
      node.processes.flatMap(({ log }) => eventsInLog(log, node, this.hosts)),
    );
    return [...this.#faultEvents, ...logged]
      .filter((event) => event.time >= time)
      .sort((a, b) => a.time - b.time);
  }

  shard(index: number): Node[] {
    return this.nodes.filter(({ shard }) => shard === index);
  }

  async start(node: Node): Promise<void> {
    const { program, serverOptions, directory, patienceMs } = this.settings;
    const server = new ServerProcess({
      name: node.name,
      program,
      wrapper: onHost(node.host),
      host: node.address,
      port: PORT,
      directory: node.directory,
      parameters: { ...this.plan.parameters, ...(node.isWitness && { 'failover-witness': 'yes' }) },
      logFile: join(directory, `${node.name}.log`),
      patienceMs,
      extraOptions: serverOptions,
      env: { ...node.disk?.env },
    });
    node.processes.push(server);
    node.exitExpected = false;
    const crash = () =>
      new Finding(`${node.name} ended with ${server.ending}: ${server.defect ?? server.lastWarnings}`);
    void server.exited.then(() => {
      if (!node.exitExpected || server.defect !== undefined) this.fail(crash());
    });
    if (!(await server.ready())) throw crash();
    if (this.isGroup) await this.#identify(node);
  }

  /** A node that has not joined its group yet gets a new ID at each start. */
  async #identify(node: Node): Promise<void> {
    const id = await node.process.send('SENTINEL', 'MYID');
    if (typeof id !== 'string' || id === node.id) return;
    node.id = id;
    this.note(`${node.name} is ${id} at ${node.address}${node.isWitness ? ', a witness' : ''}`);
  }

  /** Sends an operator's command. Any reply is acceptable, since the roles may have changed. */
  async order(node: Node, ...command: RespArgument[]): Promise<void> {
    if (node.busy) return;
    const reply = await node.process.send(...command);
    this.note(`${node.name}: ${command.join(' ')}: ${reply instanceof RespError ? reply.message : reply}`);
  }

  kill(node: Node): Promise<void> {
    node.exitExpected = true;
    return node.process.kill();
  }

  async shutDown(node: Node): Promise<void> {
    const { process } = node;
    node.exitExpected = true;
    await addExpiringKeys(process, EXPIRING_PREFIX);
    process.signal('SIGTERM');
    await eventually(
      () => `${node.name} does not exit after SIGTERM`,
      this.settings.patienceMs,
      () => {
        // Valkey refuses to exit while it writes its first AOF.
        if (this.settings.program.kind === 'valkey') process.signal('SIGTERM');
        return !process.alive;
      },
    );
    if (process.ending !== 0)
      throw new Finding(`${node.name} ended with ${process.ending} after SIGTERM: ${process.lastWarnings}`);
  }

  /** Starts the nodes and joins them. */
  async form(): Promise<void> {
    const { nodes } = this;
    createRouter();
    for (const { host } of nodes) addHost(host);
    await Promise.all(nodes.map((node) => this.start(node)));
    if (this.isGroup) return;
    for (const node of nodes) {
      node.id = String(await node.process.call('CLUSTER', 'MYID'));
      await node.process.call('CLUSTER', 'SET-CONFIG-EPOCH', node.host + 1);
      const slots = SHARDS[node.host];
      if (slots) await node.process.call('CLUSTER', 'ADDSLOTSRANGE', slots.first, slots.last);
      this.note(`${node.name} is ${node.id} at ${node.address}, in shard ${node.shard}`);
    }
    for (const node of nodes) {
      await eventually(
        () => `${node.name} does not meet the other nodes`,
        this.settings.patienceMs,
        async () => {
          const known = String(await node.process.call('CLUSTER', 'NODES'));
          const strangers = nodes.filter(({ id }) => !known.includes(id));
          // Repeat MEET, because a handshake is abandoned after the node timeout.
          for (const { address } of strangers) await node.process.call('CLUSTER', 'MEET', address, PORT);
          return strangers.length === 0;
        },
      );
    }
    for (const node of nodes.slice(SHARDS.length))
      await node.process.call('CLUSTER', 'REPLICATE', nodes[node.shard]!.id);
  }

  async close(): Promise<void> {
    await Promise.all(this.hosts.filter((node) => node.processes.length > 0).map((node) => this.kill(node)));
  }
}
