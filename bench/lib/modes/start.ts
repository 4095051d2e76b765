/** Compares the time to the first reply, and the memory of an idle server, with Valkey, and the library's and tools' starts with a bare Node. */
import { spawnSync } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ModeSettings } from '../options.js';
import { markdownTable, provenance, publish, significant, versions } from '../report/format.js';
import { median } from '../report/stats.js';
import { BenchServer, freePort, type ServerProgram } from '../servers/server.js';

const MIB = 2 ** 20;
const KINDS = [
  { title: 'Standalone', args: [] },
  { title: 'Cluster node', args: ['--cluster-enabled', 'yes'] },
] as const;

const COLUMNS = ['First reply, ms', 'CPU time, ms', 'Resident when idle, MiB'] as const;
type Figures = Record<(typeof COLUMNS)[number], number>;

async function measure(
  program: ServerProgram,
  core: number,
  args: readonly string[],
  idleSeconds: number,
): Promise<Figures> {
  const server = await BenchServer.start(program, core, [...args, '--cluster-port', `${await freePort()}`]);
  try {
    const { cpuUs } = server.usage();
    await sleep(idleSeconds * 1000);
    return {
      'First reply, ms': server.firstReplyMs,
      'CPU time, ms': cpuUs / 1000,
      'Resident when idle, MiB': server.residentBytes() / MIB,
    };
  } finally {
    server.kill();
  }
}

/** A run is short and varies much, so each round has several. */
const RUNS_PER_ROUND = 5;

/** The CPU time of a run of Node in ms, on all of its threads. */
function cpuTimeOf(args: readonly string[], core: number, cwd: string): number {
  const timed = ['bash', '-c', 'TIMEFORMAT="%3U %3S"; time "$@"', 'bash', process.execPath, ...args];
  const env = { ...process.env, LC_ALL: 'C' };
  const { status, stderr } = spawnSync('taskset', ['-c', `${core}`, ...timed], {
    cwd,
    env,
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(`node ${args.join(' ')}: ${stderr}`);
  const [user, system] = stderr.trim().split(/\s/).slice(-2);
  return (Number(user) + Number(system)) * 1000;
}

async function measureShortRuns({ programs, cores, rounds, root }: ModeSettings): Promise<string> {
  const httpPort = await freePort();
  const server = await BenchServer.start(programs[0]!, cores[0], ['--http-port', `${httpPort}`]);
  try {
    const embed = `import { createServer } from 'kvasir';
      const server = createServer(); await server.listen(); await server.close();`;
    const runs = Object.entries({
      '`node -e 0`': ['-e', '0'],
      'Import, `listen()` and `close()`': ['--input-type=module', '-e', embed],
      '`kvasir cli ping`': ['bin/kvasir', 'cli', '-p', `${server.port}`, 'ping'],
      '`kvasir ready`': ['bin/kvasir', 'ready', `http://127.0.0.1:${httpPort}`],
    });
    const runAll = () => runs.map(([, args]) => cpuTimeOf(args, cores[1], root));
    // Fills the code caches.
    runAll();
    const samples = Array.from({ length: rounds * RUNS_PER_ROUND }, runAll);
    const medianOf = (i: number) => median(samples.map((times) => times[i]!));
    return markdownTable(
      runs.map(([title], i) => ({
        [`Program, median of ${samples.length} alternating runs`]: title,
        'CPU time, ms': significant(medianOf(i)),
        'Over a bare Node': significant(medianOf(i) / medianOf(0)),
      })),
    );
  } finally {
    server.kill();
  }
}

export async function startBench(settings: ModeSettings): Promise<void> {
  const { programs, cores, rounds, seconds, folder } = settings;
  // Node would parse these certificates before it runs any program.
  delete process.env.NODE_EXTRA_CA_CERTS;
  const rows = [];
  for (const { title, args } of KINDS) {
    // Fills the page cache and Kvasir's code cache.
    for (const program of programs) await measure(program, cores[0], args, 0);
    const samples = programs.map((): Figures[] => []);
    for (let round = 0; round < rounds; round++) {
      for (const [i, program] of programs.entries())
        samples[i]!.push(await measure(program, cores[0], args, seconds));
    }
    const cells = COLUMNS.map((column) => [
      column,
      samples.map((list) => significant(median(list.map((figures) => figures[column])))).join(' / '),
    ]);
    rows.push({ Server: title, ...Object.fromEntries(cells) });
  }
  publish(folder, 'start.md', [
    '# Start-up and idle memory',
    `${provenance('--start')}; ${versions(programs)}, in that order. Medians of ${rounds} starts on one core, ` +
      `without data, after one start that is not counted. The time runs from the spawn to the reply to PING. Memory is read ${seconds} s later, after one INFO.`,
    markdownTable(rows),
    await measureShortRuns(settings),
  ]);
}
