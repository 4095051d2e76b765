/**
 * Compares each command's execution time (INFO commandstats) with Valkey's, at a typical data size and at ten
 * times that size.
 */

import { named } from '../../filter.js';
import { sampleRounds } from '../../load/rounds.js';
import { publish } from '../../report/format.js';
import { bestPeer } from '../../report/verdict.js';
import { startCluster } from '../../servers/nodes.js';
import { commandStats } from '../../servers/resp.js';
import { BenchServer, killAllServers, type ServerProgram } from '../../servers/server.js';
import { type Cost, SWEEP_SIZES, sweepPage } from './pages.js';
import {
  MY_ID,
  needsCluster,
  SWEEP_REQUESTS,
  type SweepRequest,
  sweepClusterData,
  sweepData,
} from './sweep-requests.js';
import { type CostSettings, checkNoErrors, discardingClient } from './workload.js';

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
    // commandstats counts whole microseconds, so round a total of 0 up to 1.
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

export async function sweepBench(settings: CostSettings): Promise<void> {
  const { programs, cores, only, rounds, seconds, folder } = settings;
  const calls = Math.round(CALLS_PER_SECOND * seconds);
  const rows = named(SWEEP_REQUESTS, only).map((request) => ({ ...request, costs: [] as Cost[] }));
  for (const size of SWEEP_SIZES) {
    process.stderr.write(`size ${size}\n`);
    const timers = await Promise.all(programs.map((program) => startTimer(program, cores[0], size, calls)));
    for (const row of rows) {
      const [ours, ...peers] = await sampleRounds(timers, rounds, (time) => time(row));
      row.costs.push({ ours: ours!, theirs: bestPeer('lower', peers) });
    }
    killAllServers();
  }
  publish(folder, 'sweep.md', sweepPage(settings, calls, rows));
}
