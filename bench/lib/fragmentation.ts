/** Workloads that fragment the heap, judged by resident memory a fixed time after their end. */
import { setTimeout as sleep } from 'node:timers/promises';
import { strings } from './dataset.js';
import type { OwnLoad } from './load.js';
import { infoField } from './resp.js';
import type { FragmentationScenario } from './scenarios.js';
import type { BenchServer } from './server.js';

export const RECOVERY_SECONDS = 20;
const MB = 2 ** 20;
const KEYS = 3_000_000;
const CACHE_BYTES = 300 * MB;

async function deleteNineInTen(server: BenchServer): Promise<void> {
  for (let from = 0; from < KEYS; from += 1000) {
    const numbers = Array.from({ length: 1000 }, (_, i) => from + i).filter((n) => n % 10 !== 0);
    await server.client.command('DEL', ...numbers.map((n) => `key:${String(n).padStart(12, '0')}`));
  }
  const left = Number(await server.client.command('DBSIZE'));
  if (left !== KEYS / 10) throw new Error(`${server.program.id} holds ${left} keys instead of ${KEYS / 10}`);
}

/** Writes as much as the cache holds in each size. Eviction leaves some keys of every size behind. */
async function driftValueSizes(server: BenchServer, load: OwnLoad): Promise<void> {
  await server.client.command(
    'CONFIG',
    'SET',
    'maxmemory',
    `${CACHE_BYTES}`,
    'maxmemory-policy',
    'allkeys-lfu',
  );
  for (const valueSize of [150, 300, 600, 1200]) {
    const requests = Math.ceil(CACHE_BYTES / valueSize);
    const send = ['SET', `${valueSize}:__rand_int__`, '__data__'];
    await load.fill(server, [{ send, requests, keyspace: requests, valueSize }]);
  }
}

export function fragmentationScenarios(): FragmentationScenario[] {
  const common = {
    kind: 'fragmentation',
    section: `Fragmentation: resident memory after ${RECOVERY_SECONDS} s, with activedefrag if the build has it`,
    metric: 'residentMb',
    target: null,
    standard: false,
  } as const;
  return [
    {
      ...common,
      name: 'defrag-deleted',
      title: '3 M values of 200 B, nine in ten deleted',
      dataset: strings(KEYS, 200),
      fragment: deleteNineInTen,
    },
    {
      ...common,
      name: 'defrag-drift',
      title: 'maxmemory 300mb, LFU, values from 60 to 1,200 B',
      dataset: strings(KEYS, 60),
      fragment: driftValueSizes,
    },
  ];
}

/** Runs the scenario on an empty server, and returns its resident memory in MB. */
export async function measureFragmentation(
  scenario: FragmentationScenario,
  server: BenchServer,
  load: OwnLoad,
  progress: (line: string) => void,
): Promise<number> {
  const { id } = server.program;
  await server.client
    .command('CONFIG', 'SET', 'activedefrag', 'yes')
    .catch(() => progress(`${id} refuses activedefrag and is measured without it`));
  const idle = await server.settledResidentBytes();
  await load.fill(server, scenario.dataset.steps);
  await scenario.fragment(server, load);
  await sleep(RECOVERY_SECONDS * 1000);
  const resident = server.residentBytes();
  const used = Number(infoField(await server.client.command('INFO', 'memory'), 'used_memory'));
  progress(
    `${id}: resident memory above the idle ${Math.round(idle / MB)} MB is ` +
      `${((resident - idle) / used).toFixed(2)} times the ${Math.round(used / MB)} MB in use`,
  );
  return resident / MB;
}
