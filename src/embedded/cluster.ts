/** createCluster(): a throwaway cluster of embedded servers, for tests. */

import { randomUUID } from 'node:crypto';
import { monotonicMs } from '../base/clock.js';
import { Deadline } from '../base/deadline.js';
import { parseInfo } from '../base/info-text.js';
import { type CommandReply, ReplyError } from '../base/reply-reader.js';
import { ServerError } from '../base/server-error.js';
import { SLOTS } from '../base/slots.js';
import { sleep } from '../base/timers.js';
import { asRedirection } from '../base/whole-databases.js';
import { votersFor } from '../client/cluster/controller.js';
import { parseDurableState } from '../client/cluster/durable.js';
import { SharedSelection } from './calls/shared-selection.js';
import { closedError } from './errors.js';
import { checkOptions, FILE_OPTIONS, invalidArgument } from './options.js';
import { EmbeddedServer } from './server.js';
import { shareClock } from './testing/clock.js';
import { controlOf } from './testing/control.js';
import { answers, createFaults, type Faults, waitUntil } from './testing/faults.js';
import type { Clock } from './testing/types.js';
import type { CommandArgument, ServerOptions } from './types.js';

const MAX_NODES = 100;
const MAX_REDIRECTS = 5;
const READY_TIMEOUT_MS = 60_000;
const POLL_MS = 20;
const FAILOVER_RETRY_MS = 6000;
/** Nodes learn each other's roles and offsets from pings, so they ping this often until the cluster is ready. */
const FORMING_PING_INTERVAL_MS = 100;

/** Options that cannot have the same value on every node, or that createCluster() decides. */
const RESERVED_OPTIONS: readonly string[] = [
  ...FILE_OPTIONS,
  'port',
  'tls-port',
  'database-tls-ports',
  'cluster-port',
  'unixsocket',
  'bind',
  'cluster-enabled',
];

/** All other options go to every node, except `http-port` and `database-ports`, which go to the first. */
export type ClusterOptions = ServerOptions & {
  /** Number of primaries. Default 3. */
  shards?: number | undefined;
  /** Replicas per primary. Default 0. */
  replicas?: number | undefined;
};

export class EmbeddedCluster {
  /** The initial primaries in slot order, then the replicas. Server `i` belongs to shard `i % shards`. */
  readonly servers: readonly EmbeddedServer[];
  /** The addresses of `servers`, as cluster clients take them. */
  readonly nodes: { host: string; port: number }[];
  readonly urls: string[];
  /** The first of `urls`. */
  readonly url: string;
  /** The one clock of all nodes. */
  readonly clock: Clock;
  readonly faults: Faults;
  readonly #selection = new SharedSelection();

  constructor(servers: readonly EmbeddedServer[]) {
    this.servers = servers;
    this.nodes = servers.map(({ address }) => ({ host: address!.host, port: address!.port }));
    this.urls = servers.map(({ url }) => url);
    this.url = this.urls[0]!;
    this.clock = shareClock(servers.map(controlOf));
    this.faults = createFaults(servers, (replica, primary) => promote(servers, replica, primary));
  }

  /** As EmbeddedServer.databaseUrl() of the first node, whose ports lead to each database's owner. */
  databaseUrl(database: number): string {
    return this.servers[0]!.databaseUrl(database);
  }

  /** As EmbeddedServer.call() on the first node that answers, following MOVED redirects. */
  async call<Reply = CommandReply>(command: string, ...args: CommandArgument[]): Promise<Reply> {
    const serverWith = (isWanted: (server: EmbeddedServer) => boolean): EmbeddedServer => {
      const server = this.servers.find(isWanted);
      if (server === undefined) throw closedError();
      return server;
    };
    let redirects = 0;
    const first = serverWith((one) => one.address !== undefined && answers(one));
    return this.#selection.call<Reply>(first, command, args, (error) => {
      const message = error instanceof ReplyError ? asRedirection(error.message) : '';
      if (!message.startsWith('MOVED ') || redirects++ === MAX_REDIRECTS) throw error;
      const port = Number(message.split(':').at(-1));
      return serverWith(({ address }) => address?.port === port);
    });
  }

  /** Closes every node and discards the data. */
  close(): Promise<void> {
    return closeAll(this.servers);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  unref(): this {
    for (const server of this.servers) server.unref();
    return this;
  }

  ref(): this {
    for (const server of this.servers) server.ref();
    return this;
  }
}

/**
 * Resolves when every slot is served, every replica is in sync and all nodes agree on the topology. With
 * `'durable-replication': true`, that mode is then in force, and the controller has all its voters.
 */
export async function createCluster(options: ClusterOptions = {}): Promise<EmbeddedCluster> {
  const { shards = 3, replicas = 0, ...shared } = checkOptions(options);
  if (!Number.isInteger(shards) || shards < 1)
    throw invalidArgument('shards: expected an integer of at least 1');
  if (!Number.isInteger(replicas) || replicas < 0)
    throw invalidArgument('replicas: expected an integer of at least 0');
  const count = shards * (1 + replicas);
  if (count > MAX_NODES)
    throw invalidArgument(`createCluster() starts at most ${MAX_NODES} nodes, not ${count}.`);
  // ACL rules alone give a node no password to prove on the bus.
  const busPassword = (shared.user ?? shared.aclfile) === undefined ? undefined : randomUUID();
  const servers = Array.from(
    { length: count },
    (_, i) =>
      new EmbeddedServer(
        nodeOptions(i === 0 ? shared : { ...shared, 'http-port': 0, 'database-ports': '' }, busPassword),
      ),
  );
  try {
    await Promise.all(servers.map((server, i) => startNode(server, i, shards)));
    if (replicas > 0) await checkReplicaCredentials(servers[0]!);
    await form(servers, shards);
    return new EmbeddedCluster(servers);
  } catch (error) {
    await closeAll(servers);
    throw error;
  }
}

function nodeOptions(shared: ServerOptions, busPassword: string | undefined): ServerOptions {
  const given = Object.entries(shared).filter(([, value]) => value !== undefined);
  for (const [name] of given) {
    if (!RESERVED_OPTIONS.includes(name.toLowerCase())) continue;
    throw invalidArgument(
      `${name}: createCluster() chooses addresses and keeps no files. Use createServer() for each node.`,
    );
  }
  return {
    'cluster-enabled': true,
    // A forming cluster warns that it is down.
    loglevel: shared.logfile === undefined ? 'nothing' : undefined,
    'repl-diskless-sync-delay': 0,
    'acl-autosave': false,
    // Gossip cannot serve whole databases.
    'durable-replication': Number(shared['first-whole-database']) >= 0 || undefined,
    primaryauth: shared.requirepass,
    'cluster-bus-password': busPassword,
    ...Object.fromEntries(given),
  };
}

/**
 * Starts a node and assigns its slots at once. A primary that stays without slots considers itself
 * partitioned, and then delays serving.
 */
async function startNode(server: EmbeddedServer, index: number, shards: number): Promise<void> {
  const firstSlot = (shard: number): number => Math.round((shard * SLOTS) / shards);
  await server.listen();
  await server.call('CLUSTER', 'SET-CONFIG-EPOCH', index + 1);
  if (index < shards)
    await server.call('CLUSTER', 'ADDSLOTSRANGE', firstSlot(index), firstSlot(index + 1) - 1);
}

/** Fails early if replicas cannot log in, because they would retry until the timeout. */
async function checkReplicaCredentials(server: EmbeddedServer): Promise<void> {
  const [, password] = (await server.call('CONFIG', 'GET', 'primaryauth')) as string[];
  const [, flags] = (await server.call('ACL', 'GETUSER', 'default')) as [string, string[]];
  if (password !== '' || (flags.includes('on') && flags.includes('nopass'))) return;
  throw invalidArgument(
    'primaryauth: replicas need a password, and primaryuser unless they log in as the default user.',
  );
}

async function form(servers: readonly EmbeddedServer[], shards: number): Promise<void> {
  const primaries = servers.slice(0, shards);
  const callAll = (command: string, ...args: CommandArgument[]): Promise<CommandReply[]> =>
    Promise.all(servers.map((server) => server.call(command, ...args)));
  const deadline = new Deadline(READY_TIMEOUT_MS);
  const waitForAll = async (
    goal: string,
    request: [string, string],
    reached: (reply: CommandReply) => boolean,
  ): Promise<void> => {
    while (!(await callAll(...request)).every(reached)) {
      if (deadline.hasPassed)
        throw new ServerError('ETIMEDOUT', `createCluster() timed out waiting for ${goal}.`);
      await sleep(POLL_MS);
    }
  };

  const pingInterval = (await servers[0]!.call('CONFIG', 'GET', 'cluster-ping-interval')) as string[];
  await callAll('CONFIG', 'SET', 'cluster-ping-interval', FORMING_PING_INTERVAL_MS);
  for (const [i, server] of servers.entries()) {
    for (const { address } of servers.slice(0, i))
      await server.call('CLUSTER', 'MEET', address!.host, address!.port);
  }
  const ids = (await callAll('CLUSTER', 'MYID')) as string[];
  await waitForAll('the nodes to meet', ['CLUSTER', 'NODES'], (text) =>
    ids.every((id) => `${text}`.includes(id)),
  );

  for (let i = shards; i < servers.length; i++)
    await servers[i]!.call('CLUSTER', 'REPLICATE', ids[i % shards]!);
  await waitForAll(
    'the replicas to sync',
    ['INFO', 'replication'],
    (text) => parseInfo(`${text}`).master_link_status !== 'down',
  );
  // CLUSTER SLOTS lists a replica only once its replication offset is above zero, which takes a write.
  await Promise.all(primaries.map((primary) => primary.call('FLUSHALL')));
  await waitForAll(
    'the slot map',
    ['CLUSTER', 'SLOTS'],
    (ranges) => (ranges as CommandReply[][]).flatMap((range) => range.slice(2)).length === servers.length,
  );
  await callAll('CONFIG', 'SET', ...pingInterval);
  await waitForAll(
    'cluster_state:ok',
    ['CLUSTER', 'INFO'],
    (text) => parseInfo(`${text}`).cluster_state === 'ok',
  );
  await waitForAll('durable-replication to be in force', ['INFO', 'replication'], (text) => {
    const { mode, inSync, inSyncReplicas, controller } = parseDurableState(`${text}`);
    if (mode !== 'in-force') return mode === 'off';
    const hasVoters = controller?.leader !== null && controller?.voters.length === votersFor(servers.length);
    return hasVoters && (inSync ?? inSyncReplicas === servers.length / shards - 1);
  });
}

/** A manual failover is abandoned after 5 seconds, and is then requested again. */
async function promote(
  servers: readonly EmbeddedServer[],
  replica: EmbeddedServer,
  primary: EmbeddedServer,
): Promise<void> {
  const id = await replica.call('CLUSTER', 'MYID');
  const isPrimaryFor = async (server: EmbeddedServer): Promise<boolean> =>
    ((await server.call('CLUSTER', 'SLOTS')) as string[][][]).some((range) => range[2]![2] === id);
  const isPrimary = async (server: EmbeddedServer): Promise<boolean> =>
    ((await server.call('ROLE')) as unknown[])[0] === 'master';
  const info = parseInfo(`${await replica.call('CLUSTER', 'INFO')}`);
  const isDurable = parseDurableState(`${await replica.call('INFO', 'replication')}`).mode !== 'off';
  const voters = (await Promise.all(servers.filter(answers).map(isPrimary))).filter(Boolean).length;
  const canElect = isDurable || voters > Number(info.cluster_size) / 2;
  const how = answers(primary) ? [] : [canElect ? 'FORCE' : 'TAKEOVER'];
  let requestedAt = -Infinity;
  await waitUntil('The replica was not promoted', async () => {
    if (await isPrimary(replica)) return true;
    if (monotonicMs() - requestedAt < FAILOVER_RETRY_MS) return false;
    requestedAt = monotonicMs();
    await replica.call('CLUSTER', 'FAILOVER', ...how).catch(async (error) => {
      // An automatic failover may have come first.
      if (!(await isPrimary(replica))) throw error;
    });
    return false;
  });
  await waitUntil('The nodes did not agree on the new primary', async () =>
    (await Promise.all(servers.filter(answers).map(isPrimaryFor))).every(Boolean),
  );
}

async function closeAll(servers: readonly EmbeddedServer[]): Promise<void> {
  await Promise.all(servers.map((server) => server.close({ save: false })));
}
