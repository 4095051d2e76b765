/**
 * Connections to the client ports of a cluster's nodes, this one included. They are opened when needed and closed when idle.
 * A reply may take any time, so instead of a timeout, a node that has been silent is asked for a PING on a new connection.
 */

import { isIP, Socket } from 'node:net';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { ReplyError } from '../base/reply-reader.js';
import type { PeerTls } from '../bus/peer-tls.js';
import { type Address, formatAddress } from '../client/address.js';
import { type Access, type Argument, Connection, TEXT_REPLIES, type Value } from '../client/connection.js';
import { ConnectionLostError, NodeError } from '../client/errors.js';
import type { ClusterView } from '../cluster/view/cluster-view.js';
import type { ClusterNode } from '../cluster/view/node.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import { SEARCH_ABANDONED_ERROR } from '../native/constants.js';

/** A request waits behind those on its connection, so a busy node gets several. */
const MAX_LINKS_PER_NODE = 8;
/** Any query may turn out to be long, so each has a link to itself. They are more than a shard runs in slices at once. */
const MAX_QUERY_LINKS_PER_NODE = 40;
const MAX_WAITING_QUERIES = 80_000;
/** Beyond this number, no node gets a second connection. */
const MAX_SPARE_LINKS = 1024;
const MAX_PENDING_PER_LINK = 10_000;
/** Connections that are being opened at a time. Their TLS handshakes run on the command thread. */
const MAX_OPENING = 32;
const IDLE_MS = 30_000;
const CHECK_MS = 250;
const LEAST_PATIENCE_MS = 5000;
const ACCESS_ERRORS = ['NOAUTH', 'NOPERM', 'WRONGPASS', 'DENIED'];

/** Whether the answer to a query is still of use. Once it is not, its link is closed, which ends the query on the shard. */
export type IsWanted = () => boolean;

export interface LinkDependencies {
  readonly config: Config;
  readonly native: NativeServer;
  readonly boundary: ErrorBoundary;
  readonly view: () => ClusterView;
  readonly tls: () => PeerTls | null;
}

interface Link {
  readonly connection: Promise<Connection>;
  /** Batches of requests. */
  pending: number;
  /** When it was last seen to work. */
  activeAt: number;
  /** The query that is pending. */
  query: IsWanted | undefined;
}

interface WaitingQuery {
  readonly query: IsWanted;
  readonly resolve: (link: Link) => void;
  readonly reject: (error: unknown) => void;
}

/** The links to one database of one node, either for queries or for all other requests, which must not be cancelled. */
interface Pool {
  readonly node: ClusterNode;
  readonly db: number;
  readonly links: Set<Link>;
  /** The queries that wait for a free link, oldest first. */
  readonly waiting: Set<WaitingQuery>;
  isProbing: boolean;
}

export class Links {
  readonly #deps: LinkDependencies;
  readonly #pools = new Map<string, Pool>();
  readonly #waitingToOpen: (() => void)[] = [];
  #opening = 0;
  #count = 0;
  #timer: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(deps: LinkDependencies) {
    this.#deps = deps;
  }

  /** How long a node may be silent, or a slot without an owner that serves it. */
  get patienceMs(): number {
    return Math.max(this.#deps.config.int('cluster-node-timeout'), LEAST_PATIENCE_MS);
  }

  /** For a request that may run twice. @throws ReplyError, or NodeError if the node does not answer. */
  async ask(node: ClusterNode, db: number, request: readonly Argument[], query?: IsWanted): Promise<Value> {
    for (let hasLostLink = false; ; hasLostLink = true) {
      try {
        return await this.askOnce(node, db, request, query);
      } catch (error) {
        if (query?.() === false) throw new ReplyError(SEARCH_ABANDONED_ERROR);
        // The node may have closed an idle connection.
        if (!(error instanceof ConnectionLostError) || hasLostLink) throw error;
      }
    }
  }

  /** @throws ReplyError, or NodeError if the node does not answer. */
  async askOnce(
    node: ClusterNode,
    db: number,
    request: readonly Argument[],
    query?: IsWanted,
  ): Promise<Value> {
    const [reply = null] = await this.pipeline(node, db, [request], query);
    if (reply instanceof ReplyError) throw this.explain(node, reply);
    return reply;
  }

  /** No other request comes between these. Errors are among the replies. @throws as askOnce() */
  async pipeline(
    node: ClusterNode,
    db: number,
    requests: readonly (readonly Argument[])[],
    query?: IsWanted,
  ): Promise<Value[]> {
    const pool = this.#pool(node, db, query === undefined ? 'other' : 'queries');
    const link = query === undefined ? this.#share(pool) : await this.#reserve(pool, query);
    try {
      const connection = await link.connection;
      const replies = await Promise.all(requests.map((request) => connection.request(request, 0)));
      // The next link uses the credentials of its time.
      if (replies.some((reply) => reply instanceof ReplyError && ACCESS_ERRORS.includes(reply.code)))
        connection.close();
      return replies;
    } finally {
      link.query = undefined;
      link.pending--;
      link.activeAt = monotonicMs();
      this.#serveWaiting(pool);
    }
  }

  /** A client must not take an error about the link for one about its own command. */
  explain(node: ClusterNode, error: ReplyError): ReplyError {
    const name = formatAddress(this.#addressOf(node));
    if (ACCESS_ERRORS.includes(error.code))
      return new ReplyError(
        `ERR Node ${name} refused this node's search request; check primaryuser and primaryauth: ${error.message}`,
      );
    if (error.message.startsWith('ERR unknown command'))
      return new ReplyError(`ERR Node ${name} does not support search in a cluster`);
    return error;
  }

  close(): void {
    this.#closed = true;
    clearInterval(this.#timer);
    for (const pool of this.#pools.values()) closeAll(pool);
  }

  #pool(node: ClusterNode, db: number, use: 'queries' | 'other'): Pool {
    const key = `${node.id} ${db} ${use} ${formatAddress(this.#addressOf(node))}`;
    const pool = this.#pools.get(key) ?? { node, db, links: new Set(), waiting: new Set(), isProbing: false };
    this.#pools.set(key, pool);
    return pool;
  }

  /** The least busy link, which is a new one if all are busy and the pool may grow. */
  #choose(pool: Pool, mostLinks: number): Link {
    let best: Link | undefined;
    for (const link of pool.links) if (best === undefined || link.pending < best.pending) best = link;
    const mayGrow = pool.links.size < mostLinks && this.#count < MAX_SPARE_LINKS;
    return best !== undefined && (best.pending === 0 || !mayGrow) ? best : this.#addLink(pool);
  }

  #share(pool: Pool): Link {
    const link = this.#choose(pool, MAX_LINKS_PER_NODE);
    if (link.pending >= MAX_PENDING_PER_LINK) throw tooManyRequests(pool);
    return occupy(link);
  }

  #reserve(pool: Pool, query: IsWanted): Promise<Link> {
    if (pool.waiting.size >= MAX_WAITING_QUERIES) throw tooManyRequests(pool);
    return new Promise((resolve, reject) => {
      pool.waiting.add({ query, resolve, reject });
      this.#serveWaiting(pool);
    });
  }

  #serveWaiting(pool: Pool): void {
    // Each node gets its share of the spare links.
    const mostLinks = Math.min(
      MAX_QUERY_LINKS_PER_NODE,
      Math.max(MAX_LINKS_PER_NODE, MAX_SPARE_LINKS / this.#pools.size),
    );
    for (const one of pool.waiting) {
      const link = this.#choose(pool, mostLinks);
      if (link.pending > 0) return;
      pool.waiting.delete(one);
      one.resolve(occupy(link, one.query));
    }
  }

  #addLink(pool: Pool): Link {
    const link: Link = {
      connection: this.#open(pool.node, pool.db),
      pending: 0,
      activeAt: 0,
      query: undefined,
    };
    const remove = (): void => {
      if (pool.links.delete(link)) this.#count--;
    };
    link.connection.then(
      (connection) => {
        connection.onClose = remove;
        if (connection.failure !== null) remove();
      },
      (error: unknown) => {
        remove();
        // Each of them would otherwise wait for a connection attempt of its own.
        for (const { reject } of pool.waiting) reject(error);
        pool.waiting.clear();
      },
    );
    pool.links.add(link);
    this.#count++;
    this.#timer ??= setInterval(
      this.#deps.boundary.wrap('the links for search', 'continue', () => this.#check()),
      CHECK_MS,
    ).unref();
    return link;
  }

  async #open(node: ClusterNode, db: number): Promise<Connection> {
    if (this.#opening < MAX_OPENING) this.#opening++;
    else await new Promise<void>((resolve) => this.#waitingToOpen.push(resolve));
    try {
      const connection = await this.#connect(node);
      connection.socket.unref();
      await this.#greet(connection, node, db).catch((error: unknown) => {
        connection.close();
        throw error;
      });
      return connection;
    } finally {
      const next = this.#waitingToOpen.shift();
      if (next === undefined) this.#opening--;
      else next();
    }
  }

  async #connect(node: ClusterNode): Promise<Connection> {
    const { native, view, tls } = this.#deps;
    const address = this.#addressOf(node);
    if (this.#closed) throw new NodeError(formatAddress(address), 'the server has stopped');
    const access: Access = {
      user: null,
      password: null,
      timeoutMs: this.patienceMs,
      tls: tls()?.client ?? null,
    };
    if (node !== view().myself) return Connection.open(address, access);
    const fd = native.reactor.connectLocal();
    if (fd < 0) throw new NodeError(formatAddress(address), `could not create a socket pair (errno ${-fd})`);
    return new Connection(new Socket({ fd }), address, access, TEXT_REPLIES);
  }

  async #greet(connection: Connection, node: ClusterNode, db: number): Promise<void> {
    const { config, view } = this.#deps;
    const user = config.nodeLogin?.user || config.str('primaryuser');
    const password = config.nodeLogin?.password || config.str('primaryauth') || config.str('requirepass');
    const requests: Argument[][] = [];
    // If AUTH fails, the node may still accept the default user. Its error could quote the password.
    if (node !== view().myself && password !== '') requests.push(['AUTH', ...(user ? [user] : []), password]);
    const ignored = requests.length;
    if (config.int('client-default-resp') !== 2) requests.push(['HELLO', 2]);
    if (db !== 0 || config.bool('acl-select-database')) requests.push(['SELECT', db]);
    const replies = await Promise.all(requests.map((request) => connection.request(request)));
    for (const reply of replies.slice(ignored))
      if (reply instanceof ReplyError) throw this.explain(node, reply);
  }

  #addressOf(node: ClusterNode): Address {
    const { config, tls } = this.#deps;
    const source = config.str('bind-source-addr');
    const port = tls() === null ? node.tcpPort : node.tlsPort;
    return { host: node.ip, port, ...(isIP(source) === 0 ? {} : { localAddress: source }) };
  }

  #check(): void {
    const now = monotonicMs();
    const { myself } = this.#deps.view();
    for (const [key, pool] of this.#pools) {
      if (pool.links.size === 0 && pool.waiting.size === 0) this.#pools.delete(key);
      for (const one of pool.waiting) {
        if (one.query()) continue;
        pool.waiting.delete(one);
        one.reject(new ReplyError(SEARCH_ABANDONED_ERROR));
      }
      if (pool.node.failed && pool.node !== myself) closeAll(pool);
      for (const link of pool.links) {
        if (link.query?.() === false) closeLink(link);
        if (link.pending === 0 && now - link.activeAt > IDLE_MS) closeLink(link);
        if (link.pending > 0 && now - link.activeAt > this.patienceMs && pool.node !== myself)
          this.#deps.boundary.watch('the links for search', 'continue', this.#probe(pool));
      }
    }
    if (this.#pools.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Any reply shows that the node is alive, even an error. */
  async #probe(pool: Pool): Promise<void> {
    if (pool.isProbing) return;
    pool.isProbing = true;
    try {
      const connection = await this.#connect(pool.node);
      connection.socket.unref();
      await connection.request(['PING']).finally(() => connection.close());
      for (const link of pool.links) link.activeAt = monotonicMs();
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      closeAll(pool);
    } finally {
      pool.isProbing = false;
    }
  }
}

function tooManyRequests({ node }: Pool): ReplyError {
  return new ReplyError(`TRYAGAIN Too many search requests wait for node ${node.id}`);
}

function occupy(link: Link, query?: IsWanted): Link {
  link.query = query;
  if (link.pending++ === 0) link.activeAt = monotonicMs();
  return link;
}

function closeLink({ connection }: Link): void {
  connection.then(
    (open) => open.close(),
    () => {},
  );
}

function closeAll({ links }: Pool): void {
  for (const link of links) closeLink(link);
}
