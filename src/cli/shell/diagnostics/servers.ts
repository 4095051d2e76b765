/** The servers that --delete or a diagnostic mode covers: the one that the user named, or with -c the primaries of its cluster. */

import { ReplyError } from '../../../base/reply-reader.js';
import { type Address, formatAddress } from '../../../client/address.js';
import { isReplica, type NodeLine, parseNodes } from '../../../client/cluster/nodes-text.js';
import type { Access, Connection } from '../../../client/connection.js';
import { DatabaseConnection } from '../../../client/database-connection.js';
import { NodeError, ToolError } from '../../../client/errors.js';
import type { SessionSettings } from '../session.js';

/**
 * The timeout with -c and without -t, so that one node that hangs does not block the report on the others.
 */
const CLUSTER_TIMEOUT_MS = 5000;
const NOT_A_CLUSTER = /cluster support disabled|unknown command/;

export class Server {
  readonly name: string;
  readonly #link: DatabaseConnection | null;

  constructor(
    address: Address | null,
    access: Access,
    database: number | undefined,
    readonly nodeId = '',
  ) {
    this.name = address === null ? nodeId : formatAddress(address);
    this.#link = address && new DatabaseConnection({ address, access }, database);
  }

  get connected(): boolean {
    return this.#link?.isOpen ?? false;
  }

  /** Returns the open connection, or a new one. @throws NodeError */
  async connect(): Promise<Connection> {
    if (this.#link === null) throw new NodeError(this.name, 'its address is not known');
    return this.#link.connect();
  }

  close(): void {
    this.#link?.close();
  }
}

/** What one server returned, or why it did not. */
export type Outcome<T> = T | NodeError;

export const hasFailed = (outcome: unknown): outcome is NodeError => outcome instanceof NodeError;
export const hasSucceeded = <T>(outcome: Outcome<T>): outcome is T => !hasFailed(outcome);

export class Servers {
  /** In a cluster, ordered by name. */
  all: readonly Server[];
  /** Whether -c has found a cluster. */
  clustered = false;
  readonly #seed: Server;
  readonly #access: Access;
  /** The failures that the last call of reportFailures() was given. */
  #reported = new Set<string>();
  #hasAnswered = false;

  private constructor(private readonly settings: SessionSettings) {
    const { address, access, database, followRedirects } = settings;
    this.#access = { ...access, timeoutMs: access.timeoutMs || (followRedirects ? CLUSTER_TIMEOUT_MS : 0) };
    this.#seed = new Server(address, this.#access, database);
    this.all = [this.#seed];
  }

  /** Closes the connections after `run`. @throws NodeError if the named server cannot be queried */
  static async use<T>(settings: SessionSettings, run: (servers: Servers) => Promise<T>): Promise<T> {
    const servers = new Servers(settings);
    try {
      await servers.#seed.connect();
      if (settings.followRedirects) await servers.#discover(servers.#seed);
      return await run(servers);
    } finally {
      for (const server of [servers.#seed, ...servers.all]) server.close();
    }
  }

  /** Follows failovers, and shards that were added or removed. Keeps the list if no node answers. */
  async refresh(): Promise<void> {
    if (!this.clustered) return;
    const candidates = [...new Set([this.#seed, ...this.all])];
    const connected = candidates.filter((server) => server.connected);
    for (const server of connected.length > 0 ? connected : candidates)
      if (hasSucceeded(await this.#discover(server).catch(asOutcome))) return;
  }

  /** Runs `work` on all servers at once. The outcomes are in the order of `all`. */
  each<T>(work: (connection: Connection) => Promise<T>): Promise<Outcome<T>[]> {
    return Promise.all(this.all.map((server) => server.connect().then(work).catch(asOutcome)));
  }

  /** For modes that keep trying. @throws ToolError if no server has ever answered */
  requireAnswer(outcomes: readonly unknown[]): void {
    this.#hasAnswered ||= outcomes.some(hasSucceeded);
    if (!this.#hasAnswered)
      throw new ToolError(
        outcomes
          .filter(hasFailed)
          .map(({ message }) => message)
          .join('\n'),
      );
  }

  /** Prints the failures that the previous call did not have. Returns true if no server failed. */
  reportFailures(outcomes: readonly unknown[]): boolean {
    const messages = new Set(outcomes.filter(hasFailed).map(({ message }) => message));
    for (const message of messages) if (!this.#reported.has(message)) process.stderr.write(`${message}\n`);
    this.#reported = messages;
    return messages.size === 0;
  }

  /** The suffix that names a key's node in a report. Empty outside a cluster. */
  locate(node: string): string {
    return this.clustered ? ` on ${node}` : '';
  }

  async #discover(informant: Server): Promise<void> {
    const connection = await informant.connect();
    const reply = await connection.request(['CLUSTER', 'NODES']);
    if (reply instanceof ReplyError) {
      if (
        !this.clustered &&
        (NOT_A_CLUSTER.test(reply.message) || (await askHello(connection, 'mode')) === 'standalone')
      )
        return;
      throw new NodeError(informant.name, reply.message);
    }
    const lines = parseNodes(String(reply)).filter(holdsKeys);
    if (lines.length === 0) throw new NodeError(informant.name, 'its cluster has no primary with slots');
    const known = [this.#seed, ...this.all];
    const primaries = lines.map(({ id, address, flags }) => {
      // A node that has met no other may not know its own address.
      const isInformant = address === null || lines.length === 1 || formatAddress(address) === informant.name;
      if (flags.has('myself') && isInformant) return informant;
      const announced = address && { ...address, expected: { kind: 'cluster', id } as const };
      const server = new Server(announced, this.#access, this.settings.database, id);
      return known.find(({ name, nodeId }) => name === server.name && nodeId === id) ?? server;
    });
    for (const server of this.all) if (server !== this.#seed && !primaries.includes(server)) server.close();
    this.all = primaries.sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
    this.clustered = true;
  }
}

/** A property in the reply of HELLO, which every user may run. Null if the server lacks the command. */
export async function askHello(connection: Connection, name: 'mode' | 'role'): Promise<string | null> {
  const hello = await connection.request(['HELLO']);
  return Array.isArray(hello) ? String(hello[hello.indexOf(name) + 1]) : null;
}

function holdsKeys(line: NodeLine): boolean {
  return !isReplica(line) && (line.slots.count > 0 || line.importing.size > 0);
}

function asOutcome(error: unknown): NodeError {
  if (hasFailed(error)) return error;
  throw error;
}
