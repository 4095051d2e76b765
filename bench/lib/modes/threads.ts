/**
 * Measures the main thread's busy time per request, which limits the throughput that I/O threads can reach on
 * more cores.
 *
 * Valkey's main thread spins while its I/O threads work, so its CPU time overstates its work. Both servers
 * report used_active_time_main_thread, the elapsed time of event loop iterations that had work. Elapsed time
 * includes preemption, so the main thread gets a core to itself. The CPU time that the kernel reports is
 * shown too, as an upper bound.
 */

import { named } from '../filter.js';
import { strings } from '../load/dataset.js';
import type { LoadRequest, OwnLoad } from '../load/generator.js';
import { sampleRounds } from '../load/rounds.js';
import type { ModeSettings } from '../options.js';
import { ratioCell } from '../report/comparison.js';
import { markdownTable, provenance, publish, serverName, significant, versions } from '../report/format.js';
import type { Sample } from '../report/results.js';
import { median, medianSample, NOISY_WAIT } from '../report/stats.js';
import { infoField } from '../servers/resp.js';
import { BenchServer } from '../servers/server.js';

const VALUE_BYTES = 512;
const DEPTH = 10;
const CLIENTS = 200;
const THREADED = ['--io-threads', '2', '--io-threads-always-active', 'yes'];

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
  threaded: boolean;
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

async function measure(
  server: BenchServer,
  own: OwnLoad,
  request: LoadRequest,
): Promise<Sample & MainThread> {
  const read = async (): Promise<Reading> => ({
    info: await server.client.command('INFO', 'stats', 'cpu'),
    ...server.usage([`${server.pid}`]),
  });
  server.resume();
  if (request.warmup > 0) await own.run(server, { ...request, seconds: request.warmup, warmup: 0 });
  const before = await read();
  const sample = await own.run(server, { ...request, warmup: 0 });
  const after = await read();
  server.pause();
  return { ...sample, ...mainThreadBetween(before, after) };
}

export function threadRows(command: string, sides: readonly Side[]): Record<string, string>[] {
  const of = ({ samples }: Side, field: keyof MainThread): number =>
    median(samples.map((s) => Number(s[field])));
  return sides.map((side) => {
    const busy = of(side, 'activeUs');
    const unthreaded = sides.find(({ id, threaded }) => id === side.id && !threaded)!;
    const peers = sides.filter(({ id, threaded }) => id !== 'kvasir' && threaded === side.threaded);
    const peerBusy = Math.min(...peers.map((peer) => of(peer, 'activeUs')));
    const { throughput, p99Us, residentMb } = medianSample(side.samples);
    return {
      Scenario: `${command}, io-threads ${side.threaded ? 2 : 1}`,
      Server: serverName(side.id),
      'k req/s': significant(throughput! / 1000),
      'p99 µs': significant(p99Us),
      'busy µs/req': significant(busy) + (of(side, 'preempted') > 0 ? ' ~' : ''),
      '÷ no threads': side.threaded ? (busy / of(unthreaded, 'activeUs')).toFixed(2) : '',
      '÷ Valkey': side.id === 'kvasir' ? ratioCell('commandUs', busy / peerBusy) : '',
      'estimated ceiling, M req/s': significant(1 / busy),
      'main CPU µs/req': significant(of(side, 'mainCpuUs')),
      'reads by threads %': side.threaded ? (100 * of(side, 'offloaded')).toFixed(0) : '',
      'resident MB': significant(residentMb),
    };
  });
}

export async function threadsBench(settings: ModeSettings): Promise<void> {
  const { programs, cores, own, keys, only, rounds, seconds, warmup, folder } = settings;
  const commands = named([{ name: 'set' }, { name: 'get' }], only);
  const running: { server: BenchServer; threaded: boolean }[] = [];
  for (const threaded of [false, true]) {
    for (const program of programs) {
      const server = await BenchServer.start(program, cores.join(), threaded ? THREADED : []);
      await own.fill(server, strings(keys, VALUE_BYTES).steps);
      server.pause();
      server.pinThreads(...cores);
      running.push({ server, threaded });
    }
  }
  const rows: Record<string, string>[] = [];
  for (const { name } of commands) {
    const work = { send: name, keyspace: keys, valueSize: VALUE_BYTES };
    const request = { work, clients: CLIENTS, pipeline: DEPTH, seconds, warmup };
    const samples = await sampleRounds(running, rounds, ({ server }, round) =>
      measure(server, own, { ...request, seed: round + 1 }),
    );
    const sides = running.map(({ server, threaded }, i) => ({
      id: server.program.id,
      threaded,
      samples: samples[i]!,
    }));
    rows.push(...threadRows(name.toUpperCase(), sides));
  }
  publish(folder, 'threads.md', [
    '# The main thread with and without I/O threads',
    `${provenance(`--threads --rounds ${rounds} --seconds ${seconds}`)}; ${versions(programs)}. ${keys} keys with values of ${VALUE_BYTES} B, ` +
      `${CLIENTS} clients of kvasir-load at depth ${DEPTH}, \`io-threads-always-active yes\`; medians of alternating rounds.`,
    markdownTable(rows),
    [
      '- The main thread has a core to itself. The I/O thread shares the other with the load generator, so req/s and p99 do not show scaling.',
      '- busy is `used_active_time_main_thread` from INFO, which leaves out polling and idle spinning. ▼: Kvasir loses. ~: inflated by other processes on that core.',
      "- main CPU is the kernel's CPU time of that thread. It includes both, and Valkey's main thread spins while its I/O threads work.",
      '- The ceiling is 1 ÷ busy, an estimate: it assumes enough cores for I/O, and that more threads add no work for the main thread.',
    ].join('\n'),
  ]);
}
