import { spawnSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Dataset, fillSeconds } from '../load/dataset.js';
import { type LoadGenerator, type LoadRequest, type OwnLoad, sampleOf } from '../load/generator.js';
import { inRoundOrder } from '../load/rounds.js';
import { benchmarkCommand, wholeSeconds } from '../load/valkey-benchmark.js';
import { METRIC_LABEL } from '../report/comparison.js';
import { significant } from '../report/format.js';
import { EMPTY_SAMPLE, type Sample, type ScenarioResult } from '../report/results.js';
import { compare } from '../report/stats.js';
import { commandStats } from '../servers/resp.js';
import { BenchServer, type ServerProgram } from '../servers/server.js';
import { deadlines, hashNames, lateness, setFields } from './expiry.js';
import { measureFragmentation, RECOVERY_SECONDS } from './fragmentation.js';
import { loadSeconds, watchTask } from './persistence.js';
import {
  type CommandTimeScenario,
  type ExpiryScenario,
  type FragmentationScenario,
  headlineOf,
  type LatencyScenario,
  type LoadScenario,
  type MemoryScenario,
  metricOf,
  type PersistenceScenario,
  type Scenario,
} from './types.js';

export interface TimeSettings {
  rounds: number;
  seconds: number;
  warmup: number;
  /** The period over which the deadlines of expiring fields are spread. */
  expirySeconds: number;
}

export interface MeasureSettings extends TimeSettings {
  serverCore: number;
  loadCore: number;
  /** `kvasir` first, then one or more builds of Valkey. */
  programs: ServerProgram[];
  own: OwnLoad;
  /** valkey-benchmark, unless it is missing or not wanted. */
  benchmark: LoadGenerator | null;
  /** Redis, measured in addition to `programs`, but only in the headline scenarios (headlines.ts). */
  redis: ServerProgram | null;
  /** The server that only answers, in the headline scenarios with GET and SET. */
  floor: ServerProgram;
  progress(text: string): void;
}

type Timed = LoadScenario | LatencyScenario | CommandTimeScenario;
type Samples = Map<string, Sample[]>;

/** Memory hardly differs from run to run. */
const MEMORY_ROUNDS = 1;
/** Expiry takes over a minute per server, so it runs once per this many rounds. */
const ROUNDS_PER_EXPIRY = 5;
/** The time from setting the fields to the first deadline, and from the last deadline to the end of the probing. */
const EXPIRY_LEAD_MS = 8000;
const EXPIRY_TAIL_S = 2;
const PROBE_MS = 5;
/** Filling and saving are slow, so they run once per this many rounds. */
const ROUNDS_PER_PERSISTENCE = 5;
/**
 * The duration of the load during a save or a full sync, and how long the load runs before the save or sync
 * starts.
 */
const TASK_LOAD_S = 10;
const TASK_LEAD_S = 1;
/** A server that falls behind the open-loop schedule may reply many seconds late. */
const TASK_DRAIN_S = 120;
/**
 * If mean reply sizes differ by more than this, the compared servers did different work. Short replies are
 * exempt: a digit may differ.
 */
const REPLY_TOLERANCE = 0.25;
const COMPARED_REPLY_BYTES = 100;

/**
 * A single host stall of a few milliseconds determines the p99 of a one-second run. So latency runs last this
 * many times longer than other runs, which spreads such stalls evenly over the compared servers.
 */
const LATENCY_TIMES = 3;

/** How long each server is under load in a round. */
function secondsOf(s: Timed, { seconds }: TimeSettings): number {
  if (headlineOf(s) === 'valkey-benchmark') return wholeSeconds(seconds);
  if (s.kind === 'command') return seconds * 0.5;
  return s.kind === 'latency' ? seconds * LATENCY_TIMES : seconds;
}

function roundsOf(s: Scenario, rounds: number): number {
  if (s.kind === 'memory' || s.kind === 'fragmentation') return Math.min(rounds, MEMORY_ROUNDS);
  if (s.kind === 'expiry') return Math.ceil(rounds / ROUNDS_PER_EXPIRY);
  if (s.kind === 'persistence') return Math.ceil(rounds / ROUNDS_PER_PERSISTENCE);
  return rounds;
}

function hasFloor(s: Scenario): s is LoadScenario {
  return s.kind === 'load' && s.headline !== undefined && typeof s.work.send === 'string';
}

function argsOf(s: Timed, server: string): string[] {
  return [...s.serverArgs, ...(s.kind === 'load' && server === 'kvasir' ? (s.kvasirArgs ?? []) : [])];
}

/** Scenarios with the same key share a server process or a whole measurement. */
function groupKey(s: Scenario): string {
  if (s.kind === 'memory' || s.kind === 'fragmentation') return s.name;
  if (s.kind === 'expiry') return JSON.stringify([s.kind, s.hashes, s.fields]);
  if (s.kind === 'persistence') return JSON.stringify([s.kind, s.task, s.dataset.name]);
  return JSON.stringify([s.dataset.name, argsOf(s, 'kvasir'), headlineOf(s) !== undefined]);
}

function groups(scenarios: readonly Scenario[]): Scenario[][] {
  const out = new Map<string, Scenario[]>();
  for (const s of scenarios) {
    const group = out.get(groupKey(s));
    if (group) group.push(s);
    else out.set(groupKey(s), [s]);
  }
  return [...out.values()];
}

/** Estimated duration of the run in seconds, including start-up and connecting. */
export function expectedSeconds(
  scenarios: readonly Scenario[],
  settings: TimeSettings,
  sides: number,
  withRedis: boolean,
): number {
  const start = 0.5;
  let sum = 0;
  for (const group of groups(scenarios)) {
    const first = group[0]!;
    let side = start + (first.kind === 'fragmentation' ? RECOVERY_SECONDS + 12 : fillSeconds(first.dataset));
    if (first.kind === 'memory') side += 2.5;
    else if (first.kind === 'expiry')
      side += EXPIRY_LEAD_MS / 1000 + settings.expirySeconds + EXPIRY_TAIL_S + 1;
    else if (first.kind === 'persistence') side += TASK_LEAD_S + TASK_LOAD_S;
    for (const s of group) {
      if (s.kind === 'load' || s.kind === 'latency' || s.kind === 'command')
        side += secondsOf(s, settings) + (s.kind === 'command' ? 0.1 : settings.warmup + 0.1);
    }
    const more = Number(withRedis && headlineOf(first) !== undefined) + Number(hasFloor(first));
    sum += side * (sides + more) * roundsOf(first, settings.rounds);
  }
  return sum;
}

function requestOf(s: LoadScenario | LatencyScenario, settings: MeasureSettings, round: number): LoadRequest {
  return {
    work: s.work,
    clients: s.clients,
    pipeline: s.kind === 'load' ? s.pipeline : 1,
    seconds: settings.seconds,
    warmup: settings.warmup,
    seed: round + 1,
  };
}

async function fill(server: BenchServer, dataset: Dataset, own: OwnLoad): Promise<void> {
  await own.fill(server, dataset.steps);
  const size = Number(await server.client.command('DBSIZE'));
  if (dataset.overflows ? size >= dataset.keys : size !== dataset.keys)
    throw new Error(`${server.program.id} holds ${size} keys after a fill with ${dataset.keys}`);
}

class Measurement {
  readonly samples = new Map<Scenario, Samples>();
  /** Open-loop rate of each latency scenario, found in its first round. */
  readonly rates = new Map<LatencyScenario | ExpiryScenario | PersistenceScenario, number>();
  /** Scenarios whose SIMD kernels are not available on this CPU. */
  readonly skipped = new Set<Scenario>();

  constructor(private readonly settings: MeasureSettings) {}

  async run(scenarios: readonly Scenario[]): Promise<void> {
    for (const group of groups(scenarios)) {
      const first = group[0]!;
      for (let round = 0; round < roundsOf(first, this.settings.rounds); round++) {
        if (first.kind === 'memory') await this.memory(first, round);
        else if (first.kind === 'fragmentation') await this.fragmentation(first, round);
        else if (first.kind === 'expiry') await this.expiry(group as ExpiryScenario[], round);
        else if (first.kind === 'persistence') await this.task(group as PersistenceScenario[], round);
        else await this.round(group as Timed[], round);
      }
    }
  }

  private report(scenario: Scenario, id: string, sample: Sample, round: number): void {
    this.add(scenario, id, sample);
    const metric = metricOf(scenario);
    this.settings.progress(
      `round ${round + 1}: ${scenario.name}: ${id} ${significant(sample[metric])} ${METRIC_LABEL[metric]}`,
    );
  }

  add(scenario: Scenario, id: string, sample: Sample): void {
    let sides = this.samples.get(scenario);
    if (!sides) {
      sides = new Map();
      this.samples.set(scenario, sides);
    }
    sides.set(id, [...(sides.get(id) ?? []), sample]);
  }

  /**
   * Runs one round of scenarios that share data and server options. Starts and fills a fresh process for each
   * compared server, then runs each scenario on each server in turn, with the other servers paused.
   */
  private async round(scenarios: readonly Timed[], round: number): Promise<void> {
    const { programs, redis, floor, serverCore, own, progress } = this.settings;
    const first = scenarios[0]!;
    const servers: BenchServer[] = [];
    const more = [...(redis && headlineOf(first) ? [redis] : []), ...(hasFloor(first) ? [floor] : [])];
    try {
      for (const program of inRoundOrder([...programs, ...more], round)) {
        progress(`round ${round + 1}: ${program.id}: ${first.dataset.name}`);
        const isFloor = program === floor && hasFloor(first);
        const args = isFloor ? ['--value-size', `${first.work.valueSize}`] : argsOf(first, program.id);
        const server = await BenchServer.start(program, serverCore, args);
        servers.push(server);
        if (!isFloor) await fill(server, first.dataset, own);
        server.pause();
      }
      for (const scenario of scenarios) {
        if (scenario.kind === 'latency' && !this.rates.has(scenario)) {
          this.rates.set(scenario, await this.halfPeak(requestOf(scenario, this.settings, 0), servers));
        }
        if (scenario.kind === 'command' && !(await this.selectKernels(scenario, servers))) continue;
        const lengths: number[] = [];
        for (const server of servers) {
          // Flush earlier runs' dirty pages, so that this run does not pay for them.
          if (first.serverArgs.includes('--appendonly')) spawnSync('sync');
          const sample = await this.awake(server, () => this.once(scenario, server, round));
          this.report(scenario, server.program.id, sample, round);
          if (sample.replyBytes !== null) lengths.push(sample.replyBytes);
        }
        const longest = Math.max(...lengths);
        if (longest > COMPARED_REPLY_BYTES && Math.min(...lengths) < longest * (1 - REPLY_TOLERANCE)) {
          throw new Error(`${scenario.name}: replies of ${lengths.map(significant).join(' and ')} B`);
        }
      }
    } finally {
      for (const server of servers) server.kill();
    }
  }

  private async fragmentation(scenario: FragmentationScenario, round: number): Promise<void> {
    const { programs, serverCore, own, progress } = this.settings;
    for (const program of inRoundOrder(programs, round)) {
      const server = await BenchServer.start(program, serverCore, []);
      try {
        const sample = await measureFragmentation(scenario, server, own, progress);
        this.report(scenario, program.id, sample, round);
      } finally {
        server.kill();
      }
    }
  }

  private async memory(scenario: MemoryScenario, round: number): Promise<void> {
    const { programs, serverCore, own } = this.settings;
    for (const program of inRoundOrder(programs, round)) {
      const server = await BenchServer.start(program, serverCore, []);
      try {
        // Warm up with GETs of missing keys, so that connections, buffers and compiled code do not count as
        // key memory.
        const misses = ['--mix', 'get', '--requests', '200000', '--clients', '8', '--pipeline', '32'];
        await own.invoke(server, misses);
        const before = await server.settledResidentBytes();
        await fill(server, scenario.dataset, own);
        const grown = (await server.settledResidentBytes()) - before;
        const sample = { ...EMPTY_SAMPLE, [scenario.metric]: grown / scenario.count };
        this.report(scenario, program.id, sample, round);
      } finally {
        server.kill();
      }
    }
  }

  /**
   * Sets hash fields with deadlines spread over a period. From the first deadline on, clients send GETs at a fixed rate, while a
   * probe counts the remaining fields every few milliseconds.
   */
  private async expiry(scenarios: readonly ExpiryScenario[], round: number): Promise<void> {
    const { programs, serverCore, own, expirySeconds, seconds, warmup, progress } = this.settings;
    const first = scenarios[0]!;
    const { work, clients, hashes, fields } = first;
    const request: LoadRequest = { work, clients, pipeline: 1, seconds, warmup, seed: round + 1 };
    // Valkey goes first in the first round, since its peak throughput sets the request rate for all servers.
    for (const program of inRoundOrder([...programs].reverse(), round)) {
      progress(`round ${round + 1}: ${program.id}: ${fields} fields in ${hashes} hashes`);
      const server = await BenchServer.start(program, serverCore, []);
      try {
        await fill(server, first.dataset, own);
        if (!this.rates.has(first)) {
          const rate = await this.halfPeak(request, [server]);
          server.resume();
          for (const s of scenarios) this.rates.set(s, rate);
        }
        const due = deadlines(fields, Date.now() + EXPIRY_LEAD_MS, expirySeconds * 1000);
        await setFields(server, hashes, fields, due);
        const probe = hashNames(hashes).map((name) => `HLEN ${name}`);
        const args = ['--clients', clients, '--rate', this.rates.get(first)!, '--keyspace', work.keyspace]
          .concat(['--warmup', (due[0]! - Date.now()) / 1000, '--seconds', expirySeconds + EXPIRY_TAIL_S])
          .concat(['--probe-ms', PROBE_MS, '--probe', probe.join(' ; '), '--mix', 'get']);
        const report = await own.invoke(server, args.map(String));
        const gets = sampleOf(report);
        const late = { ...EMPTY_SAMPLE, waited: gets.waited, ...lateness(fields, due, report.probes ?? []) };
        for (const s of scenarios) this.report(s, program.id, s.metric === 'maxUs' ? late : gets, round);
      } finally {
        server.kill();
      }
    }
  }

  private async task(scenarios: readonly PersistenceScenario[], round: number): Promise<void> {
    const { programs, serverCore, loadCore, own, seconds, warmup, progress } = this.settings;
    const first = scenarios[0]!;
    const { task, work, clients } = first;
    // Valkey goes first in the first round, since its peak throughput sets the request rate for all servers.
    for (const program of inRoundOrder([...programs].reverse(), round)) {
      progress(`round ${round + 1}: ${program.id}: ${task}, ${first.dataset.name}`);
      const aof = task === 'load-aof' ? ['--appendonly', 'yes'] : [];
      // Run the forked child or save thread on the load generator's core. On the server's core a child would
      // take half the CPU.
      const saveCpuArguments = ['--bgsave-cpulist', String(loadCore)];
      let server = await BenchServer.start(program, serverCore, [...aof, ...saveCpuArguments]);
      try {
        await fill(server, first.dataset, own);
        let sample: Sample;
        if (task === 'load-rdb' || task === 'load-aof') {
          await server.client.command(...(task === 'load-rdb' ? ['SAVE'] : ['INFO']));
          const folder = server.keepData();
          server = await BenchServer.start(program, serverCore, aof, folder);
          sample = { ...EMPTY_SAMPLE, taskSeconds: loadSeconds(server.log) };
        } else {
          await server.client.command('CONFIG', 'SET', 'repl-diskless-sync-delay', '0');
          if (!this.rates.has(first)) {
            const request: LoadRequest = { work, clients, pipeline: 1, seconds, warmup, seed: 1 };
            const rate = await this.halfPeak(request, [server]);
            server.resume();
            for (const s of scenarios) this.rates.set(s, rate);
          }
          const request: LoadRequest = {
            work,
            clients,
            pipeline: 1,
            seconds: TASK_LOAD_S,
            warmup: TASK_LEAD_S,
            seed: round + 2,
            sharedCore: true,
            drain: TASK_DRAIN_S,
          };
          const load = own.run(server, { ...request, rate: this.rates.get(first)! });
          await sleep(TASK_LEAD_S * 1000 + 200);
          const figures = await watchTask(server, task);
          const gets = await load;
          sample = { ...gets, taskSeconds: figures.seconds, extraPercent: figures.extraPercent };
        }
        for (const s of scenarios) this.report(s, program.id, sample, round);
      } finally {
        server.kill();
      }
    }
  }

  /** Switches Kvasir to the scenario's SIMD kernels. Returns false if they are not available. */
  private async selectKernels(
    scenario: CommandTimeScenario,
    servers: readonly BenchServer[],
  ): Promise<boolean> {
    const kvasir = servers.find((s) => s.program.id === 'kvasir')!;
    try {
      await this.awake(kvasir, () => kvasir.client.command('DEBUG', 'SIMD', scenario.kernels));
      return true;
    } catch (error) {
      this.skipped.add(scenario);
      this.settings.progress(
        `${scenario.name} is left out: ${error instanceof Error ? error.message : error}`,
      );
      return false;
    }
  }

  private async awake<T>(server: BenchServer, work: () => Promise<T>): Promise<T> {
    server.resume();
    try {
      return await work();
    } finally {
      server.pause();
    }
  }

  private once(scenario: Timed, server: BenchServer, round: number): Promise<Sample> {
    if (scenario.kind === 'command') return this.inside(scenario, server);
    const request = requestOf(scenario, this.settings, round);
    if (scenario.kind === 'latency') {
      const seconds = secondsOf(scenario, this.settings);
      return this.settings.own.run(server, { ...request, seconds, rate: this.rates.get(scenario)! });
    }
    return this.generator(scenario).run(server, request);
  }

  /** Measures a command's execution time from INFO commandstats, after a warm-up of a tenth of the calls. */
  private async inside(scenario: CommandTimeScenario, server: BenchServer): Promise<Sample> {
    const { own, seconds } = this.settings;
    const calls = Math.ceil(scenario.calls * seconds);
    const load = (requests: number) =>
      own.invoke(server, [
        '--clients',
        '1',
        '--pipeline',
        '16',
        '--requests',
        String(requests),
        '--',
        ...scenario.work.send,
      ]);
    await load(Math.ceil(calls / 10));
    await server.client.command('CONFIG', 'RESETSTAT');
    const report = await load(calls);
    const stats = commandStats(await server.client.command('INFO', 'commandstats'), scenario.command);
    if (stats.calls !== calls) throw new Error(`${scenario.name}: ${stats.calls} calls instead of ${calls}`);
    return { ...EMPTY_SAMPLE, commandUs: stats.usec / calls, waited: sampleOf(report).waited };
  }

  generator(scenario: Scenario): LoadGenerator {
    const { benchmark, own } = this.settings;
    if (scenario.kind !== 'load' || benchmark === null || scenario.headline === own.name) return own;
    return scenario.headline || benchmarkCommand(scenario.work.send) ? benchmark : own;
  }

  /** Half the peak throughput of the fastest Valkey among these servers. */
  private async halfPeak(request: LoadRequest, servers: readonly BenchServer[]): Promise<number> {
    let peak = 0;
    for (const server of servers) {
      if (server.program.id === 'kvasir') continue;
      const sample = await this.awake(server, () => this.settings.own.run(server, request));
      peak = Math.max(peak, sample.throughput ?? 0);
    }
    return Math.floor(peak / 2);
  }
}

/** Measures the scenarios in groups that share a server process. Any failed request fails the run. */
export async function measure(
  scenarios: readonly Scenario[],
  settings: MeasureSettings,
): Promise<ScenarioResult[]> {
  const measurement = new Measurement(settings);
  await measurement.run(scenarios);
  return scenarios
    .filter((s) => !measurement.skipped.has(s))
    .map((s) =>
      compare(
        {
          name: s.name,
          section: s.section,
          title: s.title,
          metric: metricOf(s),
          load: measurement.generator(s).name,
          rate:
            s.kind === 'latency' || s.kind === 'expiry' || s.kind === 'persistence'
              ? (measurement.rates.get(s) ?? null)
              : null,
        },
        measurement.samples.get(s)!,
      ),
    );
}
