/** A primary with two replicas on loopback: a group, or Valkey's asynchronous replication. */
import { parseInfo } from '../../../../src/base/info-text.js';
import { isComplete, parseGroup } from '../../../../src/client/cluster/group.js';
import type { ModeSettings } from '../../options.js';
import { serverName } from '../../report/format.js';
import { until } from '../../servers/nodes.js';
import { BenchServer, freePort, type ServerProgram } from '../../servers/server.js';
import { NAME } from './writer.js';

/** The primary, then its replicas. */
export type Servers = readonly [BenchServer, ...BenchServer[]];

/** That of the primary, and that of the replicas. */
type Cores = readonly [number, number];

const infoOf = async ({ client }: BenchServer) => parseInfo(await client.command('INFO'));

async function startGroup(
  program: ServerProgram,
  cores: Cores,
  nodeArguments: readonly (readonly string[])[],
): Promise<Servers> {
  const remaining = [...nodeArguments];
  const start = async (core: number, args: string[]) =>
    BenchServer.start(program, core, ['--failover-group', NAME, ...(remaining.shift() ?? []), ...args]);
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

async function startReplicated(program: ServerProgram, cores: Cores): Promise<Servers> {
  const primary = await BenchServer.start(program, cores[0], ['--repl-diskless-sync-delay', '0']);
  const replica = () => BenchServer.start(program, cores[1], ['--replicaof', '127.0.0.1', `${primary.port}`]);
  return [primary, await replica(), await replica()];
}

/** @throws if a replica has dropped out, which would flatter the primary */
export async function caughtUp([primary, ...replicas]: Servers): Promise<void> {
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

/** Starts the servers, and writes the keys. The nodes of a group get one element of `nodeArguments` each. */
export async function startFilled(
  program: ServerProgram,
  { cores, own, keys, valueSize }: ModeSettings,
  replicaCore: number,
  nodeArguments: readonly (readonly string[])[] = [],
): Promise<Servers> {
  const placement = [cores[0], replicaCore] as const;
  const servers = await (program.id === 'kvasir'
    ? startGroup(program, placement, nodeArguments)
    : startReplicated(program, placement));
  await caughtUp(servers);
  await own.fill(servers[0], [{ send: 'set', keyspace: keys, valueSize, requests: keys }]);
  await caughtUp(servers);
  return servers;
}
