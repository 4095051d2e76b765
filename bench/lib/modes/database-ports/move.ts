/** How long writes wait while a whole database moves, and while its old copy is freed. */
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseInfo } from '../../../../src/base/info-text.js';
import { slotOfWholeDatabase } from '../../../../src/base/whole-databases.js';
import type { ModeSettings } from '../../options.js';
import { markdownTable, significant } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { addReplica, type BenchNode, evenMembers, startCluster, until } from '../../servers/nodes.js';
import { RespClient } from '../../servers/resp.js';
import { freePort, type ServerProgram } from '../../servers/server.js';

const KEYS = 2_000_000;
/** It starts on the first shard, where the load fills it without a SELECT. */
const MOVED_DB = 0;
/** For each shard, a database that stays there. */
const STAYING_DBS = [2, 1] as const;
const MOVE_LIMIT_S = 300;
const ARGUMENTS = [
  ...['--durable-replication', 'yes', '--cluster-databases', '3', '--first-whole-database', '0'],
  ...['--repl-diskless-sync-delay', '0'],
];

interface Shard {
  readonly primary: BenchNode;
  readonly replica: BenchNode;
  readonly stayingDb: number;
}

const infoOf = async ({ server }: BenchNode) =>
  parseInfo(await server.client.command('INFO', 'replication', 'memory', 'keyspace'));

/** Writes until `stop`, and repeats a write on a new connection if it gets no reply. Returns the longest write in ms. */
async function longestWrite(port: number, stop: AbortSignal): Promise<number> {
  let client = await RespClient.open(port);
  let longest = 0;
  for (; !stop.aborted; await sleep(1)) {
    const began = performance.now();
    await client.command('SET', 'probe', '1').catch(async (error: Error) => {
      if (/^[A-Z]+ /.test(error.message)) throw error;
      client = await RespClient.open(port);
      await client.command('SET', 'probe', '1');
    });
    longest = Math.max(longest, performance.now() - began);
  }
  client.close();
  return longest;
}

async function migrate({ server: { client } }: BenchNode, target: BenchNode): Promise<void> {
  const slot = `${slotOfWholeDatabase(MOVED_DB)}`;
  await client.command('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', target.id);
  await until(
    'the move',
    async () => {
      const fields = (await client.command('CLUSTER', 'GETSLOTMIGRATIONS')).split('\n');
      const state = fields[fields.indexOf('state') + 1];
      if (state === 'failed') throw new Error(`the move failed: ${fields[fields.indexOf('message') + 1]}`);
      return state === 'success';
    },
    MOVE_LIMIT_S,
  );
}

async function measureMove(source: Shard, target: Shard, ports: readonly number[]) {
  const stop = new AbortController();
  const stalls = monitorEventLoopDelay({ resolution: 1 });
  const writers = [MOVED_DB, source.stayingDb, target.stayingDb].map((db) =>
    longestWrite(ports[db]!, stop.signal),
  );
  const { server } = source.primary;
  const mainThreadMs = () => server.usage([`${server.pid}`]).cpuUs / 1000;
  const moveAndFree = async () => {
    const began = performance.now();
    await migrate(source.primary, target.primary);
    const [movedAt, cpuMs] = [performance.now(), mainThreadMs()];
    for (const node of [source.primary, source.replica]) {
      await until('the freeing of the old copy', async () => {
        const info = await infoOf(node);
        return info[`db${MOVED_DB}`] === undefined && info.lazyfree_pending_objects === '0';
      });
    }
    return {
      moveMs: movedAt - began,
      freeMs: performance.now() - movedAt,
      freeCpuMs: mainThreadMs() - cpuMs,
    };
  };
  stalls.enable();
  const [times, ...longest] = await Promise.all([moveAndFree().finally(() => stop.abort()), ...writers]);
  stalls.disable();
  return {
    'The longest write to the database that moves': longest[0]!,
    'The longest write to a database on the source': longest[1]!,
    'The longest write to a database on the target': longest[2]!,
    "The writers' own longest stall": stalls.max / 1e6,
    'The move': times.moveMs,
    'Freeing the old copy afterwards': times.freeMs,
    "CPU time of the source's main thread meanwhile": times.freeCpuMs,
  };
}

/** @throws if a replica has dropped out, so that writes no longer waited for it */
function checkReplicas(shards: readonly Shard[]): void {
  if (shards.some(({ primary }) => primary.server.log.includes('no longer in sync')))
    throw new Error('a replica dropped out during a move');
}

export async function moveParagraphs(kvasir: ServerProgram, settings: ModeSettings): Promise<string[]> {
  const { cores, own, rounds, valueSize } = settings;
  const ports = [await freePort(), await freePort(), await freePort()];
  const members = evenMembers(2, cores).map((member, i) => ({
    ...member,
    args: i === 0 ? ['--database-ports', [...ports.entries()].flat().join(' ')] : [],
  }));
  const shards: Shard[] = [];
  for (const [i, primary] of (await startCluster(kvasir, members, ARGUMENTS)).entries()) {
    shards.push({
      primary,
      replica: await addReplica(primary, cores[i]!, ARGUMENTS),
      stayingDb: STAYING_DBS[i]!,
    });
    await until('a replica', async () => (await infoOf(primary)).durable_in_sync_replicas === '1');
  }
  await own.fill(shards[0]!.primary.server, [{ send: 'set', keyspace: KEYS, valueSize, requests: KEYS }]);
  const samples: Record<string, number>[] = [];
  for (let move = 0; move < 2 * rounds; move++)
    samples.push(await measureMove(shards[move % 2]!, shards[1 - (move % 2)]!, ports));
  checkReplicas(shards);
  for (const { primary, replica } of shards) for (const { server } of [primary, replica]) server.kill();
  const rows = Object.keys(samples[0]!).map((name) => {
    const values = samples.map((sample) => sample[name]!);
    return { ms: name, Median: significant(median(values)), Worst: significant(Math.max(...values)) };
  });
  return [
    `## Moving a database of ${KEYS / 1e6} million keys`,
    markdownTable(rows),
    `The database has values of ${valueSize} B, and moves ${samples.length} times between the two shards of a durable cluster without ` +
      'persistence. The primary and the replica of a shard share a core, and the writers share that of the second shard. Each writer ' +
      "sends a SET to a database's port on the first primary, and waits 1 ms after the reply. The time of a write includes " +
      'connecting again. The writers run until the primary and the replica have freed the old copy.',
  ];
}
