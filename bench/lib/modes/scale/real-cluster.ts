/** A cluster of real processes on this host: how long it takes to form, what it costs when idle, and how soon it recovers. */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { SLOTS } from '../../../../src/base/slots.js';
import { named } from '../../filter.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { provenance, publish, versions } from '../../report/format.js';
import { type BenchNode, until } from '../../servers/nodes.js';
import { infoField } from '../../servers/resp.js';
import { BenchServer, freePort, killAllServers, type ServerProgram } from '../../servers/server.js';
import { type Figures, figuresTable } from './figures.js';
import { victimCount, zonesOf } from './zones.js';

const NODE_TIMEOUT_MS = 15_000;
const SETTLE_SECONDS = 5;
/** The duration of the idle measurement: two ping intervals. */
const IDLE_SECONDS = 15;
const WAIT_SECONDS = 180;
const SHARDS_STARTED_AT_ONCE = 4;
const POLL_MS = 100;

interface Side extends ServerProgram {
  readonly name: string;
  readonly args: readonly string[];
}

interface Shard {
  readonly primary: BenchNode;
  readonly replica: BenchNode;
}

const nodesOf = (shards: readonly Shard[]): BenchNode[] =>
  shards.flatMap(({ primary, replica }) => [primary, replica]);
const cluster = ({ server }: BenchNode, ...args: (string | number)[]): Promise<string> =>
  server.client.command('CLUSTER', ...args.map(String));
const replication = async ({ server }: BenchNode, field: string): Promise<string | undefined> =>
  infoField(await server.client.command('INFO', 'replication'), field);
const isUp = async (node: BenchNode): Promise<boolean> =>
  infoField(await cluster(node, 'INFO'), 'cluster_state') === 'ok';

/** Polls one node at a time, which takes little CPU from the cluster. */
async function untilAll(
  what: string,
  nodes: readonly BenchNode[],
  holds: (node: BenchNode) => Promise<boolean>,
): Promise<void> {
  for (const node of nodes) await until(what, () => holds(node), WAIT_SECONDS, POLL_MS);
}

async function secondsOf(run: () => Promise<void>): Promise<number> {
  const begin = performance.now();
  await run();
  return (performance.now() - begin) / 1000;
}

async function startShards(program: Side, cores: string, count: number): Promise<Shard[]> {
  const start = async (epoch: number, zone: string): Promise<BenchNode> => {
    const bus = await freePort();
    const server = await BenchServer.start(program, cores, [
      ...['--cluster-enabled', 'yes', '--cluster-port', `${bus}`],
      ...['--availability-zone', zone],
      ...program.args,
      ...['--cluster-node-timeout', `${NODE_TIMEOUT_MS}`, '--repl-diskless-sync-delay', '0'],
    ]);
    await server.client.command('CLUSTER', 'SET-CONFIG-EPOCH', `${epoch}`);
    return { server, bus, id: await server.client.command('CLUSTER', 'MYID') };
  };
  const firstSlot = (shard: number) => Math.floor((shard * SLOTS) / count);
  const startShard = async (i: number): Promise<Shard> => {
    const zones = zonesOf(i, count);
    const [primary, replica] = await Promise.all([start(i + 1, zones[0]), start(count + i + 1, zones[1])]);
    await cluster(primary, 'ADDSLOTSRANGE', firstSlot(i), firstSlot(i + 1) - 1);
    return { primary, replica };
  };
  const shards: Shard[] = [];
  while (shards.length < count) {
    const length = Math.min(SHARDS_STARTED_AT_ONCE, count - shards.length);
    shards.push(...(await Promise.all(Array.from({ length }, (_, i) => startShard(shards.length + i)))));
  }
  return shards;
}

async function form(shards: readonly Shard[]): Promise<void> {
  const nodes = nodesOf(shards);
  const { server, bus } = nodes[0]!;
  await Promise.all(nodes.slice(1).map((node) => cluster(node, 'MEET', '127.0.0.1', server.port, bus)));
  await untilAll('every node knows all slots', nodes, isUp);
  await Promise.all(shards.map(({ primary, replica }) => cluster(replica, 'REPLICATE', primary.id)));
  await untilAll(
    'every replica is in sync',
    shards.map(({ replica }) => replica),
    async (node) => (await replication(node, 'master_link_status')) === 'up',
  );
  await untilAll('every node knows all replicas', nodes, async (node) => {
    const view = await cluster(node, 'NODES');
    return shards.every(({ primary }) => view.includes(`slave ${primary.id}`));
  });
}

/** Resident memory, with each shared page divided among the processes that map it. */
function proportionalBytes({ pid }: BenchServer): number {
  return Number(/^Pss:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))![1]) * 1024;
}

async function idle(nodes: readonly BenchNode[]): Promise<Figures> {
  const mean = (of: (server: BenchServer) => number) =>
    nodes.reduce((sum, { server }) => sum + of(server), 0) / nodes.length;
  const cpuMs = () => mean((server) => server.usage().cpuUs / 1000);
  await sleep(SETTLE_SECONDS * 1000);
  const before = cpuMs();
  await sleep(IDLE_SECONDS * 1000);
  return {
    'Idle CPU per node, ms a second': (cpuMs() - before) / IDLE_SECONDS,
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
  const shards = await startShards(program, cores, shardCount);
  progress('forming');
  const formed = await secondsOf(() => form(shards));
  // A replica whose offset is 0 delays its election, so advance the offsets with a write.
  for (const { primary } of shards) await primary.server.client.command('FLUSHALL');
  progress('idle');
  const idleFigures = await idle(nodesOf(shards));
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
    'Forming lasts from the first `CLUSTER MEET` until every replica is in sync and every node knows all slots and replicas. Recovery lasts from ' +
      `the SIGKILL of ${victimCount(shards)} primaries, which make up one zone in three, until every other node is up and knows their successors. With gossip it includes the node timeout.`,
  ]);
}
