/**
 * Compares the cost of `durable-replication` with asynchronous replication and with Valkey's WAIT, on one
 * shard with one replica.
 */

import { named } from '../filter.js';
import { sampleRounds } from '../load/rounds.js';
import type { ModeSettings } from '../options.js';
import { markdownTable, provenance, publish, serverName, significant, versions } from '../report/format.js';
import { median } from '../report/stats.js';
import { addReplica, startCluster, until } from '../servers/nodes.js';
import { commandStats, infoField } from '../servers/resp.js';
import type { BenchServer, ServerProgram } from '../servers/server.js';

const CLIENTS = 50;
const DEPTHS = [1, 16].map((depth) => ({ name: `depth-${depth}`, depth }));
const SET = ['SET', 'key:__rand_int__', '__data__'];

type Guarantee = 'asynchronous' | 'durable' | 'WAIT';

interface Shard {
  readonly title: string;
  readonly guarantee: Guarantee;
  /** The primary and the replica. */
  readonly servers: readonly [BenchServer, BenchServer];
}

export interface DurableSample {
  /** SETs per second. */
  readonly throughput: number;
  /** The p99 latency of a whole batch. */
  readonly p99Us: number;
  /** CPU time per SET, for the primary and the replica. */
  readonly cpuUs: readonly number[];
  readonly residentMb: readonly number[];
}

const read = async ({ client }: BenchServer, section: string, name: string) =>
  infoField(await client.command('INFO', section), name);

async function countSets(server: BenchServer): Promise<number> {
  return commandStats(await server.client.command('INFO', 'commandstats'), 'set').calls;
}

/**
 * Waits until the replica has every write and, with durable-replication, until it is in the primary's in-sync
 * set.
 */
async function caughtUp({ title, guarantee, servers: [primary, replica] }: Shard): Promise<void> {
  await until(`the replica of ${title}`, async () => {
    const info = await primary.client.command('INFO', 'replication');
    const offset = Number(await read(replica, 'replication', 'slave_repl_offset'));
    if (!info.includes('state=online') || offset < Number(infoField(info, 'master_repl_offset')))
      return false;
    const inForce = infoField(info, 'durable_replication') === 'in-force';
    return guarantee !== 'durable' || (inForce && infoField(info, 'durable_in_sync_replicas') === '1');
  });
}

async function start(program: ServerProgram, guarantee: Guarantee, settings: ModeSettings): Promise<Shard> {
  const { cores, own, keys, valueSize } = settings;
  const args = [
    '--repl-diskless-sync-delay',
    '0',
    ...(guarantee === 'durable' ? ['--durable-replication', 'yes'] : []),
  ];
  const primary = (await startCluster(program, [{ core: cores[0], slots: [0, 16383] }], args))[0]!;
  const replica = await addReplica(primary, cores[1], args);
  const title = `${serverName(program.id)}, ${guarantee}`;
  const shard: Shard = { title, guarantee, servers: [primary.server, replica.server] };
  await caughtUp(shard);
  await own.fill(primary.server, [{ send: SET, requests: keys, keyspace: keys, valueSize }]);
  await caughtUp(shard);
  return shard;
}

/** The load generator sends the commands of a batch together, and counts them as one request. */
export function batchOf(depth: number, guarantee: Guarantee): string[] {
  const commands = [
    ...Array<string[]>(depth).fill(SET),
    ...(guarantee === 'WAIT' ? [['WAIT', '1', '0']] : []),
  ];
  return commands.flatMap((words) => [';', ...words]).slice(1);
}

async function measure(
  shard: Shard,
  depth: number,
  seed: number,
  settings: ModeSettings,
): Promise<DurableSample> {
  const { own, keys, valueSize, seconds, warmup } = settings;
  const { servers, guarantee, title } = shard;
  const [primary] = servers;
  const setsBefore = await countSets(primary);
  const cpuBefore = servers.map((server) => server.usage().cpuUs);
  const work = { send: batchOf(depth, guarantee), keyspace: keys, valueSize };
  const sample = await own.run(primary, { work, clients: CLIENTS, pipeline: 1, seconds, warmup, seed });
  await caughtUp(shard);
  if (primary.log.includes('no longer in sync') || (await read(primary, 'stats', 'sync_full')) !== '1')
    throw new Error(`${title}: the replica dropped out during a run`);
  const sets = (await countSets(primary)) - setsBefore;
  return {
    throughput: sample.throughput! * depth,
    p99Us: sample.p99Us!,
    cpuUs: servers.map((server, i) => (server.usage().cpuUs - cpuBefore[i]!) / sets),
    residentMb: servers.map((server) => server.residentBytes() / 2 ** 20),
  };
}

/** One table row per compared setup, with its medians. The first setup is the baseline. */
export function durableRows(
  depth: number,
  titles: readonly string[],
  samples: readonly (readonly DurableSample[])[],
): Record<string, string>[] {
  const baseline = median(samples[0]!.map(({ throughput }) => throughput));
  return samples.map((list, i) => {
    const rates = list.map(({ throughput }) => throughput);
    const ofBoth = (field: 'cpuUs' | 'residentMb') =>
      [0, 1].map((node) => significant(median(list.map((sample) => sample[field][node]!)))).join(' / ');
    return {
      SET: `depth ${depth}: ${titles[i]}`,
      'k SET/s': significant(median(rates) / 1000),
      'lowest – highest': `${significant(Math.min(...rates) / 1000)} – ${significant(Math.max(...rates) / 1000)}`,
      '÷ asynchronous': (median(rates) / baseline).toFixed(2),
      'p99 ms': significant(median(list.map(({ p99Us }) => p99Us)) / 1000),
      'CPU µs/SET': ofBoth('cpuUs'),
      'resident MB': ofBoth('residentMb'),
    };
  });
}

export async function durableBench(settings: ModeSettings): Promise<void> {
  const { programs, only, keys, valueSize, rounds, seconds, folder } = settings;
  const depths = named(DEPTHS, only);
  const shards = [
    await start(programs[0]!, 'asynchronous', settings),
    await start(programs[0]!, 'durable', settings),
  ];
  for (const peer of programs.slice(1)) shards.push(await start(peer, 'WAIT', settings));
  const titles = shards.map(({ title }) => title);
  const rows: Record<string, string>[] = [];
  for (const { depth } of depths) {
    process.stderr.write(`depth ${depth}\n`);
    const samples = await sampleRounds(shards, rounds, (shard, round) =>
      measure(shard, depth, round + 1, settings),
    );
    rows.push(...durableRows(depth, titles, samples));
  }
  publish(folder, 'durable.md', [
    '# Durable replication',
    `${provenance(`--durable --rounds ${rounds} --seconds ${seconds}`)}; ${versions(programs)}. One shard with one replica in cluster mode, ` +
      `without an AOF. The replica shares a core with the ${CLIENTS} clients of kvasir-load. ${keys} keys with values of ${valueSize} B; ` +
      'medians of alternating rounds.',
    markdownTable(rows),
    'Each client sends a batch of SETs and waits for all replies. "WAIT" ends each batch with `WAIT 1 0`, which is not counted. ' +
      'p99 is the time of a batch. CPU time and memory are given as primary / replica.',
  ]);
}
