/**
 * The state of one walk (a round of random actions, see docs/internals/torture-test.md): its nodes, its
 * writing client (writer.ts) and the history of writes. Actions change this state one at a time.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Random } from '../../interop/differential/random.js';
import { formatCommand } from '../../interop/differential/resp.js';
import { Certificates } from '../../support/certificates.js';
import { freePort } from '../../support/kvasir-process.js';
import { RespError, type RespValue } from '../../support/resp-client.js';
import { blob, buildTemplates, type Templates } from '../dataset.js';
import { Generator } from '../generator.js';
import { onKey } from '../operation.js';
import type { Settings } from '../round.js';
import { MB } from '../server.js';
import type { State } from '../state.js';
import { checkImage, imageAfterExit } from './files.js';
import { cutAofAtFirstGap } from './gaps.js';
import { type Entry, History, includes, readWriterState } from './history.js';
import { Node } from './node.js';
import { drawPlan, type Plan, TAG } from './plan.js';
import { Finding, isDisconnection, type Launch, type Parameters, ServerProcess } from './process.js';
import { Relay } from './relay.js';
import { Writer } from './writer.js';

/** Shared by the walks of a run, because they take long to make. */
let templates: Promise<Templates> | undefined;
let certificates: Certificates | undefined;
process.on('exit', () => certificates?.remove());

export function sharedCertificates(): Certificates {
  certificates ??= new Certificates();
  return certificates;
}

function tlsParameters(port: number): Parameters {
  const files = sharedCertificates();
  return {
    'tls-port': port,
    'tls-cert-file': files.path('server.crt'),
    'tls-key-file': files.path('server.key'),
    'tls-ca-cert-file': files.ca,
    'tls-replication': 'yes',
  };
}

export class Walk {
  readonly random: Random;
  readonly plan: Plan;
  readonly nodes: Node[] = [];
  primary!: Node;
  history!: History;
  writer!: Writer;
  readonly events: string[] = [];
  /** The last write in each RDB file that has been loaded, by the file's hash. */
  readonly checkedRdbFiles = new Map<string, Entry | undefined>();
  /** Rejects with the first error of a background task. */
  readonly failed: Promise<never>;
  /** Counts the events after which the clients of clients.ts cannot rely on their keys or connections. */
  disruptions = 0;
  /** Grows before and after each CLIENT PAUSE. */
  pauses = 0;
  /** Whether the primary may have refused a write at some time. */
  mayRefuseWrites = false;
  #fail!: (error: unknown) => void;
  #templates!: Templates;
  readonly #tasks = new Set<Promise<void>>();
  readonly #scripts = new Set<Promise<unknown>>();
  readonly #undo = new Set<() => void>();
  readonly #processes: ServerProcess[] = [];
  readonly #closing = new AbortController();
  readonly #started = performance.now();
  #loader: ServerProcess | undefined;
  #paths = 0;

  constructor(
    readonly settings: Settings,
    index: number,
    private readonly directory: string,
  ) {
    this.random = new Random(settings.seed, index);
    this.plan = drawPlan(this.random, settings.valkey !== undefined);
    this.failed = new Promise((_, reject) => {
      this.#fail = reject;
    });
  }

  /** False if keys may be evicted, because the history does not model evictions. */
  get exact(): boolean {
    return this.plan.memory !== 'tight';
  }

  async open(): Promise<void> {
    const { plan, settings } = this;
    const valkey = plan.redisCommands || plan.moduleTypes ? undefined : settings.valkey;
    const shadow = await this.#launchHelper('shadow', valkey, {});
    for (const [i, nodePlan] of plan.nodes.entries()) {
      const tlsPort = plan.tls ? await freePort() : undefined;
      const node = new Node(`${nodePlan.kind}-${i}`, nodePlan, this.directory, await freePort(), tlsPort);
      node.upstream = nodePlan.upstream === undefined ? undefined : this.nodes[nodePlan.upstream];
      this.nodes.push(node);
      if (plan.relays) node.relay = await Relay.open(node.replicationPort);
    }
    this.primary = this.nodes[0]!;
    await Promise.all([shadow.ready(), this.start(this.primary)]);
    templates ??= buildTemplates(shadow, new Random(settings.seed));
    this.#templates = await templates;
    const generator = new Generator(this.#templates, {
      withoutRedis: !plan.redisCommands,
      withoutModules: !plan.moduleTypes,
      valkeyNode: plan.nodes.some(({ kind }) => kind === 'valkey'),
    });
    generator.reweigh(this.random);
    this.history = new History(shadow);
    this.writer = new Writer(this.history, generator, plan, new Random(this.random.word()));
    await this.writer.connect(this.primary, this.history.root);
    await this.refill(this.random);
    await Promise.all(this.nodes.slice(1).map((node) => this.start(node)));
    this.writer.run(this.#closing.signal).catch(this.#fail);
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#undo.clear();
    for (const node of this.nodes) node.relay?.close();
    await Promise.all(this.#processes.map((server) => server.kill()));
    writeFileSync(
      join(this.directory, 'trace.txt'),
      `${JSON.stringify(this.plan)}\n${this.events.join('\n')}\n`,
    );
  }

  trace(event: string): void {
    const elapsed = ((performance.now() - this.#started) / 1000).toFixed(2);
    this.events.push(
      `${new Date().toISOString().slice(14, 23)} +${elapsed} @${this.writer?.head.id ?? 0} ${event}`,
    );
  }

  /**
   * Sanitizer reports, failed assertions and process exits. These are the likely cause of any other failure.
   */
  defects(): string[] {
    return this.nodes.flatMap(({ name, process }) => {
      if (process === undefined) return [];
      return process.defect ?? (process.alive ? [] : `${name} has ended with ${process.ending}`);
    });
  }

  newPath(name: string): string {
    return join(this.directory, `${name}-${this.#paths++}`);
  }

  /** Runs a task concurrently with the actions. A lost connection to its server is not an error. */
  inBackground(task: Promise<unknown>): void {
    const tracked = task
      .then(
        () => {},
        (error) => (isDisconnection(error) ? undefined : this.#fail(error)),
      )
      .finally(() => this.#tasks.delete(tracked));
    this.#tasks.add(tracked);
  }

  /** Marks a task during which the server may answer BUSY, so that nothing reads the data set meanwhile. */
  withBusyScript<T>(task: Promise<T>): Promise<T> {
    this.mayRefuseWrites = true;
    this.#scripts.add(task);
    return task.finally(() => this.#scripts.delete(task));
  }

  async backgroundTasksEnded(): Promise<void> {
    await Promise.all(this.#tasks);
  }

  /**
   * Ends a fault by a timer. A later action cannot end it, because that action may be waiting for the faulty
   * node.
   */
  undoAfter(milliseconds: number, undo: () => void): void {
    this.#undo.add(undo);
    setTimeout(() => this.#undo.delete(undo) && undo(), milliseconds).unref();
  }

  endFaults(): void {
    for (const undo of this.#undo) undo();
    this.#undo.clear();
    for (const node of this.nodes) {
      node.disk.heal();
      node.relay?.heal();
    }
  }

  /** Sends an operator's command. It may be refused. */
  async command(node: Node, ...args: (string | number)[]): Promise<RespValue> {
    const reply = await node.process.send(...args);
    this.traceReply(node, args, reply);
    return reply;
  }

  async configure(node: Node, name: string, value: string | number): Promise<void> {
    this.traceReply(node, ['CONFIG', 'SET', name, value], await node.configure(name, value));
  }

  traceReply(node: Node, args: (string | number)[], reply: RespValue | undefined): void {
    const text = reply instanceof RespError ? reply.message : String(reply);
    this.trace(`${node.name}: ${formatCommand(args.map(String))} -> ${text.slice(0, 70)}`);
  }

  /** Restores values of every type, and enough keys that a snapshot takes some time. */
  refill(random: Random): Promise<void> {
    const namespace = { db: this.writer.db, tag: TAG };
    const calls = [
      ...this.#templates.values.flatMap(({ letter, small }) =>
        [0, 1].map((i) => onKey(namespace, 'RESTORE', letter + i, '0', random.pick(small), 'REPLACE')),
      ),
      ...Array.from({ length: 60 }, (_, i) => onKey(namespace, 'SET', `filler${i}`, blob(random, 100, 1000))),
    ].flatMap((operation) => operation.calls);
    const ballast = Array.from({ length: this.plan.ballast }, (_, i) =>
      onKey({ db: this.plan.databases[0]!, tag: TAG }, 'SET', `ballast${i}`, blob(random, MB, MB)),
    );
    return this.writer.write([...ballast, this.writer.operation(...calls)]);
  }

  /**
   * Starts a server for loading files. It is Valkey if possible, because Valkey shares no code with the
   * server that wrote them. Restarts test Kvasir's own loader.
   */
  launchLoader(parameters: Parameters, needsKvasir = this.plan.moduleTypes): Promise<ServerProcess> {
    return this.#launchHelper('loader', needsKvasir ? undefined : this.settings.valkey, parameters);
  }

  /** Returns the shared server that loads the copied files of nodes (files.ts), one copy after another. */
  async loader(): Promise<ServerProcess> {
    if (!this.#loader?.alive) {
      this.#loader = await this.launchLoader({
        'enable-debug-command': 'yes',
        'enable-protected-configs': 'yes',
      });
      await this.#loader.ready();
    }
    return this.#loader;
  }

  /**
   * Starts a reference server or a server for loading files: Valkey if its path is given, otherwise Kvasir.
   */
  async #launchHelper(
    name: string,
    valkey: string | undefined,
    parameters: Parameters,
  ): Promise<ServerProcess> {
    const program = { kind: valkey ? 'valkey' : 'kvasir', path: valkey ?? this.settings.program } as const;
    return this.#launch({ name, program, port: await freePort(), directory: this.directory, parameters });
  }

  async start(node: Node): Promise<void> {
    const { name, kind, port, tlsPort, upstream, disk } = node;
    const parameters = {
      ...node.parameters,
      ...(tlsPort !== undefined && tlsParameters(tlsPort)),
      ...(upstream !== undefined && { replicaof: `127.0.0.1 ${upstream.portForReplicas}` }),
    };
    node.attach(
      this.#launch({
        name,
        program: { kind, path: kind === 'valkey' ? this.settings.valkey! : this.settings.program },
        port,
        directory: disk.directory,
        parameters,
        extraOptions: this.settings.serverOptions,
        env: disk.env,
      }),
    );
    if (!(await node.process.ready()))
      throw new Finding(`${name} does not start: ${node.process.lastWarnings}`);
    this.trace(`${name} has started`);
  }

  /** Finds the history entry after which the data set was `state`. */
  async locate(what: string, state: State, wanted?: Entry): Promise<Entry> {
    return this.exact ? this.history.locate(what, state, wanted) : (wanted ?? this.writer.head);
  }

  /**
   * Checks that the primary's data include the write `promised`, and reconnects the writer, so that the
   * history continues from those data.
   */
  async attachWriter(when: string, promised: Entry | undefined): Promise<void> {
    const { primary, writer } = this;
    await writer.pause();
    writer.disconnect();
    await Promise.allSettled(this.#scripts);
    try {
      const what = `${primary.name} ${when}`;
      // Reading all values at once can exceed an output buffer limit that the walk has set.
      await primary.configure('client-output-buffer-limit', 'normal 0 0 0');
      // If keys may be evicted, skip reading the data, because the reads would race with eviction.
      const head = await this.locate(
        what,
        this.exact ? await readWriterState(primary.process) : new Map(),
        promised,
      );
      this.trace(`${what} is at write ${head.id}`);
      if (!includes(head, promised))
        throw new Finding(`lost write: ${what} is at write ${head.id}, but must hold write ${promised!.id}`);
      for (const kind of ['rdb', 'aofAfterCrash', 'aofAfterPowerLoss'] as const) {
        if (!includes(head, primary.guarantees[kind])) primary.guarantees[kind] = undefined;
      }
      await writer.connect(primary, head);
    } catch (error) {
      // If the node has exited, `recover` decides whether it was allowed to.
      await primary.process.send('PING');
      if (primary.process.alive) throw error;
    }
  }

  /** @throws unless the process was killed, shut down on request, or exited because of a disk failure */
  checkExit(node: Node, expected?: ServerProcess['ending']): void {
    const { ending, defect, lastWarnings, log } = node.process;
    if (defect !== undefined) throw new Finding(`${node.name} reported: ${defect}`);
    if (ending === expected) return;
    const gaveUp = ending === 1 || log.includes('unable to write command to disk');
    if (gaveUp && node.failedDiskCalls().length > 0) return;
    throw new Finding(`${node.name} ended with ${ending}: ${lastWarnings}`);
  }

  /** Checks the files that the node's process has left. */
  async checkFilesAfterExit(node: Node, cause: string, powerLoss: boolean, random: Random): Promise<void> {
    await this.writer.pause();
    node.disk.heal();
    if (node.kind === 'valkey') return;
    // The next process cannot know which cached bytes a failed fsync has dropped, so simulate a machine
    // restart too.
    const failedSync = node.failedDiskCalls().some((call) => call.includes('sync'));
    if (powerLoss || failedSync) {
      const survivors = {
        entries: random.chance(0.3),
        tail: failedSync ? 0 : random.pick([0, 0, random.unit()]),
        zeros: !failedSync && random.chance(0.5),
      };
      const cut = cutAofAtFirstGap(node.disk.directory, node.disk.losePower(survivors));
      if (cut !== undefined) {
        this.trace(`the AOF of ${node.name} is cut at a gap in ${cut}`);
        // The manifest was rewritten in place, so FaultyDisk must record its new size as durable.
        node.disk.syncAll();
      }
      node.guarantees.aofAfterCrash = node.guarantees.aofAfterPowerLoss;
      this.trace(`${node.name} lost power, keeping ${JSON.stringify(survivors)}`);
    }
    await checkImage(
      this,
      imageAfterExit(this, node, powerLoss || failedSync ? `${cause} and power loss` : cause),
    );
  }

  async restart(node: Node, cause: string, powerLoss: boolean, random: Random): Promise<void> {
    this.disruptions++;
    this.trace(`${node.name} ended with ${node.process.ending}`);
    await this.checkFilesAfterExit(node, cause, powerLoss, random);
    await this.start(node);
    if (node !== this.primary) return;
    const promised = node.hasAof ? node.guarantees.aofAfterCrash : node.guarantees.rdb;
    await this.attachWriter(`after ${cause}`, node.kind === 'kvasir' ? promised : undefined);
  }

  /** Restarts the nodes that have exited by themselves, and reconnects the writer. */
  async recover(): Promise<void> {
    for (;;) {
      const ended = this.nodes.find((node) => !node.process.alive);
      if (ended !== undefined) {
        this.checkExit(ended);
        await this.restart(ended, 'its exit', false, new Random(this.disruptions));
      } else if (!this.writer.isConnectedTo(this.primary)) {
        await this.writer.pause();
        await this.attachWriter('after a lost connection', this.writer.head);
      } else {
        return;
      }
    }
  }

  /** Repeats REPLICAOF if the node's last INFO shows that the node refused it or that a failover undid it. */
  async repairLink(node: Node): Promise<void> {
    const { upstream, info } = node;
    if (upstream === undefined || info.role === undefined) return;
    if ([upstream.portForReplicas, upstream.replicationPort].includes(Number(info.master_port))) return;
    await this.command(node, 'REPLICAOF', '127.0.0.1', upstream.portForReplicas);
  }

  #launch(launch: Omit<Launch, 'logFile' | 'patienceMs'>): ServerProcess {
    this.#closing.signal.throwIfAborted();
    const logFile = join(this.directory, `${launch.name}.log`);
    const parameters = {
      ...launch.parameters,
      ...(this.plan.moduleTypes && { 'bf.bloom-use-random-seed': 'no' }),
    };
    const server = new ServerProcess({
      ...launch,
      parameters,
      logFile,
      patienceMs: this.settings.patienceMs,
    });
    this.#processes.push(server);
    return server;
  }
}
