/** The CPU time that the bus costs twelve gossiping nodes: while they are idle, in a reshard, and for large messages. */
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { named } from '../../filter.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { provenance, publish, versions } from '../../report/format.js';
import { awaitAgreement, type BenchNode, evenMembers, startCluster } from '../../servers/nodes.js';
import { infoField } from '../../servers/resp.js';
import { killAllServers } from '../../servers/server.js';
import { type Figures, figuresTable } from './figures.js';
import {
  cpuMsOf,
  form,
  idleCpu,
  nodesOf,
  type Shard,
  setPingInterval,
  startShards,
  untilAll,
  WARM_PINGS,
  warmUp,
} from './processes.js';

const SHARDS = 6;
const FAST_PING_MS = 100;
const MOVED_SLOTS = 1000;
const MESSAGE = 'x'.repeat(16 * 1024);
const MESSAGES = 8000;
const DEPTH = 16;

interface Part {
  readonly name: string;
  measure(shards: readonly Shard[], settings: ModeSettings): Promise<Figures>;
}

async function idle(shards: readonly Shard[], { seconds }: ModeSettings): Promise<Figures> {
  const nodes = nodesOf(shards);
  const fresh = await idleCpu(nodes, seconds);
  await warmUp(nodes);
  await setPingInterval(nodes, FAST_PING_MS);
  const fast = await idleCpu(nodes, seconds);
  await setPingInterval(nodes, 0);
  return {
    'A second of an idle node, new': fresh,
    'A second of an idle node, warm': await idleCpu(nodes, seconds),
    [`The same with pings every ${FAST_PING_MS} ms`]: fast,
  };
}

async function reshardCpu(
  nodes: readonly BenchNode[],
  from: BenchNode,
  to: BenchNode,
  { programs }: ModeSettings,
): Promise<number> {
  const before = cpuMsOf(nodes);
  await promisify(execFile)(join(dirname(programs[1]!.path), 'valkey-cli'), [
    ...['--cluster', 'reshard', `127.0.0.1:${from.server.port}`, '--cluster-yes'],
    ...['--cluster-from', from.id, '--cluster-to', to.id, '--cluster-slots', `${MOVED_SLOTS}`],
  ]);
  // Includes the announcements and saves that a server has put off.
  await sleep(2000);
  const spent = cpuMsOf(nodes) - before;
  await awaitAgreement(nodes);
  return spent / MOVED_SLOTS;
}

async function reshard(shards: readonly Shard[], settings: ModeSettings): Promise<Figures> {
  const cpu = await reshardCpu(nodesOf(shards), shards[0]!.primary, shards[1]!.primary, settings);
  return { '`valkey-cli --cluster reshard`, all nodes, per slot': cpu };
}

/** Replaces the cluster, so it is the last part. */
async function reshardPrimaries(shards: readonly Shard[], settings: ModeSettings): Promise<Figures> {
  const count = 2 * shards.length;
  killAllServers();
  const nodes = await startCluster(shards[0]!.primary.server.program, evenMembers(count, settings.cores));
  return {
    [`A reshard among ${count} new primaries, per slot`]: await reshardCpu(
      nodes,
      nodes[0]!,
      nodes[1]!,
      settings,
    ),
  };
}

async function publishLarge(shards: readonly Shard[]): Promise<Figures> {
  const [sender, ...receivers] = nodesOf(shards) as [BenchNode, ...BenchNode[]];
  const batch = Array.from({ length: DEPTH }, () => ['PUBLISH', 'news', MESSAGE]);
  const send = async (total: number): Promise<void> => {
    for (let sent = 0; sent < MESSAGES; sent += DEPTH) await sender.server.client.pipeline(batch);
    await untilAll('delivery', receivers, async ({ server }) => {
      const info = await server.client.command('CLUSTER', 'INFO');
      return Number(infoField(info, 'cluster_stats_messages_publish_received')) === total;
    });
  };
  await send(MESSAGES);
  const before = cpuMsOf(receivers);
  await send(2 * MESSAGES);
  return {
    'Receiving 1,000 PUBLISH messages of 16 KB':
      (1000 * (cpuMsOf(receivers) - before)) / receivers.length / MESSAGES,
  };
}

const PARTS: readonly Part[] = [
  { name: 'idle', measure: idle },
  { name: 'reshard', measure: reshard },
  { name: 'publish', measure: publishLarge },
  { name: 'primaries', measure: reshardPrimaries },
];

export async function gossipBench(settings: ModeSettings): Promise<void> {
  const { programs, cores, rounds, seconds, only, folder } = settings;
  const parts = named(PARTS, only);
  const figures = await sampleRounds(programs, rounds, async (program, round) => {
    process.stderr.write(`${program.id}: round ${round + 1}\n`);
    try {
      const shards = await startShards(program, cores.join(), SHARDS, []);
      await form(shards);
      const found: Figures = {};
      for (const { measure } of parts) Object.assign(found, await measure(shards, settings));
      return found;
    } finally {
      killAllServers();
    }
  });
  publish(folder, 'gossip.md', [
    `# The cost of the bus among ${2 * SHARDS} nodes`,
    `${provenance(`--gossip --rounds ${rounds} --seconds ${seconds}`)}; ${versions(programs)}. Medians and ranges of alternating rounds, each with new processes.`,
    `${SHARDS} primaries with a replica each and no keys share two cores. All figures are ms of CPU time, of all threads.`,
    figuresTable(programs, figures),
    `A warm node has sent ${WARM_PINGS} pings. The reshard moves ${MOVED_SLOTS} empty slots. Messages are published ${DEPTH} at a time, and have no subscriber.`,
  ]);
}
