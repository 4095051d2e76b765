/** A pipelined client connection to one server. Strings are byte strings in latin1, in requests and in replies. */
import { connect, isIP, type Socket } from 'node:net';
import { type ConnectionOptions, checkServerIdentity, connect as tlsConnect } from 'node:tls';
import { type ReplyDecoder, ReplyError, ReplyReader } from '../base/reply-reader.js';
import { type Argument, encodeRequest, encodeRequests } from '../base/request.js';
import { type Address, formatAddress } from './address.js';
import { ConnectionLostError, NodeError, RefusalError } from './errors.js';
import { requireIdentity } from './identity.js';

/** Credentials and transport settings. */
export interface Access {
  readonly user: string | null;
  readonly password: string | null;
  /** For connecting and for each reply. 0 means no limit. */
  readonly timeoutMs: number;
  /** null: connections are plain. */
  readonly tls?: TlsSettings | null;
  /** By node ID, the addresses that the operator gave. They are used for nodes whose client address is out of reach. */
  readonly addresses?: ReadonlyMap<string, Address>;
  /** Called when a node refuses a query that the tool can do without. `refusal` is from describeRefusal(). */
  readonly onRefusal?: (node: string, refusal: string) => void;
}

export interface Endpoint {
  readonly address: Address;
  readonly access: Access;
}

export interface TlsSettings extends ConnectionOptions {
  /** The host that the operator named. Other nodes of its cluster may present a certificate for it. */
  readonly seedHost?: string | undefined;
}

/**
 * The TLS handshake is limited even if no timeout is set: a non-TLS port waits for the end of a line, and may
 * never answer.
 */
const HANDSHAKE_TIMEOUT_MS = 5000;

export type { Argument };

export type Value = string | number | null | ReplyError | Value[];

/** Decodes RESP2, with strings in latin1. */
export const TEXT_REPLIES: ReplyDecoder<Value> = {
  scalar(type, bytes) {
    if (bytes === null) return null;
    const text = bytes.toString('latin1');
    if (type === '-') return new ReplyError(text);
    return type === ':' ? Number(text) : text;
  },
  bulk: (source, start, end) => source.toString('latin1', start, end),
  aggregate: (_type, items) => items,
};

interface PendingRequest<T> {
  /** Takes a reply. Returns false if the request is a batch that awaits more. */
  readonly take: (reply: T) => boolean;
  readonly reject: (error: NodeError) => void;
}

type Preparation<T> = (connection: Connection<T>) => Promise<unknown>;

/** The methods that Connection and ReconnectingConnection share. */
export type Requester = Pick<
  Connection,
  'name' | 'ip' | 'address' | 'access' | 'request' | 'ask' | 'askAll' | 'close'
>;

/** `T` is the type of a decoded reply. */
export class Connection<T = Value> {
  readonly name: string;
  /** The resolved address of the server. CLUSTER MEET takes no host names. */
  readonly ip: string;
  /** Sees each reply first. Returning true consumes it: it is a push message, not the answer to a request. */
  onPush: (reply: T) => boolean = () => false;
  /** Called once, when the connection has failed or was closed. */
  onClose: (error: NodeError) => void = () => {};
  /** By sequence number. */
  readonly #pending = new Map<number, PendingRequest<T>>();
  /** The timeouts of the pending batches. Whatever arrives restarts them. */
  readonly #batchTimers = new Set<NodeJS.Timeout>();
  #answered = 0;
  #failure: NodeError | null = null;

  /** Takes over a connected socket, without authenticating. */
  constructor(
    readonly socket: Socket,
    readonly address: Address,
    readonly access: Access,
    decoder: ReplyDecoder<T>,
  ) {
    this.name = formatAddress(address);
    this.ip = (socket.remoteAddress ?? address.host).replace(/^::ffff:/i, '');
    const reader = new ReplyReader((reply: T) => this.#onReply(reply), decoder);
    socket.on('data', (chunk: Buffer) => {
      for (const timer of this.#batchTimers) timer.refresh();
      try {
        reader.push(chunk);
      } catch (error) {
        this.#fail((error as Error).message);
      }
    });
    socket.on('error', (error) => this.#fail(error.message, ConnectionLostError));
    for (const event of ['end', 'close'])
      socket.on(event, () => this.#fail('the node closed the connection', ConnectionLostError));
  }

  /**
   * Connects, authenticates, checks `address.expected`, and runs `prepare`. The connection is closed if a step fails.
   * @throws NodeError
   */
  static open(address: Address, access: Access, prepare?: Preparation<Value>): Promise<Connection> {
    return Connection.openWith(address, access, TEXT_REPLIES, prepare);
  }

  /** As open(), with another decoder, which must decode errors as ReplyError. */
  static async openWith<T>(
    address: Address,
    access: Access,
    decoder: ReplyDecoder<T>,
    prepare?: Preparation<T>,
  ): Promise<Connection<T>> {
    const connection = new Connection(await dial(address, access), address, access, decoder);
    const { user, password } = access;
    try {
      if (password !== null) await connection.ask(['AUTH', ...(user === null ? [] : [user]), password]);
      if (address.expected !== undefined) await requireIdentity(connection, address.expected, decoder.textOf);
      await prepare?.(connection);
    } catch (error) {
      connection.close();
      throw error;
    }
    return connection;
  }

  /** Why the connection has ended, or null. */
  get failure(): NodeError | null {
    return this.#failure;
  }

  get closed(): boolean {
    return this.socket.destroyed;
  }

  close(): void {
    this.socket.destroy();
  }

  /** Resolves with error replies too. A timeout closes the connection; 0 means no limit. @throws NodeError */
  request(args: readonly Argument[], timeoutMs = this.access.timeoutMs): Promise<T> {
    const reply = this.send(encodeRequest(args));
    if (timeoutMs === 0) return reply;
    const timer = setTimeout(() => this.#fail(`no answer to ${nameOf(args)} in ${timeoutMs} ms`), timeoutMs);
    return reply.finally(() => clearTimeout(timer));
  }

  /** Sends one encoded request, without a timeout. @throws NodeError */
  send(request: Buffer): Promise<T> {
    return new Promise((resolve, reject) => {
      const take = (reply: T): boolean => {
        resolve(reply);
        return true;
      };
      this.#submit(request, { take, reject });
    });
  }

  /** As request(), with one write, one promise and one timer for all. Precondition: there is a request. */
  requestAll(requests: readonly (readonly Argument[])[]): Promise<T[]> {
    const replies: T[] = [];
    const all = new Promise<T[]>((resolve, reject) => {
      const take = (reply: T): boolean => {
        if (replies.push(reply) < requests.length) return false;
        resolve(replies);
        return true;
      };
      this.#submit(encodeRequests(requests), { take, reject });
    });
    const { timeoutMs } = this.access;
    if (timeoutMs === 0) return all;
    const timer = setTimeout(
      () => this.#fail(`no answer to ${nameOf(requests[replies.length]!)} in ${timeoutMs} ms`),
      timeoutMs,
    );
    this.#batchTimers.add(timer);
    return all.finally(() => {
      clearTimeout(timer);
      this.#batchTimers.delete(timer);
    });
  }

  /** Whether every request has been answered. */
  get isIdle(): boolean {
    return this.#pending.size === 0;
  }

  /** @throws NodeError, also for an error reply */
  async ask(args: readonly Argument[], timeoutMs?: number): Promise<T> {
    const value = await this.request(args, timeoutMs);
    if (value instanceof ReplyError) throw new RefusalError(this.name, value.message, value);
    return value;
  }

  /** Pipelines the requests. @throws NodeError for the first error reply */
  askAll(requests: readonly (readonly Argument[])[]): Promise<T[]> {
    return Promise.all(requests.map((args) => this.ask(args)));
  }

  #submit(bytes: Buffer, request: PendingRequest<T>): void {
    if (this.#failure !== null) {
      request.reject(this.#failure);
      return;
    }
    this.#pending.set(this.#answered + this.#pending.size, request);
    this.socket.write(bytes);
  }

  #onReply(reply: T): void {
    if (this.onPush(reply)) return;
    const request = this.#pending.get(this.#answered);
    if (request === undefined) {
      // A server that refuses a client (maxclients, protected mode) sends the reason unasked.
      if (reply instanceof ReplyError) this.#fail(reply.message);
      return;
    }
    if (request.take(reply)) this.#pending.delete(this.#answered++);
  }

  #fail(reason: string, Failure = NodeError): void {
    if (this.#failure !== null) return;
    this.#failure = new Failure(this.name, reason);
    for (const { reject } of this.#pending.values()) reject(this.#failure);
    this.#pending.clear();
    this.socket.destroy();
    this.onClose(this.#failure);
  }
}

/** @throws NodeError */
export function dial(address: Address, { timeoutMs, tls = null }: Access): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const to = { ...address, noDelay: true, keepAlive: true };
    const socket = tls === null ? connect(to) : tlsConnect({ ...to, ...withServerName(address, tls) });
    const fail = (detail: string) => {
      socket.destroy();
      reject(new NodeError(formatAddress(address), detail));
    };
    const onError = (error: NodeJS.ErrnoException) => fail(`could not connect (${error.code})`);
    const handshakeMs = timeoutMs || HANDSHAKE_TIMEOUT_MS;
    const onTimeout = () =>
      fail(
        socket.connecting
          ? `could not connect within ${timeoutMs} ms`
          : `could not connect: no TLS handshake within ${handshakeMs} ms. Is this a TLS port?`,
      );
    socket.setTimeout(timeoutMs).once('timeout', onTimeout).once('error', onError);
    if (tls !== null) socket.once('connect', () => socket.setTimeout(handshakeMs));
    socket.once(tls === null ? 'connect' : 'secureConnect', () =>
      resolve(socket.setTimeout(0).off('timeout', onTimeout).off('error', onError)),
    );
  });
}

/**
 * Unless the settings say otherwise, the certificate must name the node's hostname, its address or
 * `seedHost`.
 */
function withServerName({ host, hostname }: Address, { seedHost, ...tls }: TlsSettings): ConnectionOptions {
  // A given name may be an address too, which is checked but cannot be sent.
  const names = tls.servername
    ? [tls.servername]
    : [hostname, host, seedHost].filter((name) => name !== undefined);
  return {
    checkServerIdentity: (_name, certificate) => {
      const errors = names.map((name) => checkServerIdentity(name, certificate));
      return errors.includes(undefined) ? undefined : errors[0];
    },
    ...tls,
    servername: names.find((name) => isIP(name) === 0),
  };
}

/** The command's name for messages, without its arguments, which may be secrets. */
export function nameOf([command, subcommand]: readonly Argument[]): string {
  return command === 'CLUSTER' ? `${command} ${subcommand}` : `${command}`;
}
