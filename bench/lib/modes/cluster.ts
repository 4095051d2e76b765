/**
 * Compares Kvasir with Valkey in cluster mode. The standalone rows show the cost of cluster mode for each
 * server.
 */

import { named } from '../filter.js';
import { sampleRounds } from '../load/rounds.js';
import { type ValkeyBenchmark, wholeSeconds } from '../load/valkey-benchmark.js';
import type { ModeSettings } from '../options.js';
import { comparisonTable, LEGEND } from '../report/comparison.js';
import { provenance, publish, versions } from '../report/format.js';
import type { Sample, ScenarioResult } from '../report/results.js';
import { compareRates } from '../report/stats.js';
import { type SlotRange, startCluster } from '../servers/nodes.js';
import { BenchServer, killAllServers, type ServerProgram } from '../servers/server.js';

const CLIENTS = 48;
const SLOTS = 16_384;

interface Layout {
  readonly name: string;
  readonly title: string;
  /** One range per node; empty without cluster mode. */
  readonly slots: readonly SlotRange[];
  /**
   * The key name. With {tag}, valkey-benchmark runs in its cluster mode, where each client uses keys of its
   * own node.
   */
  readonly key: string;
  /** Measure only the first node. The others stay idle on the load generator's core. */
  readonly apart?: boolean;
}

const LAYOUTS: readonly Layout[] = [
  { name: 'standalone', title: 'standalone', slots: [], key: 'key:__rand_int__' },
  { name: 'slot-check', title: 'one node', slots: [[0, 16383]], key: 'key:__rand_int__' },
  {
    name: 'one-of-three',
    title: 'one of three nodes',
    slots: [
      [0, 16381],
      [16382, 16382],
      [16383, 16383],
    ],
    key: '{key}:__rand_int__',
    apart: true,
  },
  {
    name: 'three-on-one-core',
    title: 'three nodes on one core',
    slots: [
      [0, 5460],
      [5461, 10922],
      [10923, 16383],
    ],
    key: 'key:{tag}:__rand_int__',
  },
];

/** Returns the measured servers. They are never paused, which would trip failure detection. */
async function start(
  program: ServerProgram,
  cores: [number, number],
  layout: Layout,
): Promise<BenchServer[]> {
  if (layout.slots.length === 0) return [await BenchServer.start(program, cores[0], [])];
  const members = layout.slots.map((slots, i) => ({ core: cores[layout.apart && i > 0 ? 1 : 0], slots }));
  const servers = (await startCluster(program, members)).map(({ server }) => server);
  return layout.apart ? servers.slice(0, 1) : servers;
}

async function measure(
  layout: Layout,
  settings: ModeSettings,
  benchmark: ValkeyBenchmark,
): Promise<ScenarioResult[]> {
  const { programs, cores, keys, valueSize, rounds, seconds } = settings;
  const keyspace = layout.key.includes('{tag}')
    ? ['--cluster', '--threads', 1, '-r', Math.ceil(keys / SLOTS)]
    : ['-r', keys];
  const run = (servers: BenchServer[], command: string, options: (string | number)[]): Promise<Sample> =>
    benchmark.invoke(servers, [
      ...['-p', servers[0]!.port, '-c', CLIENTS, '-d', valueSize, ...keyspace, ...options],
      ...['--', command, layout.key, ...(command === 'SET' ? ['__data__'] : [])],
    ]);
  const sides: BenchServer[][] = [];
  for (const program of programs) {
    const servers = await start(program, cores, layout);
    // With random keys, three times as many SETs as keys leave about 5 % of them unset.
    await run(servers, 'SET', ['-P', 100, '-n', 3 * keys]);
    sides.push(servers);
  }
  const results: ScenarioResult[] = [];
  for (const command of ['SET', 'GET']) {
    for (const depth of [1, 32]) {
      const options = ['-P', depth, '--duration', wholeSeconds(seconds)];
      const samples = await sampleRounds(sides, rounds, (servers) => run(servers, command, options));
      results.push(compareRates(`${command}, depth ${depth}, ${layout.title}`, programs, samples));
    }
  }
  return results;
}

export async function clusterBench(settings: ModeSettings, benchmark: ValkeyBenchmark): Promise<void> {
  const { programs, only, keys, valueSize, rounds, seconds, folder } = settings;
  const results: ScenarioResult[] = [];
  for (const layout of named(LAYOUTS, only)) {
    process.stderr.write(`${layout.title}\n`);
    results.push(...(await measure(layout, settings, benchmark).finally(killAllServers)));
  }
  publish(folder, 'cluster.md', [
    '# Cluster mode',
    `${provenance(`--cluster --rounds ${rounds} --seconds ${wholeSeconds(seconds)}`)}; ${versions(programs)}. ${CLIENTS} clients of valkey-benchmark, ` +
      `${keys} keys with values of ${valueSize} B; alternating rounds. "One of three nodes" holds all keys in one slot while the other two idle.`,
    comparisonTable(results),
    LEGEND,
  ]);
}
