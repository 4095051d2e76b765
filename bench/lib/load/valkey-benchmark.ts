/** Valkey's own load generator. It ends a run itself at the first error reply. */

import { EMPTY_SAMPLE, type Sample } from '../report/results.js';
import type { BenchServer } from '../servers/server.js';
import type { Work } from './dataset.js';
import { capture, type LoadGenerator, type LoadRequest, type OwnLoad } from './generator.js';

/** The valkey-benchmark command for a mix, or null if it cannot send that mix. */
export function benchmarkCommand(mix: Work['send']): string[] | null {
  if (typeof mix !== 'string') return null;
  const key = 'key:__rand_int__';
  if (mix === 'get') return ['GET', key];
  if (mix === 'set') return ['SET', key, '__data__'];
  if (mix === 'incr') return ['INCR', 'ctr:__rand_int__'];
  const mset = /^mset:(\d+)$/.exec(mix);
  return mset ? ['MSET', ...Array.from({ length: Number(mset[1]) }, () => [key, '__data__']).flat()] : null;
}

/** Parses valkey-benchmark's final summary: requests, throughput and latencies. */
export function parseBenchmarkOutput(text: string): {
  requests: number;
  throughput: number;
  p50Us: number;
  p99Us: number;
  p999Us: number;
  maxUs: number;
} {
  const done = /(\d+) requests completed in ([\d.]+) seconds/.exec(text);
  const rps = /throughput summary: ([\d.]+) requests per second/.exec(text);
  // Valkey 9.2 adds the column p99.9.
  const summary = /avg\s+min\s+p50\s+p95\s+p99\s+(?:p99\.9\s+)?max\s+([\d.\s]+)/.exec(text);
  const [, , p50, , p99, ...tail] = (summary?.[1] ?? '').trim().split(/\s+/).map(Number);
  const max = tail.at(-1);
  const steps = [...text.matchAll(/^([\d.]+)% <= ([\d.]+) milliseconds/gm)].map((m) => [
    Number(m[1]),
    Number(m[2]),
  ]);
  const p999 = steps.find(([percent]) => percent! >= 99.9)?.[1];
  if (!done || !rps || p50 === undefined || p99 === undefined || max === undefined || p999 === undefined) {
    throw new Error(`valkey-benchmark's output is not understood:\n${text.slice(-2000)}`);
  }
  return {
    requests: Number(done[1]),
    throughput: Number(rps[1]),
    p50Us: p50 * 1000,
    p99Us: p99 * 1000,
    p999Us: p999 * 1000,
    maxUs: max * 1000,
  };
}

/** valkey-benchmark accepts only whole seconds. */
export const wholeSeconds = (seconds: number): number => Math.max(1, Math.round(seconds));

export class ValkeyBenchmark implements LoadGenerator {
  readonly name = 'valkey-benchmark';

  constructor(
    private readonly path: string,
    private readonly core: number,
    private readonly own: OwnLoad,
  ) {}

  /**
   * The work must be a mix that benchmarkCommand() supports, or one command without placeholders that only
   * kvasir-load knows.
   */
  async run(server: BenchServer, r: LoadRequest): Promise<Sample> {
    const { clients, pipeline, work, seed, warmup, seconds } = r;
    const command = typeof work.send === 'string' ? benchmarkCommand(work.send) : work.send;
    if (!command) throw new Error('valkey-benchmark cannot send this');
    if (warmup > 0) await this.own.run(server, { ...r, seconds: warmup, warmup: 0 });
    return this.invoke(
      [server],
      [
        ...['-p', server.port, '-c', clients, '-P', pipeline, '-r', work.keyspace, '-d', work.valueSize],
        ...['--seed', seed, '--duration', wholeSeconds(seconds), '--', ...command],
      ],
    );
  }

  /** CPU time and memory are summed over `servers`. The time is taken around the whole process, so it includes connecting. */
  async invoke(
    servers: readonly BenchServer[],
    args: readonly (string | number)[],
    environment: NodeJS.ProcessEnv = {},
  ): Promise<Sample> {
    const before = servers.map((server) => server.usage());
    const out = await capture('taskset', ['-c', this.core, this.path, ...args].map(String), environment);
    const used = (field: 'cpuUs' | 'waitedUs'): number =>
      servers.reduce((sum, server, i) => sum + server.usage()[field] - before[i]![field], 0);
    const cpuUs = used('cpuUs');
    const { requests, ...figures } = parseBenchmarkOutput(out);
    const elapsedUs = (requests / figures.throughput) * 1e6;
    return {
      ...EMPTY_SAMPLE,
      ...figures,
      cpuUs: cpuUs / requests,
      busy: cpuUs / elapsedUs,
      waited: used('waitedUs') / elapsedUs,
      residentMb: servers.reduce((sum, server) => sum + server.residentBytes(), 0) / 2 ** 20,
    };
  }
}
