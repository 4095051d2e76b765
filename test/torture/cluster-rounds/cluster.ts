/** The nodes of a cluster round (round.ts), across their restarts, and a log of their events. */
import { appendFileSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { FaultyDisk } from '../../support/faulty-disk.js';
import { eventually, Finding, ServerProcess } from '../walk/process.js';
import { type Event, eventsInLog } from './excuses.js';
import { createNetwork, nodeAddress, onHost, PORT } from './network.js';
import type { Plan, RoundSettings } from './plan.js';

/** Each shard's initial slots, and a key whose slot never leaves that shard. */
export const SHARDS = [
  { first: 0, last: 5460, key: '{b}barrier' },
  { first: 5461, last: 10_922, key: '{c}barrier' },
  { first: 10_923, last: 16_383, key: '{a}barrier' },
] as const;

export class Node {
  id = '';
  /** Every run of the server, oldest first. */
  readonly processes: ServerProcess[] = [];
  /** Whether a fault has stalled or stopped this node. */
  busy = false;
  exitExpected = false;
  /**
   * The number of active partitions that put this node on the smaller side, or separate it from a node of its
   * shard.
   */
  partitions = 0;
  readonly name: string;
  readonly shard: number;
  readonly address: string;

  constructor(
    readonly host: number,
    readonly directory: string,
    /** Set only if the round simulates power losses. */
    readonly disk: FaultyDisk | undefined,
  ) {
    this.name = `n${host}`;
    this.shard = host % SHARDS.length;
    this.address = nodeAddress(host);
  }

  get process(): ServerProcess {
    return this.processes.at(-1)!;
  }
}

export class Cluster {
  readonly nodes: Node[];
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
    this.nodes = Array.from({ length: SHARDS.length * (1 + plan.replicas) }, (_, host) => {
      const home = join(settings.directory, `n${host}`);
      mkdirSync(home);
      const losesPower = plan.persistence === 'always' && settings.program.kind === 'kvasir';
      const disk = losesPower ? new FaultyDisk(home) : undefined;
      disk?.syncAll();
      return new Node(host, disk?.directory ?? home, disk);
    });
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
    const logged = this.nodes.flatMap((node) =>
      node.processes.flatMap(({ log }) => eventsInLog(log, node, this.nodes)),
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
      parameters: this.plan.parameters,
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
  }

  kill(node: Node): Promise<void> {
    node.exitExpected = true;
    return node.process.kill();
  }

  async shutDown(node: Node): Promise<void> {
    const { process } = node;
    node.exitExpected = true;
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
    createNetwork(nodes.length);
    await Promise.all(nodes.map((node) => this.start(node)));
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
    await Promise.all(this.nodes.filter((node) => node.processes.length > 0).map((node) => this.kill(node)));
  }
}
