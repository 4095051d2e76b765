/** createGroup(): a throwaway group of embedded servers, for tests. */

import { parseInfo } from '../base/info-text.js';
import type { CommandReply } from '../base/reply-reader.js';
import { type GroupState, isComplete, parseGroup } from '../client/cluster/group.js';
import { SharedSelection } from './calls/shared-selection.js';
import { STORE_CALL } from './calls/store.js';
import { closedError } from './errors.js';
import { checkOptions, FILE_OPTIONS, invalidArgument } from './options.js';
import { EmbeddedServer } from './server.js';
import { shareClock } from './testing/clock.js';
import { controlOf } from './testing/control.js';
import { answers, createFaults, type Faults, waitUntil } from './testing/faults.js';
import type { Clock } from './testing/types.js';
import type { CommandArgument, ServerOptions } from './types.js';

const MAX_NODES = 16;

/** Options that cannot have the same value on every node, or that createGroup() decides. */
const RESERVED_OPTIONS: readonly string[] = [
  ...FILE_OPTIONS,
  ...[
    'port',
    'tls-port',
    'database-tls-ports',
    'cluster-port',
    'unixsocket',
    'bind',
    'cluster-enabled',
    'replicaof',
  ],
  ...['failover-group', 'failover-peers', 'failover-witness', 'failover-tls-port', 'failover-sentinel-port'],
];

/** All other options go to every node, except `http-port`, `rest-port`, `failover-port` and `database-ports`, which go to the first. */
export type GroupOptions = ServerOptions & {
  /** The name that Sentinel clients ask for. Default 'main'. */
  name?: string | undefined;
  /** Default 2. */
  replicas?: number | undefined;
  /** Nodes that vote but hold no data. Default 0. */
  witnesses?: number | undefined;
};

async function groupOf(server: EmbeddedServer): Promise<GroupState> {
  return parseGroup(parseInfo(`${await server.call('INFO', 'group')}`))!;
}

export class EmbeddedGroup {
  /** The initial primary, then the replicas, then the witnesses. */
  readonly servers: readonly EmbeddedServer[];
  /** The addresses of `servers`, as clients in Sentinel mode take them. */
  readonly sentinels: { host: string; port: number }[];
  /** The one clock of all nodes. */
  readonly clock: Clock;
  readonly faults: Faults;
  readonly #selection = new SharedSelection();

  constructor(
    readonly name: string,
    servers: readonly EmbeddedServer[],
  ) {
    this.servers = servers;
    this.sentinels = servers.map(({ address }) => ({ host: address!.host, port: address!.port }));
    this.clock = shareClock(servers.map(controlOf));
    this.faults = createFaults(
      servers,
      (replica, primary) => this.#promote(replica, primary),
      (server) => this.#primaryPortOf(server),
    );
  }

  /** As EmbeddedServer.databaseUrl() of the first node, whose ports lead to the primary. */
  databaseUrl(database: number): string {
    return this.servers[0]!.databaseUrl(database);
  }

  /** Waits until the nodes that answer agree on a primary among them. */
  async primary(): Promise<EmbeddedServer> {
    let primary: EmbeddedServer | undefined;
    await waitUntil('The group had no primary', async () => {
      const running = this.servers.filter(answers);
      if (running.length === 0) throw closedError();
      const ports = new Set((await Promise.all(running.map(groupOf))).map((group) => group.primary?.port));
      primary = ports.size === 1 ? running.find(({ address }) => ports.has(address!.port)) : undefined;
      return primary !== undefined;
    });
    return primary!;
  }

  /** As EmbeddedServer.call() on the primary. */
  async call<Reply = CommandReply>(command: string, ...args: CommandArgument[]): Promise<Reply> {
    return this.#selection.call<Reply>(await this.primary(), command, args);
  }

  /** Not public: see StoreHost. */
  async [STORE_CALL](command: string, args: CommandArgument[]): Promise<unknown> {
    return (await this.primary())[STORE_CALL](command, args);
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

  /** By the newest state, because a node that has just restarted does not know its role yet. */
  async #primaryPortOf({ address }: EmbeddedServer): Promise<number | undefined> {
    const groups = await Promise.all(this.servers.filter(answers).map(groupOf));
    const { nodes } = groups.sort((a, b) => b.term - a.term)[0]!;
    const isReplica = nodes.some(({ port, role }) => port === address!.port && role === 'replica');
    return isReplica ? nodes.find(({ role }) => role === 'primary')?.port : undefined;
  }

  /** A request is refused while the replica syncs, and another replica may be elected first. */
  async #promote(replica: EmbeddedServer, primary: EmbeddedServer): Promise<void> {
    const { host, port } = replica.address!;
    const ignore = (): void => {};
    if (!answers(primary)) {
      const voters = (await groupOf(replica)).nodes.filter(({ isVoter }) => isVoter);
      const running = this.servers.filter(answers).map(({ address }) => address!.port);
      const hasMajority = voters.filter((voter) => running.includes(voter.port)).length * 2 > voters.length;
      await replica.call('GROUP', 'FAILOVER', hasMajority ? 'FORCE' : 'TAKEOVER').catch(ignore);
    }
    await waitUntil('The replica was not promoted', async () => {
      const current = await this.primary();
      if (current !== replica) await current.call('FAILOVER', 'TO', host, port).catch(ignore);
      return current === replica;
    });
  }
}

/** Resolves when every replica is in sync and the group has all its voters. */
export async function createGroup(options: GroupOptions = {}): Promise<EmbeddedGroup> {
  const { name = 'main', replicas = 2, witnesses = 0, ...shared } = checkOptions(options);
  if (typeof name !== 'string' || name === '')
    throw invalidArgument('name: expected a string that is not empty');
  for (const [option, value] of Object.entries({ replicas, witnesses }))
    if (!Number.isInteger(value) || value < 0)
      throw invalidArgument(`${option}: expected an integer of at least 0`);
  const count = 1 + replicas + witnesses;
  if (count > MAX_NODES)
    throw invalidArgument(`createGroup() starts at most ${MAX_NODES} nodes, not ${count}.`);
  const given = Object.entries(shared).filter(([, value]) => value !== undefined);
  const reserved = given.find(([option]) => RESERVED_OPTIONS.includes(option.toLowerCase()));
  if (reserved !== undefined)
    throw invalidArgument(
      `${reserved[0]}: createGroup() chooses addresses and keeps no files. Use createServer() for each node.`,
    );
  const servers = Array.from(
    { length: count },
    (_, i) =>
      new EmbeddedServer({
        // A forming group warns of what it waits for.
        loglevel: shared.logfile === undefined ? 'nothing' : undefined,
        'acl-autosave': false,
        ...Object.fromEntries(given),
        ...(i > 0 && { 'http-port': 0, 'rest-port': 0, 'failover-port': 0, 'database-ports': '' }),
        'failover-group': name,
        'failover-witness': i > replicas,
      }),
  );
  try {
    await Promise.all(servers.map((server) => server.listen()));
    const peers = servers.map(({ address }) => `${address!.host}:${address!.port}`);
    // The first node founds the group, because it has no other peer.
    await Promise.all(
      servers.map((server, i) =>
        server.call('CONFIG', 'SET', 'failover-peers', i === 0 ? peers[0]! : peers.join(' ')),
      ),
    );
    await waitUntil('The group did not form', async () =>
      (await Promise.all(servers.map(groupOf))).every((group) => isComplete(group, count)),
    );
    await servers[0]!.call('CONFIG', 'SET', 'failover-peers', peers.join(' '));
    return new EmbeddedGroup(name, servers);
  } catch (error) {
    await closeAll(servers);
    throw error;
  }
}

async function closeAll(servers: readonly EmbeddedServer[]): Promise<void> {
  await Promise.all(servers.map((server) => server.close({ save: false })));
}
