/** The connections of one HTTP request, each authenticated with that request's credentials. */

import type { Socket } from 'node:net';
import { parseInfo } from '../base/info-text.js';
import { ReplyError } from '../base/reply-reader.js';
import { addressOf, type GroupState, parseGroup } from '../client/cluster/group.js';
import { type NodeLine, parseNodes } from '../client/cluster/nodes-text.js';
import type { Connection, Value } from '../client/connection.js';
import { requireIdentity } from '../client/identity.js';
import type { CommandTable } from '../commands/registry.js';
import { CLIENT_NAME } from './api/contract.js';
import type { Backend } from './backend.js';
import { HttpError, toHttpError } from './errors.js';
import type { Target } from './pool.js';
import { recordOf } from './replies.js';
import type { Credentials } from './request.js';
import type { SessionConnection, SessionPool } from './session-pool.js';

interface Login {
  readonly connection: SessionConnection;
  readonly hello: Readonly<Record<string, Value>>;
}

interface Peer extends Pick<NodeLine, 'id' | 'address'> {
  readonly isMyself: boolean;
}

async function logIn(
  pool: SessionPool,
  target: Target,
  credentials: Credentials | null,
  origin?: Socket,
): Promise<Login> {
  const connection = await pool.acquire(target, origin);
  connection.bytesRead = 0;
  const auth = credentials === null ? [] : ['AUTH', credentials.user, credentials.password];
  try {
    // RESET drops the previous user, the full rights of an in-process connection, and a certificate's user.
    const [, hello] = await connection.askAll([['RESET'], ['HELLO', 2, ...auth, 'SETNAME', CLIENT_NAME]]);
    return { connection, hello: recordOf(hello) };
  } catch (error) {
    pool.release(connection);
    throw toHttpError(error);
  }
}

/** Waits for every task even if one fails, so that none uses a connection after its session has ended. */
export async function allOf<T>(tasks: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(tasks);
  return Promise.all(tasks);
}

export class Session {
  /** The server itself. */
  readonly home: Connection;
  readonly clustered: boolean;
  readonly #peers = new Map<string, Promise<Connection>>();
  readonly #acquired: SessionConnection[];
  #nodes: NodeLine[] | undefined;
  #group: Promise<GroupState | null> | undefined;

  private constructor(
    private readonly backend: Backend,
    private readonly pool: SessionPool,
    readonly credentials: Credentials | null,
    { connection, hello }: Login,
  ) {
    this.home = connection;
    this.clustered = hello.mode === 'cluster';
    this.#acquired = [connection];
  }

  /**
   * @param origin the connection of the HTTP peer.
   * @throws HttpError 401 if the server does not accept the credentials, or needs some.
   */
  static async use<T>(
    backend: Backend,
    pool: SessionPool,
    credentials: Credentials | null,
    origin: Socket,
    run: (session: Session) => Promise<T>,
  ): Promise<T> {
    const session = new Session(backend, pool, credentials, await logIn(pool, 'local', credentials, origin));
    try {
      return await run(session);
    } finally {
      for (const connection of session.#acquired) pool.release(connection);
    }
  }

  /** Why this user cannot edit keys or run commands from the console; null if only the ACL decides. */
  get readOnlyReason(): string | null {
    return this.backend.readOnlyReason(this.credentials?.user ?? null);
  }

  /** The databases that this user may use, or null for all. Undefined if the server runs in another process. */
  get databases(): number[] | null | undefined {
    return this.backend.databasesOf?.(this.credentials?.user);
  }

  get commands(): CommandTable {
    return this.backend.commands;
  }

  /** The members of the cluster as the server knows them, ordered by id. */
  async nodes(): Promise<NodeLine[]> {
    this.#nodes ??= parseNodes(String(await this.home.ask(['CLUSTER', 'NODES'])))
      .filter(({ flags }) => !flags.has('handshake'))
      .map((node) => ({
        ...node,
        address: this.backend.peerAddress(node) ?? (node.flags.has('myself') ? this.home.address : null),
      }))
      .sort((a, b) => (a.id < b.id ? -1 : 1));
    return this.#nodes;
  }

  /** The group as the server knows it. Null outside a group, and for a user who may not run INFO. */
  async group(): Promise<GroupState | null> {
    if (this.clustered || this.backend.isInGroup?.() === false) return null;
    this.#group ??= this.home.request(['INFO', 'group']).then((reply) => {
      if (reply instanceof ReplyError && reply.code === 'BUSY') throw new HttpError(503, reply.message);
      return parseGroup(parseInfo(String(reply)));
    });
    return this.#group;
  }

  /** Where keys are read and written outside a cluster: on a group's primary, or else on the server itself. */
  async dataNode(): Promise<string> {
    return (await this.group())?.primary?.id ?? '';
  }

  /**
   * Connects to a node, or with '' to the server itself. An HTTP request names a node only by id, so it
   * cannot make the service connect to a host outside the cluster or group.
   */
  async connect(id: string): Promise<Connection> {
    if (id === '') return this.home;
    const node = await this.#findPeer(id);
    if (node === undefined)
      throw new HttpError(404, `The ${this.clustered ? 'cluster' : 'group'} has no node with this id.`);
    if (node.isMyself) return this.home;
    if (!this.#peers.has(id)) this.#peers.set(id, this.#connectPeer(node));
    return this.#peers.get(id)!;
  }

  async #findPeer(id: string): Promise<Peer | undefined> {
    const group = await this.group();
    if (group === null) {
      const line = (await this.nodes()).find((candidate) => candidate.id === id);
      return line && { ...line, isMyself: line.flags.has('myself') };
    }
    const node = group.nodes.find((candidate) => candidate.id === id);
    if (node === undefined) return undefined;
    const address = addressOf(node, this.backend.peerTls() !== null);
    return { id, address: this.backend.peerAddress({ id, address }), isMyself: id === group.myId };
  }

  async #connectPeer({ id, address }: Peer): Promise<Connection> {
    if (address === null) throw new HttpError(502, `The address of node ${id} is not known.`);
    try {
      const { connection } = await logIn(this.pool, address, this.credentials);
      this.#acquired.push(connection);
      if (connection.nodeId !== id)
        await requireIdentity(connection, { kind: this.clustered ? 'cluster' : 'group', id });
      connection.nodeId = id;
      return connection;
    } catch (error) {
      // A 401 would sign the user out, although this server has accepted the credentials.
      if (toHttpError(error).status !== 401) throw error;
      throw new HttpError(403, `Node ${id.slice(0, 8)} does not accept this user and password.`);
    }
  }
}
