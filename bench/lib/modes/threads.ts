/**
 * Measures throughput by the number of I/O threads, and the main thread's busy time per request, which limits
 * the throughput that they can reach on more cores.
 *
 * Valkey's main thread spins while its I/O threads work, so its CPU time overstates its work. Both servers
 * report used_active_time_main_thread, the elapsed time of event loop iterations that had work. Elapsed time
 * includes preemption, so the main thread gets a core to itself. The CPU time that the kernel reports is
 * shown too, as an upper bound.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { named } from '../filter.js';
import { strings } from '../load/dataset.js';
import type { LoadRequest, OwnLoad } from '../load/generator.js';
import { sampleRounds } from '../load/rounds.js';
import type { ModeSettings } from '../options.js';
import { markdownTable, provenance, publish, serverName, significant, versions } from '../report/format.js';
import { EMPTY_SAMPLE, type Sample } from '../report/results.js';
import { median, medianSample, NOISY_WAIT } from '../report/stats.js';
import { bestPeer, ratioCell, VERDICT_LEGEND } from '../report/verdict.js';
import { infoField } from '../servers/resp.js';
import { BenchServer } from '../servers/server.js';
import { type CorePlan, type Panel, planCores, plotThreads } from './threads-curve.js';

const VALUE_BYTES = 512;
const DEPTH = 10;
const CLIENTS = 200;

interface Reading {
  info: string;
  /** The main thread's CPU time. */
  cpuUs: number;
  waitedUs: number;
}

interface MainThread {
  /** The main thread's busy time per request. */
  activeUs: number;
  mainCpuUs: number;
  /** The share of socket reads that I/O threads made. */
  offloaded: number;
  /** Other processes took the main thread's core, which inflates activeUs. */
  preempted: boolean;
}

interface Side {
  id: string;
  threads: number;
  samples: (Sample & MainThread)[];
}

export function mainThreadBetween(before: Reading, after: Reading): MainThread {
  const growth = (field: string): number => {
    const value = Number(infoField(after.info, field)) - Number(infoField(before.info, field));
    if (Number.isNaN(value)) throw new Error(`INFO has no ${field}: --threads needs Valkey 9.1`);
    return value;
  };
  const requests = growth('total_commands_processed');
  return {
    activeUs: (growth('used_active_time_main_thread') * 1e6) / requests,
    mainCpuUs: (after.cpuUs - before.cpuUs) / requests,
    preempted: after.waitedUs - before.waitedUs > NOISY_WAIT * (after.cpuUs - before.cpuUs),
    offloaded: growth('io_threaded_reads_processed') / growth('total_reads_processed'),
  };
}

/** Divides the clients among the generators. The p99 is the worst of theirs. */
async function runAll(server: BenchServer, loads: readonly OwnLoad[], request: LoadRequest): Promise<Sample> {
  const samples = await Promise.all(
    loads.map((load, i) =>
      load.run(server, {
        ...request,
        clients: Math.floor((request.clients + i) / loads.length),
        seed: request.seed * loads.length + i,
        warmup: 0,
      }),
    ),
  );
  return {
    ...EMPTY_SAMPLE,
    throughput: samples.reduce((sum, { throughput }) => sum + throughput!, 0),
    p99Us: Math.max(...samples.map(({ p99Us }) => p99Us!)),
    residentMb: samples[0]!.residentMb,
  };
}

async function measure(
  server: BenchServer,
  loads: readonly OwnLoad[],
  request: LoadRequest,
): Promise<Sample & MainThread> {
  const read = async (): Promise<Reading> => ({
    info: await server.client.command('INFO', 'stats', 'cpu'),
    ...server.usage([`${server.pid}`]),
  });
  server.resume();
  if (request.warmup > 0) await runAll(server, loads, { ...request, seconds: request.warmup });
  const before = await read();
  const sample = await runAll(server, loads, request);
  const after = await read();
  server.pause();
  return { ...sample, ...mainThreadBetween(before, after) };
}

export function threadRows(command: string, sides: readonly Side[]): Record<string, string>[] {
  const of = ({ samples }: Side, field: keyof MainThread): number =>
    median(samples.map((s) => Number(s[field])));
  const busyRounds = ({ samples }: Side): number[] => samples.map(({ activeUs }) => activeUs);
  return sides.map((side) => {
    const busy = of(side, 'activeUs');
    const unthreaded = sides.find(({ id, threads }) => id === side.id && threads === 1)!;
    const peers = sides.filter(({ id, threads }) => id !== 'kvasir' && threads === side.threads);
    const peerBusy = bestPeer('lower', peers.map(busyRounds));
    const { throughput, p99Us, residentMb } = medianSample(side.samples);
    return {
      Scenario: `${command}, io-threads ${side.threads}`,
      Server: serverName(side.id),
      'k req/s': significant(throughput! / 1000),
      'p99 µs': significant(p99Us),
      'busy µs/req': significant(busy) + (of(side, 'preempted') > 0 ? ' ~' : ''),
      '÷ no threads': side.threads > 1 ? (busy / of(unthreaded, 'activeUs')).toFixed(2) : '',
      '÷ Valkey': side.id === 'kvasir' ? ratioCell('lower', busyRounds(side), peerBusy) : '',
      'estimated ceiling, M req/s': significant(1 / busy),
      'main CPU µs/req': significant(of(side, 'mainCpuUs')),
      'reads by threads %': side.threads > 1 ? (100 * of(side, 'offloaded')).toFixed(0) : '',
      'resident MB': significant(residentMb),
    };
  });
}

/** Returns the sides of each command. Only the servers of one thread count run at a time, to bound their memory. */
async function measureCurve(settings: ModeSettings, plan: CorePlan): Promise<Map<string, Side[]>> {
  const { programs, serverCore, own, keys, only, rounds, seconds, warmup } = settings;
  const commands = named([{ name: 'set' }, { name: 'get' }], only);
  const results = new Map(commands.map(({ name }): [string, Side[]] => [name, []]));
  const loads = plan.loadCores.slice(0, CLIENTS).map((core) => own.onCore(core));
  for (const threads of plan.counts) {
    const args = threads > 1 ? ['--io-threads', `${threads}`, '--io-threads-always-active', 'yes'] : [];
    const servers: BenchServer[] = [];
    for (const program of programs) {
      const server = await BenchServer.start(program, [serverCore, ...plan.ioCores].join(), args);
      await own.fill(server, strings(keys, VALUE_BYTES).steps);
      server.pause();
      server.pinThreads(serverCore, plan.ioCores.join());
      servers.push(server);
    }
    for (const [send, sides] of results) {
      const work = { send, keyspace: keys, valueSize: VALUE_BYTES };
      const request = { work, clients: CLIENTS, pipeline: DEPTH, seconds, warmup };
      const samples = await sampleRounds(servers, rounds, (server, round) =>
        measure(server, loads, { ...request, seed: round + 1 }),
      );
      sides.push(...programs.map(({ id }, i) => ({ id, threads, samples: samples[i]! })));
    }
    for (const server of servers) server.kill();
  }
  return results;
}

function panelsOf(command: string, sides: readonly Side[]): Panel[] {
  const lines = (figure: (sample: Sample & MainThread) => number): number[][] =>
    [...new Set(sides.map(({ id }) => id))].map((id) =>
      sides.filter((side) => side.id === id).map(({ samples }) => median(samples.map(figure))),
    );
  return [
    {
      title: `${command}: thousand requests a second`,
      values: lines(({ throughput }) => throughput! / 1000),
    },
    {
      title: `${command}: busy µs of the main thread per request`,
      values: lines(({ activeUs }) => activeUs),
    },
  ];
}

export async function threadsBench(settings: ModeSettings): Promise<void> {
  const { programs, loadCore, spareCores, keys, rounds, seconds, folder } = settings;
  const plan = planCores(loadCore, spareCores);
  const results = [...(await measureCurve(settings, plan))];
  const rows = results.flatMap(([command, sides]) => threadRows(command.toUpperCase(), sides));
  const placement =
    spareCores.length === 0
      ? 'The I/O thread shares a core with the load generator, so req/s and p99 do not show scaling.'
      : `Cores for I/O threads: ${plan.ioCores.length}. Cores with a load generator: ${plan.loadCores.length}; p99 is the worst of theirs.`;
  publish(folder, 'threads.md', [
    '# I/O threads',
    `${provenance(`--threads --rounds ${rounds} --seconds ${seconds}`)}; ${versions(programs)}. ${keys} keys with values of ${VALUE_BYTES} B, ` +
      `${CLIENTS} clients of kvasir-load at depth ${DEPTH}, \`io-threads-always-active yes\`; medians of alternating rounds.`,
    '![Requests a second and busy time by the number of threads](threads.svg)',
    markdownTable(rows),
    [
      `- The main thread has a core to itself. ${placement}`,
      '- busy is `used_active_time_main_thread` from INFO, which leaves out polling and idle spinning. ~: inflated by other processes on that core.',
      `- ÷ Valkey compares the busy times. ${VERDICT_LEGEND}`,
      "- main CPU is the kernel's CPU time of that thread. It includes both, and Valkey's main thread spins while its I/O threads work.",
      '- The ceiling is 1 ÷ busy, an estimate: it assumes enough cores for I/O, and that more threads add no work for the main thread.',
    ].join('\n'),
  ]);
  const names = programs.map(({ id }) => serverName(id));
  const panels = results.flatMap(([command, sides]) => panelsOf(command.toUpperCase(), sides));
  writeFileSync(join(folder, 'threads.svg'), plotThreads(placement, names, plan.counts, panels));
}
