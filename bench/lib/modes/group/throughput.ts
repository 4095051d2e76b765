/** Pipelined SET on a primary with two replicas: a group, and Valkey's asynchronous replication. */
import { parseInfo } from '../../../../src/base/info-text.js';
import { isComplete, parseGroup } from '../../../../src/client/cluster/group.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { serverName, significant } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { until } from '../../servers/nodes.js';
import { BenchServer, freePort, type ServerProgram } from '../../servers/server.js';
import { NAME } from './writer.js';

export const CLIENTS = 50;
const DEPTHS = [1, 16, 32];

/** The primary, then its replicas. */
type Servers = readonly [BenchServer, ...BenchServer[]];

const infoOf = async ({ client }: BenchServer) => parseInfo(await client.command('INFO'));

async function startGroup(program: ServerProgram, { cores }: ModeSettings): Promise<Servers> {
  const start = async (core: number, args: string[]) =>
    BenchServer.start(program, core, ['--failover-group', NAME, ...args]);
  const bus = await freePort();
  const primary = await start(cores[0], ['--cluster-port', `${bus}`]);
  const peer = `127.0.0.1:${primary.port}@${bus}`;
  await primary.client.command('CONFIG', 'SET', 'failover-peers', peer);
  const replica = async () =>
    start(cores[1], ['--cluster-port', `${await freePort()}`, '--failover-peers', peer]);
  const servers = [primary, await replica(), await replica()] as const;
  await until('the group', async () => isComplete(parseGroup(await infoOf(primary))!, servers.length));
  return servers;
}

async function startReplicated(program: ServerProgram, { cores }: ModeSettings): Promise<Servers> {
  const primary = await BenchServer.start(program, cores[0], ['--repl-diskless-sync-delay', '0']);
  const replica = () => BenchServer.start(program, cores[1], ['--replicaof', '127.0.0.1', `${primary.port}`]);
  return [primary, await replica(), await replica()];
}

/** @throws if a replica has dropped out, which would flatter the primary */
async function caughtUp([primary, ...replicas]: Servers): Promise<void> {
  const offset = Number((await infoOf(primary)).master_repl_offset);
  for (const replica of replicas) {
    await until('a replica', async () => {
      const { master_link_status, slave_repl_offset } = await infoOf(replica);
      return master_link_status === 'up' && Number(slave_repl_offset) >= offset;
    });
  }
  if ((await infoOf(primary)).sync_full !== `${replicas.length}` || primary.log.includes('no longer in sync'))
    throw new Error(`a replica of ${serverName(primary.program.id)} dropped out during a run`);
}

export async function throughputRows(settings: ModeSettings): Promise<Record<string, string>[]> {
  const { programs, own, keys, valueSize, rounds, seconds, warmup } = settings;
  const work = { send: 'set', keyspace: keys, valueSize };
  const sides: Servers[] = [];
  for (const program of programs) {
    const servers = await (program.id === 'kvasir' ? startGroup : startReplicated)(program, settings);
    sides.push(servers);
    await caughtUp(servers);
    await own.fill(servers[0], [{ ...work, requests: keys }]);
    await caughtUp(servers);
  }
  const rows: Record<string, string>[] = [];
  for (const pipeline of DEPTHS) {
    process.stderr.write(`SET at depth ${pipeline}\n`);
    const samples = await sampleRounds(sides, rounds, async (servers, round) => {
      const sample = await own.run(servers[0], {
        work,
        clients: CLIENTS,
        pipeline,
        seconds,
        warmup,
        seed: round + 1,
      });
      await caughtUp(servers);
      return sample;
    });
    for (const [i, { id }] of programs.entries()) {
      const rates = samples[i]!.map(({ throughput }) => throughput! / 1000);
      rows.push({
        SET: `depth ${pipeline}: ${serverName(id)}, ${id === 'kvasir' ? 'group' : 'asynchronous'}`,
        'k SET/s': significant(median(rates)),
        'lowest – highest': `${significant(Math.min(...rates))} – ${significant(Math.max(...rates))}`,
        'p99 ms': significant(median(samples[i]!.map(({ p99Us }) => p99Us!)) / 1000),
      });
    }
  }
  for (const server of sides.flat()) server.kill();
  return rows;
}
