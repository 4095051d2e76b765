/** Compares the time to the first reply, and the memory of an idle server, with Valkey. */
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

export async function startBench({ programs, cores, rounds, seconds, folder }: ModeSettings): Promise<void> {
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
  ]);
}
