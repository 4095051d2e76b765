/** Starts, forms and warms a cluster of processes, with a replica for each primary. */
import { setTimeout as sleep } from 'node:timers/promises';
import { SLOTS } from '../../../../src/base/slots.js';
import { type BenchNode, until } from '../../servers/nodes.js';
import { infoField } from '../../servers/resp.js';
import { BenchServer, freePort, type ServerProgram } from '../../servers/server.js';
import { zonesOf } from './zones.js';

export const NODE_TIMEOUT_MS = 15_000;
/** Enough for V8 to compile the bus. An idle node sends as many within an hour. */
export const WARM_PINGS = 3000;
/** The pings a second of all nodes during the warm-up, which must not overload the host. */
const WARM_RATE = 3000;
const SETTLE_SECONDS = 5;
const WAIT_SECONDS = 180;
const SHARDS_STARTED_AT_ONCE = 4;
const POLL_MS = 100;

export interface Shard {
  readonly primary: BenchNode;
  readonly replica: BenchNode;
}

export const nodesOf = (shards: readonly Shard[]): BenchNode[] =>
  shards.flatMap(({ primary, replica }) => [primary, replica]);
export const cluster = ({ server }: BenchNode, ...args: (string | number)[]): Promise<string> =>
  server.client.command('CLUSTER', ...args.map(String));
export const replication = async ({ server }: BenchNode, field: string): Promise<string | undefined> =>
  infoField(await server.client.command('INFO', 'replication'), field);
export const isUp = async (node: BenchNode): Promise<boolean> =>
  infoField(await cluster(node, 'INFO'), 'cluster_state') === 'ok';

/** Polls one node at a time, which takes little CPU from the cluster. */
export async function untilAll(
  what: string,
  nodes: readonly BenchNode[],
  holds: (node: BenchNode) => Promise<boolean>,
): Promise<void> {
  for (const node of nodes) await until(what, () => holds(node), WAIT_SECONDS, POLL_MS);
}

export async function startShards(
  program: ServerProgram,
  cores: string,
  count: number,
  args: readonly string[],
): Promise<Shard[]> {
  const start = async (epoch: number, zone: string): Promise<BenchNode> => {
    const bus = await freePort();
    const server = await BenchServer.start(program, cores, [
      ...['--cluster-enabled', 'yes', '--cluster-port', `${bus}`],
      ...['--availability-zone', zone],
      ...args,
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

export async function form(shards: readonly Shard[]): Promise<void> {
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

export function cpuMsOf(nodes: readonly BenchNode[]): number {
  return nodes.reduce((sum, { server }) => sum + server.usage().cpuUs, 0) / 1000;
}

/** The mean CPU time of a node, in ms a second. */
export async function idleCpu(nodes: readonly BenchNode[], seconds: number): Promise<number> {
  await sleep(SETTLE_SECONDS * 1000);
  const [before, began] = [cpuMsOf(nodes), performance.now()];
  await sleep(seconds * 1000);
  return (cpuMsOf(nodes) - before) / nodes.length / ((performance.now() - began) / 1000);
}

/** 0 restores the default. */
export async function setPingInterval(nodes: readonly BenchNode[], ms: number): Promise<void> {
  for (const { server } of nodes)
    await server.client.command('CONFIG', 'SET', 'cluster-ping-interval', `${ms}`);
}

/** Has each gossiping node send WARM_PINGS, a few nodes at a time. */
export async function warmUp(nodes: readonly BenchNode[]): Promise<void> {
  // At the shortest interval, a node pings all others ten times a second.
  const atOnce = Math.ceil(WARM_RATE / (10 * nodes.length));
  for (let first = 0; first < nodes.length; first += atOnce) {
    const some = nodes.slice(first, first + atOnce);
    await setPingInterval(some, 1);
    await untilAll(
      'the warm-up',
      some,
      async (node) =>
        Number(infoField(await cluster(node, 'INFO'), 'cluster_stats_messages_ping_sent')) >= WARM_PINGS,
    );
    await setPingInterval(some, 0);
  }
}
