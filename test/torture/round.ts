/**
 * One scripted round: fresh servers, a workload, and steps that each disturb the subject (the server under
 * test) and then compare it with the shadow (the reference server, see shadow.ts).
 */
import { join } from 'node:path';
import { Random } from '../interop/differential/random.js';
import { buildTemplates, fill, NAMESPACES, type Templates } from './dataset.js';
import { clockTolerance } from './determinism.js';
import { LAZY_FREEING, type MemoryLimit } from './eviction.js';
import { expireSomething } from './expiry.js';
import { Generator, type Profile } from './generator.js';
import { MemoryBound, waitForSnapshotMemoryRelease } from './memory.js';
import { type Call, isBulkWrite, type Namespace, type Operation } from './operation.js';
import { MB, Server, TIMEOUT_MS } from './server.js';
import { directExecutor, type Executor, Shadow } from './shadow.js';
import { assertSameState, readState, type State } from './state.js';

export interface Settings {
  readonly seed: number;
  readonly program: string;
  /** Command-line options for every server except the shadow. */
  readonly serverOptions: readonly string[];
  /** The path of valkey-server, if the machine has it. */
  readonly valkey: string | undefined;
  /** The names of the actions to exclude from walks (rounds of random actions, see walk/walk.ts). */
  readonly without: readonly string[];
  /** How long a walk waits before it reports a hang. */
  readonly patienceMs: number;
  /** A `performance.now()` timestamp after which no step begins, except the first of a round. */
  readonly deadline: number;
}

export interface WriteOptions {
  readonly namespaces?: readonly Namespace[];
  readonly batchSize?: number;
  /** Leave out FLUSHALL, which cancels a running RDB save. */
  readonly withoutFlushAll?: boolean;
}

const COMMON_OPTIONS = [
  ...['--enable-debug-command', 'yes', '--hz', '100', '--auto-aof-rewrite-percentage', '0'],
  ...['--repl-diskless-sync-delay', '0', '--repl-timeout', '600', '--repl-backlog-size', '1mb'],
  ...['--bf.bloom-use-random-seed', 'no'],
];
const SYNCHRONOUS_FREEING = LAZY_FREEING.flatMap((name) => [`--${name}`, 'no']);
/**
 * The minimum number of batches before a timeout, so that a few slow batches on a loaded machine are not
 * reported as a hang.
 */
const BATCHES_BEFORE_TIMEOUT = 30;
const BUDGET_PARAMETER = 'snapshot-memory-limit';
const SLICE_PARAMETER = 'command-slice-threshold';

export class Round {
  /** The name of the current step, for the report. */
  stepName = 'setup';
  /** The random source for disturbances. */
  readonly random: Random;
  /** The primaries that together hold the data. */
  readonly subjects: Server[] = [];
  shadow!: Shadow;
  generator!: Generator;
  memory!: MemoryBound;
  execute!: Executor;
  limit: MemoryLimit | undefined;
  /** Whether the round uses MIGRATE, which shifts expiry times by the time in transit. */
  usesMigrate = false;
  /** CLUSTER FLUSHSLOT operations to mix into the workload. */
  slotFlushes: readonly Operation[] = [];
  /**
   * Whether this step includes flushes and SWAPDB. Only half of the steps do, because these commands remove
   * the large values from the workload's keys.
   */
  #bulkWrites = false;
  /**
   * The random source for commands. Each step reseeds it, because the number of commands in a step depends on
   * timing.
   */
  #commandRandom: Random;
  #templates!: Templates;
  #budgetOptions: string[] = [];
  #defragOptions: string[] = [];
  #sliceOptions: string[] = [];
  readonly #servers: Server[] = [];

  constructor(
    private readonly settings: Settings,
    index: number,
    private readonly directory: string,
    private readonly profile: Profile,
  ) {
    this.random = new Random(settings.seed, index);
    this.#commandRandom = new Random(this.random.word());
  }

  async open(): Promise<void> {
    const server = await this.#create('shadow', SYNCHRONOUS_FREEING).start();
    this.shadow = new Shadow(server);
    this.#templates = await buildTemplates(server, this.#commandRandom);
    this.generator = new Generator(this.#templates, this.profile);
    const budget = this.random.pick([1, 1, 4, 32]) * MB;
    if (await server.parameter(BUDGET_PARAMETER))
      this.#budgetOptions = [`--${BUDGET_PARAMETER}`, `${budget}`];
    if (await server.parameter('debug-force-defrag')) this.#defragOptions = ['--debug-force-defrag', 'yes'];
    const threshold = this.random.pick([4, 100, 10_000]);
    if (await server.parameter(SLICE_PARAMETER))
      this.#sliceOptions = [`--${SLICE_PARAMETER}`, `${threshold}`];
  }

  async close(): Promise<void> {
    await Promise.all(this.#servers.map((server) => server.kill()));
  }

  /** A server with an empty directory, not yet started. */
  createServer(role: string, options: readonly string[] = []): Server {
    const freeing = this.profile.cache ? SYNCHRONOUS_FREEING : [];
    return this.#create(role, [
      ...freeing,
      ...this.#budgetOptions,
      ...this.#defragOptions,
      ...this.#sliceOptions,
      ...options,
      ...this.settings.serverOptions,
    ]);
  }

  #create(role: string, options: readonly string[]): Server {
    const directory = join(this.directory, `${role}-${this.#servers.length}`);
    const server = new Server(this.settings.program, directory, [...COMMON_OPTIONS, ...options]);
    this.#servers.push(server);
    return server;
  }

  /** The workload goes to the first subject until `execute` is replaced. */
  async startSubject(options: readonly string[] = []): Promise<Server> {
    // With everysec, a slow disk may postpone the write of acknowledged commands, and a kill would lose them.
    const fsync = ['--appendfsync', this.random.pick(['always', 'no', 'no'])];
    const compression = ['--rdbcompression', this.random.pick(['yes', 'no'])];
    const subject = await this.createServer('subject', [...fsync, ...compression, ...options]).start();
    this.subjects.push(subject);
    this.execute ??= directExecutor(subject, this.shadow);
    this.memory ??= new MemoryBound(
      this.shadow.server,
      Number((await subject.parameter(BUDGET_PARAMETER)) ?? 32 * MB),
      this.profile.cache ? 'mediumValues' : 'hugeValues',
    );
    return subject;
  }

  /** Refills the data set, runs `disturb`, and compares the servers under test with the shadow. */
  async step(name: string, disturb: () => Promise<void>): Promise<void> {
    if (this.stepName !== 'setup' && performance.now() > this.settings.deadline) return;
    this.stepName = name;
    this.#commandRandom = new Random(this.random.word());
    this.generator.reweigh(this.random);
    this.shadow.clearHistory();
    await this.execute(fill(this.#commandRandom, this.#templates, this.profile.cache ?? false));
    await this.memory.sample(this.subjects);
    this.#bulkWrites = false;
    await this.execute(this.draw(500));
    this.#bulkWrites = this.random.chance(0.5);
    await disturb();
    const [expected, actual] = await Promise.all([
      readState(this.shadow.server),
      readState(...this.subjects),
    ]);
    assertSameState(
      'the subject differs from the shadow',
      expected,
      actual,
      clockTolerance(this.usesMigrate),
    );
    await this.checkStep(actual);
    for (const subject of this.subjects) await waitForSnapshotMemoryRelease(subject);
  }

  /** A scenario's own check of the state after each step. */
  checkStep = async (_state: State): Promise<void> => {};

  draw(count: number, { namespaces = NAMESPACES, withoutFlushAll = false }: WriteOptions = {}): Operation[] {
    const random = this.#commandRandom;
    const isExcluded = (call: Call): boolean =>
      this.#bulkWrites ? withoutFlushAll && /^flushall$/i.test(call.args[0]!) : isBulkWrite(call);
    const next = (): Operation =>
      this.slotFlushes.length > 0 && random.chance(0.001)
        ? random.pick(this.slotFlushes)
        : this.generator.next(random, namespaces);
    return Array.from({ length: count }, next).filter(({ calls }) => !calls.some(isExcluded));
  }

  /**
   * Runs batches of the workload, under the memory limit if there is one, until `done` returns true. `done`
   * is checked after each batch.
   */
  async writeUntil(what: string, done: () => Promise<boolean>, options: WriteOptions = {}): Promise<void> {
    const { limit } = this;
    const execute = limit?.execute.bind(limit) ?? this.execute;
    const deadline = performance.now() + TIMEOUT_MS;
    let batches = 0;
    await limit?.impose();
    do {
      if (++batches > BATCHES_BEFORE_TIMEOUT && performance.now() > deadline)
        throw new Error(`timed out waiting for ${what}`);
      await execute(this.draw(options.batchSize ?? 400, options));
      await this.memory.sample(this.subjects);
      if (!this.usesMigrate && this.#commandRandom.chance(0.3)) {
        await expireSomething(this.#commandRandom, execute, this.shadow.server);
      }
    } while (!(await done()));
    await limit?.lift();
  }

  write(batches: number, options: WriteOptions = {}): Promise<void> {
    let left = batches;
    return this.writeUntil(`${batches} batches`, async () => --left <= 0, options);
  }
}
