/**
 * What a cluster costs. A node that looks up the slot of every key, and who has it, beside the same server without
 * cluster mode; beside such a node, one that two others talk with, as in a cluster whose nodes have cores of their own;
 * and three nodes that share a core, per request.
 */
import { type ComparisonSettings, capture, parseBenchmarkOutput } from './load.js';
import { type SlotRange, startCluster } from './nodes.js';
import { provenance, publishTable } from './report.js';
import { named } from './scenarios.js';
import { BenchServer, type ServerProgram } from './server.js';
import { median } from './stats.js';

const ALL: SlotRange = [0, 16383];
const THIRDS: readonly SlotRange[] = [
  [0, 5460],
  [5461, 10922],
  [10923, 16383],
];
const CLIENTS = 48;
const KEYS = 1_000_000;
const VALUE_BYTES = 64;
/** Of a slot, where keys are named by slot. */
const KEYS_PER_SLOT = 61;

interface Layout {
  readonly name: string;
  /** null: not in cluster mode. */
  readonly slots: readonly SlotRange[] | null;
  /** The first node has the core to itself, and is what is measured. */
  readonly apart?: boolean;
}

const ALONE: Layout = { name: 'alone', slots: null };
const ONE_NODE: Layout = { name: 'one node', slots: [ALL] };
const ONE_OF_THREE: Layout = {
  name: 'one of three nodes',
  slots: [
    [0, 16381],
    [16382, 16382],
    [16383, 16383],
  ],
  apart: true,
};
const THREE_NODES: Layout = { name: 'three nodes on one core', slots: THIRDS };

/** `by-slot`: valkey-benchmark names them so, each client for a node of its own; it does not take a redirection. */
type Keys = 'any' | 'of-one-slot' | 'by-slot';

interface Comparison {
  readonly name: string;
  readonly keys: Keys;
  readonly layouts: readonly [Layout, Layout];
}

const COMPARISONS: readonly Comparison[] = [
  { name: 'slot-check', keys: 'any', layouts: [ALONE, ONE_NODE] },
  { name: 'one-of-three', keys: 'of-one-slot', layouts: [ONE_NODE, ONE_OF_THREE] },
  { name: 'three-on-one-core', keys: 'by-slot', layouts: [ONE_NODE, THREE_NODES] },
];

const WORK = (['SET', 'GET'] as const).flatMap((command) =>
  [1, 32].map((pipeline) => ({ command, pipeline })),
);

interface Figures {
  /** Server time of a request, on all nodes, in µs. */
  cpuUs: number;
  throughput: number;
}

class Servers {
  private constructor(
    private readonly servers: readonly BenchServer[],
    private readonly measured = servers.length,
  ) {}

  static async start(program: ServerProgram, cores: [number, number], layout: Layout): Promise<Servers> {
    const [core, other] = cores;
    if (layout.slots === null) return new Servers([await BenchServer.start(program, core, [])]);
    const nodes = await startCluster(
      program,
      layout.slots.map((slots, i) => ({ core: layout.apart && i > 0 ? other : core, slots })),
    );
    return new Servers(
      nodes.map(({ server }) => server),
      layout.apart ? 1 : nodes.length,
    );
  }

  async run(benchmark: string, core: number, keys: Keys, words: readonly string[]): Promise<Figures> {
    const cpu = () =>
      this.servers.slice(0, this.measured).reduce((sum, server) => sum + server.usage().cpuUs, 0);
    const target = [
      '-p',
      `${this.servers[0]!.port}`,
      ...(keys === 'by-slot' ? ['--cluster', '--threads', '1'] : []),
    ];
    const before = cpu();
    const out = await capture('taskset', ['-c', `${core}`, benchmark, ...target, ...words]);
    const after = cpu();
    const { requests, throughput } = parseBenchmarkOutput(out);
    return { cpuUs: (after - before) / requests, throughput };
  }

  signal(signal: 'pause' | 'resume'): void {
    for (const server of this.servers) server[signal]();
  }

  kill(): void {
    for (const server of this.servers) server.kill();
  }
}

function words(command: 'SET' | 'GET', keys: Keys, options: readonly string[]): string[] {
  const key = {
    any: 'key:__rand_int__',
    'of-one-slot': '{key}:__rand_int__',
    'by-slot': 'key:{tag}:__rand_int__',
  }[keys];
  const keyspace = keys === 'by-slot' ? KEYS_PER_SLOT : KEYS;
  const fixed = ['-c', `${CLIENTS}`, '-r', `${keyspace}`, '-d', `${VALUE_BYTES}`, ...options, '--'];
  return [...fixed, command, key, ...(command === 'SET' ? ['__data__'] : [])];
}

/** One comparison of one program: its two layouts in turn, all commands and depths. */
async function round(
  settings: ComparisonSettings,
  program: ServerProgram,
  { keys, layouts }: Comparison,
  add: (row: string, layout: string, figures: Figures) => void,
): Promise<void> {
  const { benchmark, cores, seconds } = settings;
  const running = new Map<string, Servers>();
  try {
    for (const layout of layouts) {
      const servers = await Servers.start(program, cores, layout);
      running.set(layout.name, servers);
      // Random keys: three times as many SETs leave one of twenty unset.
      await servers.run(benchmark, cores[1], keys, words('SET', keys, ['-P', '100', '-n', `${3 * KEYS}`]));
      servers.signal('pause');
    }
    for (const { command, pipeline } of WORK) {
      for (const [name, servers] of running) {
        servers.signal('resume');
        const options = ['-P', `${pipeline}`, '--duration', `${seconds}`];
        const figures = await servers.run(benchmark, cores[1], keys, words(command, keys, options));
        servers.signal('pause');
        add(`${command}, depth ${pipeline}`, name, figures);
      }
    }
  } finally {
    for (const servers of running.values()) servers.kill();
  }
}

export async function clusterBench(settings: ComparisonSettings): Promise<void> {
  const { programs, cores, only, rounds, folder } = settings;
  const chosen = named(COMPARISONS, only);
  const seconds = Math.max(1, Math.round(settings.seconds));
  /** By comparison, row, program and layout. */
  const samples = new Map<string, Figures[]>();
  const key = (...parts: string[]) => parts.join('|');
  for (let i = 0; i < rounds; i++) {
    for (const comparison of chosen) {
      for (const program of i % 2 === 0 ? programs : [...programs].reverse()) {
        process.stderr.write(`round ${i + 1}: ${comparison.name}: ${program.id}\n`);
        await round({ ...settings, seconds }, program, comparison, (row, layout, figures) => {
          const at = key(comparison.name, row, program.id, layout);
          samples.set(at, [...(samples.get(at) ?? []), figures]);
        });
      }
    }
  }
  const rows = chosen.flatMap(({ name: what, layouts }) =>
    WORK.flatMap(({ command, pipeline }) =>
      programs.map(({ id }) => {
        const row = `${command}, depth ${pipeline}`;
        const [base, cluster] = layouts.map(({ name }) => samples.get(key(what, row, id, name))!);
        const cpu = (list: readonly Figures[]) => median(list.map(({ cpuUs }) => cpuUs));
        const rate = (list: readonly Figures[]) => median(list.map(({ throughput }) => throughput));
        const ratios = base!.map(({ cpuUs }, i) => cluster![i]!.cpuUs / cpuUs);
        return [
          `${layouts[1].name} against ${layouts[0].name}: ${row}`,
          id,
          cpu(base!).toFixed(3),
          cpu(cluster!).toFixed(3),
          `${(cpu(cluster!) / cpu(base!)).toFixed(2)} (${Math.min(...ratios).toFixed(2)}-${Math.max(...ratios).toFixed(2)})`,
          `${Math.round(rate(base!) / 1000)} / ${Math.round(rate(cluster!) / 1000)}`,
        ];
      }),
    ),
  );
  const head = [
    '# The overhead of cluster mode',
    '',
    `${provenance('--cluster')}; the server on core ${cores[0]}, valkey-benchmark on core ${cores[1]}; ${CLIENTS} clients, ` +
      `1 M keys, ${VALUE_BYTES} B; CPU time of the servers per request, medians of ${rounds} rounds of ${seconds} s, ` +
      'smallest and largest ratio of a round. `alone` is without cluster mode; the other two of `one of three nodes` ' +
      'are on the core of the load, and have nothing to do.',
    '',
    '| scenario | server | before, µs | after, µs | ratio (rounds) | k requests a second |',
    '|---|---|---:|---:|---:|---:|',
  ];
  publishTable(folder, 'cluster.md', head, rows);
}
