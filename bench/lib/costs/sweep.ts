/** The time inside each command beside Valkey's, at a usual size and at ten times that. */

import { startCluster } from '../nodes.js';
import { provenance, publishTable, significant } from '../report.js';
import { commandStats } from '../resp.js';
import { named } from '../scenarios.js';
import { BenchServer, killAllServers, type ServerProgram } from '../server.js';
import {
  MY_ID,
  NOT_SWEPT,
  needsCluster,
  SWEEP_REQUESTS,
  type SweepRequest,
  sweepClusterData,
  sweepData,
} from './sweep-requests.js';
import { type CostSettings, checkNoErrors, discardingClient } from './workload.js';

const SIZES = [100, 1000];
const CALLS_PER_SECOND = 500;

/** Measures the microseconds per call. */
type Timer = (request: SweepRequest) => Promise<number>;

function timer(server: BenchServer, calls: number, id = ''): Timer {
  const send = discardingClient(server);
  return async ({ name, commands }) => {
    const once = commands.map((command) => command.map((arg) => (arg === MY_ID ? id : arg)));
    await send([['CONFIG', 'RESETSTAT'], ...Array.from({ length: calls }, () => once).flat()]);
    const info = await server.client.command('INFO', 'commandstats', 'errorstats');
    checkNoErrors(`${name} on ${server.program.id}`, info);
    const stats = commandStats(info, name);
    if (stats.calls < calls)
      throw new Error(`${name} ran ${stats.calls} of ${calls} times on ${server.program.id}`);
    // A total of 0 is below the statistic's resolution.
    return Math.max(1, stats.usec) / stats.calls;
  };
}

/** Starts a standalone server and a cluster of one node. */
async function startTimer(program: ServerProgram, core: number, size: number, calls: number): Promise<Timer> {
  const server = await BenchServer.start(program, core, []);
  await server.client.pipeline(sweepData(size));
  const node = (await startCluster(program, [{ core, slots: [0, 16_383] }]))[0]!;
  await node.server.client.pipeline(sweepClusterData(size));
  const [standalone, clustered] = [timer(server, calls), timer(node.server, calls, node.id)];
  return (request) => (needsCluster(request) ? clustered : standalone)(request);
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
  for (const size of SIZES) {
    process.stderr.write(`size ${size}\n`);
    const timers = await Promise.all(programs.map((program) => startTimer(program, cores[0], size, calls)));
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
  const head = [
    '# The time inside each command',
    '',
    `${provenance('--sweep')}; µs per call from INFO commandstats, best of ${rounds} alternating rounds of ${calls} calls, ` +
      'largest excess first. Ratios of times below 1 µs say little. ' +
      'The size counts keys, elements and string bytes. Keys with `~` are restored before each call.',
    '',
    'Not measured:',
    '',
    ...NOT_SWEPT.map(([reason, patterns]) => `- ${reason}: \`${patterns}\`.`),
    '',
    `| request |${SIZES.map((size) => ` size ${size}: Kvasir / Valkey | ratio |`).join('')}`,
    `|---|${'---:|---:|'.repeat(SIZES.length)}`,
  ];
  rows.sort((a, b) => b.excess - a.excess);
  publishTable(
    folder,
    'sweep.md',
    head,
    rows.map(({ request, cells }) => [request.title, ...cells]),
  );
}
