/** The time inside each command beside Valkey's, at a usual size and at ten times that. */
import { provenance, publishTable, significant } from '../report.js';
import { commandStats } from '../resp.js';
import { named } from '../scenarios.js';
import { BenchServer, killAllServers } from '../server.js';
import { SWEEP_REQUESTS, type SweepRequest, sweepData } from './sweep-requests.js';
import { type CostSettings, checkNoErrors, discardingClient } from './workload.js';

const SIZES = [100, 1000];
const CALLS_PER_SECOND = 500;

/** Returns a function that measures the microseconds per call. */
function timer(server: BenchServer, calls: number): (request: SweepRequest) => Promise<number> {
  const send = discardingClient(server);
  return async ({ name, restore, command }) => {
    await send([
      ['CONFIG', 'RESETSTAT'],
      ...Array.from({ length: calls }, () => [...restore, command]).flat(),
    ]);
    const info = await server.client.command('INFO', 'commandstats', 'errorstats');
    checkNoErrors(`${name} on ${server.program.id}`, info);
    // A total of 0 is below the statistic's resolution.
    return Math.max(1, commandStats(info, name).usec) / calls;
  };
}

export async function sweepBench({
  programs,
  cores,
  only,
  rounds,
  seconds,
  folder,
}: CostSettings): Promise<void> {
  const calls = Math.round(CALLS_PER_SECOND * seconds);
  const rows = named(SWEEP_REQUESTS, only).map((request) => ({
    request,
    excess: -Infinity,
    cells: [] as string[],
  }));
  let commands: string[] = [];
  for (const size of SIZES) {
    process.stderr.write(`size ${size}\n`);
    const timers = [];
    for (const program of programs) {
      const server = await BenchServer.start(program, cores[0], []);
      await server.client.pipeline(sweepData(size));
      if (commands.length === 0) commands = (await server.client.command('COMMAND', 'LIST')).split('\n');
      timers.push(timer(server, calls));
    }
    for (const row of rows) {
      const best = timers.map(() => Infinity);
      for (let round = 0; round < rounds; round++)
        for (const [i, time] of timers.entries()) best[i] = Math.min(best[i]!, await time(row.request));
      const [ours, theirs] = [best[0]!, Math.min(...best.slice(1))];
      row.excess = Math.max(row.excess, ours - theirs);
      row.cells.push(`${significant(ours)} / ${significant(theirs)}`, (ours / theirs).toFixed(2));
    }
    killAllServers();
  }
  const measured = new Set(rows.flatMap(({ request: { name } }) => [name, name.split('|')[0]]));
  const head = [
    '# The time inside each command',
    '',
    `${provenance('--sweep')}; µs per call from INFO commandstats, best of ${rounds} alternating rounds of ${calls} calls, ` +
      'largest excess first. Ratios of times below 1 µs say little. ' +
      'The size counts keys, elements and string bytes. Keys with `~` are restored before each call.',
    '',
    `Not measured: ${commands
      .filter((name) => !measured.has(name))
      .sort()
      .join(', ')}.`,
    '',
    `| request |${SIZES.map((size) => ` size ${size}: Kvasir / Valkey | ratio |`).join('')}`,
    `|---|${'---:|---:|'.repeat(SIZES.length)}`,
  ];
  rows.sort((a, b) => b.excess - a.excess);
  publishTable(
    folder,
    'sweep.md',
    head,
    rows.map(({ request, cells }) => [`\`${request.command.join(' ')}\``, ...cells]),
  );
}
