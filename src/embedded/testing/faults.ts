/** Faults on request, for any set of embedded servers. */
import { Deadline } from '../../base/deadline.js';
import { ServerError } from '../../base/server-error.js';
import { sleep } from '../../base/timers.js';
import { invalidArgument } from '../options.js';
import type { EmbeddedServer } from '../server.js';
import { afterSentCommands, controlOf } from './control.js';

const TIMEOUT_MS = 60_000;
const POLL_MS = 20;

/** One of `servers`, or its index there. */
export type NodeChoice = EmbeddedServer | number;

export interface Faults {
  /** Ends a node at once. Its connections close without replies, and it tells no other node. */
  crash(node: NodeChoice): Promise<void>;
  /** Stops a node as SIGSTOP would: its sockets stay open, but it answers nothing. */
  freeze(node: NodeChoice): Promise<void>;
  /** Ends freeze(). */
  resume(node: NodeChoice): Promise<void>;
  /** Starts a crashed node again, with its address, identity and data. A running node crashes first. */
  restart(node: NodeChoice): Promise<void>;
  /** Promotes a replica: the given node, or one of its replicas. Resolves to it once all answering nodes agree. */
  failover(node: NodeChoice): Promise<EmbeddedServer>;
  /** Closes the connections of the clients of a node, or of all answering nodes. */
  dropConnections(node?: NodeChoice): Promise<void>;
}

/** Makes `replica` the primary, and resolves when the answering nodes agree. `primary` may be crashed or frozen. */
export type Promote = (replica: EmbeddedServer, primary: EmbeddedServer) => Promise<void>;

/** The server runs and is not frozen. */
export function answers(server: EmbeddedServer): boolean {
  const { isRunning, isFrozen } = controlOf(server);
  return isRunning && !isFrozen;
}

/** Polls on real timers. `failure` begins the message of a timeout. */
export async function waitUntil(failure: string, reached: () => Promise<boolean>): Promise<void> {
  const deadline = new Deadline(TIMEOUT_MS);
  while (!(await reached())) {
    if (deadline.hasPassed) throw new ServerError('ETIMEDOUT', `${failure} within ${TIMEOUT_MS / 1000} s.`);
    await sleep(POLL_MS);
  }
}

/** The port of the primary of a server that answers; undefined unless it is a replica. */
type PrimaryPortOf = (server: EmbeddedServer) => Promise<number | undefined>;

const portInRole: PrimaryPortOf = async (server) => {
  const [role, , port] = (await server.call('ROLE')) as [string, unknown, number];
  return role === 'slave' ? port : undefined;
};

/** The servers must be listening, each on a port of its own. */
export function createFaults(
  servers: readonly EmbeddedServer[],
  promote: Promote,
  primaryPortOf = portInRole,
): Faults {
  const ports = servers.map(({ address }) => address!.port);

  function choose(node: NodeChoice): EmbeddedServer {
    const server = typeof node === 'number' ? servers[node] : node;
    if (server !== undefined && servers.includes(server)) return server;
    throw invalidArgument(`Expected one of \`servers\`, or an index from 0 to ${servers.length - 1}.`);
  }

  /** Undefined unless `server` answers, and is the replica of one of `servers`. */
  async function primaryOf(server: EmbeddedServer): Promise<EmbeddedServer | undefined> {
    if (!answers(server)) return undefined;
    const port = await primaryPortOf(server);
    return port === undefined ? undefined : servers[ports.indexOf(port)];
  }

  async function dropClients(server: EmbeddedServer): Promise<void> {
    if (controlOf(server).isFrozen)
      throw invalidArgument('A frozen node closes no connection. resume() or crash() it.');
    await Promise.all(['normal', 'pubsub'].map((type) => server.call('CLIENT', 'KILL', 'TYPE', type)));
    await controlOf(server).dropRelayedClients();
  }

  return {
    crash: async (node) => controlOf(choose(node)).crash(),
    freeze: async (node) => controlOf(choose(node)).setFrozen(true),
    resume: async (node) => controlOf(choose(node)).setFrozen(false),
    async restart(node) {
      const control = controlOf(choose(node));
      await control.crash();
      await control.restart();
    },
    async failover(node) {
      const chosen = choose(node);
      const primaries = await Promise.all(servers.map(primaryOf));
      const own = servers.indexOf(chosen);
      const index = primaries[own] === undefined ? primaries.indexOf(chosen) : own;
      if (index < 0) throw invalidArgument(`Node ${own} is no answering replica, and has none.`);
      await promote(servers[index]!, primaries[index]!);
      return servers[index]!;
    },
    async dropConnections(node) {
      const chosen = node === undefined ? servers.filter(answers) : [choose(node)];
      await afterSentCommands();
      await Promise.all(chosen.map(dropClients));
    },
  };
}
