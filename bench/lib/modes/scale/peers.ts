/** The cost of elections for one real voting primary in a cluster of 2,000 nodes. The other nodes are mocks. */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { provenance, publish, versions } from '../../report/format.js';
import { until } from '../../servers/nodes.js';
import { infoField } from '../../servers/resp.js';
import { BenchServer, freePort, type ServerProgram } from '../../servers/server.js';
import { type Figures, figuresTable } from './figures.js';
import { MockCluster } from './mock-cluster.js';

const SHARDS = 1000;
const PINGS = 1000;
const VOTES = 100;
/** Extra measuring time, so that work that a server defers to its next tick is counted too. */
const DEFERRED_MS = 150;
const ROUND_TIMEOUT_MS = 120_000;
/** Long enough that no routine pings occur during a measurement. */
const NODE_TIMEOUT_MS = 4 * ROUND_TIMEOUT_MS;

/** The server's CPU time and the elapsed time, in ms for each of `times` runs. */
async function cost(
  server: BenchServer,
  title: string,
  times: number,
  run: (index: number) => Promise<unknown>,
): Promise<Figures> {
  const { cpuUs } = server.usage();
  const begin = performance.now();
  for (let i = 0; i < times; i++) await run(i);
  const elapsed = performance.now() - begin;
  await sleep(DEFERRED_MS);
  return {
    [`${title}, CPU ms`]: (server.usage().cpuUs - cpuUs) / 1000 / times,
    [`${title}, elapsed ms`]: elapsed / times,
  };
}

async function elections(server: BenchServer, mocks: MockCluster, shards: number): Promise<Figures> {
  const info = async (field: string) => infoField(await server.client.command('CLUSTER', 'INFO'), field);
  await until('the node is up', async () => (await info('cluster_state')) === 'ok', 60, 100);
  const ping = await cost(server, 'Answering a ping', PINGS, () => mocks.ping());
  const victims = Math.ceil(shards / 2) - 1;
  await mocks.fail(victims);
  await sleep(2 * DEFERRED_MS);
  const vote = await cost(server, 'A vote', Math.min(VOTES, victims), (i) => mocks.requestVote(i + 1));
  let failedSlots = Number(await info('cluster_slots_fail'));
  const election = await cost(server, "A vote and the winner's claim", victims, async (i) => {
    await mocks.requestVote(i + 1);
    failedSlots -= await mocks.claim(i + 1);
  });
  if (Number(await info('cluster_slots_fail')) !== failedSlots) throw new Error('a claim was not accepted');
  const announcement = await cost(server, 'Announcing an epoch', 1, () =>
    Promise.all([mocks.announcement(), server.client.command('CLUSTER', 'BUMPEPOCH')]),
  );
  return { ...ping, ...vote, ...election, ...announcement, 'Resident MB': server.residentBytes() / 2 ** 20 };
}

/** Starts a new server, because elections are rare and so run in code that the JIT compiler has not seen. */
export async function measureAmongMocks(
  program: ServerProgram,
  core: number | string,
  shards: number,
): Promise<Figures> {
  const mocks = new MockCluster(shards);
  let server: BenchServer | undefined;
  try {
    const nodesConf = await mocks.listen();
    const folder = mkdtempSync(join(tmpdir(), 'kvasir-bench-'));
    writeFileSync(join(folder, 'nodes.conf'), nodesConf);
    const busPort = await freePort();
    // Bus links count as clients.
    const args = ['--cluster-enabled', 'yes', '--cluster-port', `${busPort}`, '--maxclients', '10000'];
    args.push('--cluster-node-timeout', `${NODE_TIMEOUT_MS}`);
    server = await BenchServer.start(program, core, args, folder);
    const timeout = sleep(ROUND_TIMEOUT_MS, null, { ref: false });
    const figures = await Promise.race([
      mocks.join(busPort).then(() => elections(server!, mocks, shards)),
      timeout,
    ]);
    if (figures === null) throw new Error(`${program.id} did not answer a mock:\n${server.log.slice(-1000)}`);
    return figures;
  } finally {
    mocks.close();
    server?.kill();
  }
}

export async function peersBench({ programs, serverCore, rounds, folder }: ModeSettings): Promise<void> {
  const figures = await sampleRounds(programs, rounds, (program, round) => {
    process.stderr.write(`${program.id}: round ${round + 1}\n`);
    return measureAmongMocks(program, serverCore, SHARDS);
  });
  publish(folder, 'peers.md', [
    '# One real node among 1,999 mock peers',
    `${provenance(`--peers --rounds ${rounds}`)}; ${versions(programs)}. Medians and ranges of alternating rounds, each with a new process.`,
    'The node is one of 1,000 primaries with a replica each, and has a loopback link to and from every mock. After the pings, 499 primaries ' +
      'are reported as failed, and their elections follow each other without a pause. The node timeout is raised, so that routine pings are not counted.',
    figuresTable(programs, figures),
    "CPU time is that of all the server's threads, on one core. Elapsed time includes the disk, and the mocks on another core. A vote " +
      'includes writing and syncing `nodes.conf`. An announcement is `CLUSTER BUMPEPOCH`, until every live mock has the epoch.',
  ]);
}
