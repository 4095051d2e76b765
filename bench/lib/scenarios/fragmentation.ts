/** Workloads that fragment the heap. Resident memory is measured a fixed time after they end. */
import { strings } from '../load/dataset.js';
import type { OwnLoad } from '../load/generator.js';
import { EMPTY_SAMPLE, type Sample } from '../report/results.js';
import { infoField } from '../servers/resp.js';
import type { BenchServer } from '../servers/server.js';
import type { FragmentationScenario } from './types.js';

export const RECOVERY_SECONDS = 20;
const MB = 2 ** 20;
const CACHE_BYTES = 300 * MB;

async function deleteNineInTen(
  server: BenchServer,
  load: OwnLoad,
  keys: number,
  valueSize: number,
): Promise<void> {
  await load.fill(server, strings(keys, valueSize).steps);
  for (let from = 0; from < keys; from += 1000) {
    const numbers = Array.from({ length: 1000 }, (_, i) => from + i).filter((n) => n % 10 !== 0);
    await server.client.command('DEL', ...numbers.map((n) => `key:${String(n).padStart(12, '0')}`));
  }
  const left = Number(await server.client.command('DBSIZE'));
  if (left !== keys / 10) throw new Error(`${server.program.id} holds ${left} keys instead of ${keys / 10}`);
}

/** Overfills the cache with each size in turn. Some keys are read, so they outlive their neighbours in memory. */
async function driftValueSizes(server: BenchServer, load: OwnLoad, sizes: readonly number[]): Promise<void> {
  await server.client.command(
    'CONFIG',
    'SET',
    'maxmemory',
    `${CACHE_BYTES}`,
    'maxmemory-policy',
    'allkeys-lfu',
  );
  for (const valueSize of sizes) {
    const requests = Math.ceil((1.2 * CACHE_BYTES) / (valueSize + 40));
    const key = `${valueSize}:__rand_int__`;
    const connections = ['--clients', 4, '--pipeline', valueSize < 4000 ? 64 : 4];
    const work = ['--requests', requests, '--keyspace', 10 * requests, '--value-size', valueSize];
    await load.invoke(server, [...connections, ...work, '--', 'SET', key, '__data__'].map(String));
    // Touch the lowest twentieth of the key numbers. Keys were written in random order, so these keys are
    // scattered in memory.
    const hot = Math.ceil(requests / 2);
    await load.fill(server, [{ send: ['TOUCH', key], requests: hot, keyspace: hot, valueSize: 0 }]);
  }
}

export function fragmentationScenarios(): FragmentationScenario[] {
  const common = {
    kind: 'fragmentation',
    section: `Fragmentation: resident memory after ${RECOVERY_SECONDS} s, with activedefrag if the build has it`,
    metric: 'residentMb',
    standard: false,
  } as const;
  return [
    {
      ...common,
      name: 'defrag-deleted',
      title: '3 M values of 200 B, nine in ten deleted',
      fragment: (server, load) => deleteNineInTen(server, load, 3_000_000, 200),
    },
    {
      ...common,
      name: 'defrag-drift',
      title: 'maxmemory 300mb, LFU, values from 60 to 1,200 B',
      fragment: (server, load) => driftValueSizes(server, load, [60, 150, 300, 600, 1200]),
    },
    {
      ...common,
      name: 'defrag-deleted-large',
      title: '70,000 values of 9 KB, nine in ten deleted',
      fragment: (server, load) => deleteNineInTen(server, load, 70_000, 9000),
    },
    {
      ...common,
      name: 'defrag-drift-large',
      title: 'maxmemory 300mb, LFU, values from 4 to 120 KB',
      fragment: (server, load) => driftValueSizes(server, load, [4000, 9000, 20_000, 50_000, 120_000]),
    },
  ];
}

/** Runs the scenario on an empty server. A client sends PING every 0.5 ms while the server recovers. */
export async function measureFragmentation(
  scenario: FragmentationScenario,
  server: BenchServer,
  load: OwnLoad,
  progress: (line: string) => void,
): Promise<Sample> {
  const { id } = server.program;
  await server.client
    .command('CONFIG', 'SET', 'activedefrag', 'yes')
    .catch(() =>
      progress(`${id} refuses activedefrag and is measured without it; conda-forge's build accepts it`),
    );
  const idle = await server.settledResidentBytes();
  await scenario.fragment(server, load);
  const probe = ['--clients', '1', '--rate', '2000', '--seconds', `${RECOVERY_SECONDS}`, '--', 'PING'];
  const { latencyUs } = await load.invoke(server, probe);
  const resident = server.residentBytes();
  const used = Number(infoField(await server.client.command('INFO', 'memory'), 'used_memory'));
  return {
    ...EMPTY_SAMPLE,
    residentMb: resident / MB,
    residentRatio: (resident - idle) / used,
    p99Us: latencyUs.p99,
    maxUs: latencyUs.max,
  };
}
