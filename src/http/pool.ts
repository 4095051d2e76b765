/** The client connections that an HTTP service keeps between requests. A connection has one user at a time. */
import type { Socket } from 'node:net';
import { monotonicMs } from '../base/clock.js';
import { type Address, formatAddress } from '../client/address.js';
import { dial } from '../client/connection.js';
import type { Backend } from './backend.js';
import { HttpError } from './errors.js';

/** Where commands run: on the server itself, or on another node. */
export type Target = 'local' | Address;

export function isSameTarget(a: Target, b: Target | null): boolean {
  return a === 'local' || b === 'local' ? a === b : a.host === b?.host && a.port === b.port;
}

/** The service has stopped before any command of the request was sent. */
export class Stopped extends HttpError {
  constructor() {
    super(503, 'The server is shutting down.');
  }
}

interface Pooled {
  readonly socket: Socket;
  close(): void;
}

export interface PoolOptions<T> {
  readonly dialMs: number;
  readonly idleMs: number;
  readonly maxIdle: number;
  readonly sweepMs: number;
  wrap(socket: Socket, target: Target): T;
  /**
   * Names a new in-process connection, which still has full rights, and returns its client ID. That precedes the login,
   * because a failed login does not report the ID.
   */
  greet(connection: T): Promise<number>;
  /** Called in every sweep. It may close the connection. */
  inspect?(connection: T): void;
}

interface Member<T> {
  readonly connection: T;
  readonly target: Target;
  releasedAt: number;
  /** Known only for in-process connections. */
  clientId?: number;
}

export class ConnectionPool<T extends Pooled> {
  readonly #members = new Map<T, Member<T>>();
  readonly #idle: Member<T>[] = [];
  /** Runs only while there are connections. */
  #sweeper: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(
    private readonly backend: Pick<Backend, 'connect' | 'peerTls' | 'origins'>,
    private readonly options: PoolOptions<T>,
  ) {}

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * The connection still has the state of its last use. It must be released or closed.
   * @param origin the HTTP peer, for ACL LOG
   */
  async acquire(target: Target, origin?: Socket): Promise<T> {
    const at = this.#idle.findLastIndex(
      (member) => !member.connection.socket.destroyed && isSameTarget(member.target, target),
    );
    const { connection, clientId } = at < 0 ? await this.#open(target) : this.#idle.splice(at, 1)[0]!;
    if (origin !== undefined && clientId !== undefined && !connection.socket.destroyed) {
      const { remoteAddress: host = '?', remotePort: port = 0 } = origin;
      this.backend.origins?.set(clientId, formatAddress({ host, port }));
    }
    return connection;
  }

  release(connection: T): void {
    const member = this.#members.get(connection);
    if (member === undefined) return;
    member.releasedAt = monotonicMs();
    if (this.#idle.length < this.options.maxIdle) this.#idle.push(member);
    else connection.close();
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#members.keys()) connection.close();
  }

  async #open(target: Target): Promise<Member<T>> {
    const { backend, options } = this;
    const socket = await (target === 'local'
      ? backend.connect()
      : dial(target, { user: null, password: null, timeoutMs: options.dialMs, tls: backend.peerTls() }));
    const connection = options.wrap(socket.unref(), target);
    const member: Member<T> = { connection, target, releasedAt: 0 };
    this.#members.set(connection, member);
    this.#sweeper ??= setInterval(() => this.#sweep(), options.sweepMs).unref();
    socket.once('close', () => this.#forget(member));
    try {
      if (this.#isClosed) throw new Stopped();
      if (target === 'local' && backend.origins !== undefined)
        member.clientId = await options.greet(connection);
    } catch (error) {
      connection.close();
      throw error;
    }
    return member;
  }

  #forget(member: Member<T>): void {
    this.#members.delete(member.connection);
    if (this.#idle.includes(member)) this.#idle.splice(this.#idle.indexOf(member), 1);
    if (member.clientId !== undefined) this.backend.origins?.delete(member.clientId);
    if (this.#members.size > 0) return;
    clearInterval(this.#sweeper);
    this.#sweeper = undefined;
  }

  #sweep(): void {
    const oldest = monotonicMs() - this.options.idleMs;
    for (const { connection, releasedAt } of this.#idle) if (releasedAt < oldest) connection.close();
    for (const connection of this.#members.keys()) this.options.inspect?.(connection);
  }
}
