/** A cluster of real processes on this host: how long it takes to form, what it costs when idle, and how soon it recovers. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { named } from '../../filter.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { provenance, publish, versions } from '../../report/format.js';
import type { BenchNode } from '../../servers/nodes.js';
import { type BenchServer, killAllServers, type ServerProgram } from '../../servers/server.js';
import { type Figures, figuresTable } from './figures.js';
import {
  cluster,
  form,
  idleCpu,
  isUp,
  NODE_TIMEOUT_MS,
  nodesOf,
  replication,
  type Shard,
  startShards,
  untilAll,
  WARM_PINGS,
  warmUp,
} from './processes.js';
import { victimCount } from './zones.js';

/** The duration of the idle measurement: two ping intervals. */
const IDLE_SECONDS = 15;
/** Durable nodes send no pings, so only time warms them. */
const DURABLE_WARM_SECONDS = 60;

interface Side extends ServerProgram {
  readonly name: string;
  readonly args: readonly string[];
}

async function secondsOf(run: () => Promise<void>): Promise<number> {
  const begin = performance.now();
  await run();
  return (performance.now() - begin) / 1000;
}

/** Resident memory, with each shared page divided among the processes that map it. */
function proportionalBytes({ pid }: BenchServer): number {
  return Number(/^Pss:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))![1]) * 1024;
}

async function idle(nodes: readonly BenchNode[], isDurable: boolean): Promise<Figures> {
  const mean = (of: (server: BenchServer) => number) =>
    nodes.reduce((sum, { server }) => sum + of(server), 0) / nodes.length;
  const fresh = await idleCpu(nodes, IDLE_SECONDS);
  await (isDurable ? sleep(DURABLE_WARM_SECONDS * 1000) : warmUp(nodes));
  return {
    'Idle CPU per new node, ms a second': fresh,
    'Idle CPU per warm node, ms a second': await idleCpu(nodes, IDLE_SECONDS),
    'Resident MB per node': mean((server) => server.residentBytes()) / 2 ** 20,
    'The same with shared pages divided (PSS)': mean(proportionalBytes) / 2 ** 20,
  };
}

async function killAndRecover(shards: readonly Shard[]): Promise<void> {
  const hit = shards.slice(0, victimCount(shards.length));
  const successors = hit.map(({ replica }) => replica);
  for (const { primary } of hit) primary.server.kill();
  await untilAll(
    'a replica is promoted',
    successors,
    async (node) => (await replication(node, 'role')) === 'master',
  );
  await untilAll(
    'every node knows the new primaries',
    [...successors, ...nodesOf(shards.slice(hit.length))],
    async (node) => {
      const lines = (await cluster(node, 'NODES')).split('\n');
      const owners = new Set(
        lines.filter((line) => /connected \d/.test(line)).map((line) => line.split(' ')[0]),
      );
      return successors.every(({ id }) => owners.has(id)) && (await isUp(node));
    },
  );
}

async function measure(program: Side, cores: string, shardCount: number): Promise<Figures> {
  const progress = (step: string) => process.stderr.write(`${program.id}: ${step}\n`);
  progress('starting');
  const shards = await startShards(program, cores, shardCount, program.args);
  progress('forming');
  const formed = await secondsOf(() => form(shards));
  // A replica whose offset is 0 delays its election, so advance the offsets with a write.
  for (const { primary } of shards) await primary.server.client.command('FLUSHALL');
  progress('idle');
  const idleFigures = await idle(nodesOf(shards), program.id === 'durable');
  progress('recovering');
  const recovered = await secondsOf(() => killAndRecover(shards));
  return { 'Time to form, s': formed, ...idleFigures, 'Recovery from the kill, s': recovered };
}

export async function processesBench(settings: ModeSettings): Promise<void> {
  const { nodes, cores, rounds, only, folder } = settings;
  const shards = nodes / 2;
  const [kvasir, ...peers] = settings.programs.map(
    (program): Side => ({ ...program, name: program.id, args: [] }),
  );
  const durable = { ...kvasir!, id: 'durable', name: 'durable', args: ['--durable-replication', 'yes'] };
  const programs = named([kvasir!, durable, ...peers], only);
  const figures = await sampleRounds(programs, rounds, (program) =>
    measure(program, cores.join(), shards).finally(killAllServers),
  );
  publish(folder, 'processes.md', [
    `# A real cluster of ${nodes} nodes`,
    `${provenance(`--processes --nodes ${nodes} --rounds ${rounds}`)}; ${versions(settings.programs)}. ` +
      (rounds === 1 ? 'One run.' : 'Medians and ranges of alternating rounds.'),
    `${shards} primaries with a replica each and no keys share two cores, one disk and the loopback interface. The node timeout is ${NODE_TIMEOUT_MS / 1000} s. "Durable" is Kvasir with \`durable-replication yes\`.`,
    figuresTable(programs, figures),
    `A warm node has sent ${WARM_PINGS} pings or, if it is durable, has run for ${DURABLE_WARM_SECONDS} s more. Memory is that of warm nodes.`,
    'Forming lasts from the first `CLUSTER MEET` until every replica is in sync and every node knows all slots and replicas. Recovery lasts from ' +
      `the SIGKILL of ${victimCount(shards)} primaries, which make up one zone in three, until every other node is up and knows their successors. With gossip it includes the node timeout.`,
  ]);
}
