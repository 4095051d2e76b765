/** Adapts a Connection over a socket pair to call(): its arguments, its errors, and draining before close(). */
import { Socket } from 'node:net';
import { isUint8Array } from 'node:util/types';
import { useRealTicks } from '../base/real-ticks.js';
import { BUFFER_REPLIES, type CommandReply, ReplyError } from '../base/reply-reader.js';
import { encodeRequest } from '../base/request.js';
import { ServerError } from '../base/server-error.js';
import { sleep } from '../base/timers.js';
import { Connection } from '../client/connection.js';
import { NodeError } from '../client/errors.js';
import { invalidArgument } from './options.js';
import type { CommandArgument } from './types.js';

const DRAIN_POLL_MS = 5;
const DRAIN_IDLE_POLLS = 50;
/** Placeholders for Connection, because a socket pair has no address and needs no login. */
const ADDRESS = { host: 'embedded', port: 0 };
const ACCESS = { user: null, password: null, timeoutMs: 0 };

/** Commands after which requests and RESP2 replies no longer pair up. Matched against the first two words. */
const UNSUPPORTED =
  /^(?:[ps]?(?:un)?subscribe|monitor|p?sync|replconf|hello 3|client reply|script debug)(?= |$)/i;

/** @throws TypeError for an argument or a command that call() cannot send. */
export function encodeCommand(args: readonly CommandArgument[]): Buffer {
  const words = args.map((arg, index) => {
    if (isUint8Array(arg)) return Buffer.from(arg.buffer, arg.byteOffset, arg.length);
    if (['string', 'number', 'bigint'].includes(typeof arg)) return Buffer.from(String(arg));
    throw invalidArgument(
      `Argument ${index + 1} of call() must be a string, a number, a bigint or a Buffer.`,
    );
  });
  const unsupported = UNSUPPORTED.exec(
    words
      .slice(0, 2)
      .map((word) => word.toString('latin1', 0, 16))
      .join(' '),
  );
  if (unsupported !== null) {
    throw invalidArgument(
      `call() cannot run ${unsupported[0].toUpperCase()}. Connect a client library to server.url.`,
    );
  }
  return encodeRequest(words);
}

export function decodeUtf8(reply: CommandReply<Buffer>): CommandReply {
  if (Array.isArray(reply)) return reply.map(decodeUtf8);
  return Buffer.isBuffer(reply) ? reply.toString() : reply;
}

export class LocalClient {
  readonly #connection: Promise<Connection<CommandReply<Buffer>>>;
  #sent = 0;
  #received = 0;
  #closed = false;
  #last: Promise<unknown> = Promise.resolve();

  constructor(descriptor: Promise<number>) {
    this.#connection = descriptor.then((fd) => this.#open(fd));
  }

  /** Every pending request has been rejected, and the client must not be used again. */
  get closed(): boolean {
    return this.#closed;
  }

  send(request: Buffer): Promise<CommandReply<Buffer>> {
    const reply = this.#exchange(request);
    this.#last = reply;
    return reply;
  }

  /** Resolves when every request sent so far has been answered or rejected. */
  async settled(): Promise<void> {
    await Promise.allSettled([this.#last]);
  }

  /** As settled(), but gives up when no reply arrives for a while, as behind a blocking command. */
  async drain(): Promise<void> {
    const target = this.#sent;
    for (let idle = 0; !this.#closed && this.#received < target && idle < DRAIN_IDLE_POLLS; ) {
      const before = this.#received;
      await sleep(DRAIN_POLL_MS);
      idle = this.#received === before ? idle + 1 : 0;
    }
  }

  /** Rejects the pending requests. */
  close(): void {
    this.#closed = true;
    this.#connection.then(
      (connection) => connection.close(),
      () => {},
    );
  }

  #open(fd: number): Connection<CommandReply<Buffer>> {
    const connection = new Connection(
      useRealTicks(new Socket({ fd })).unref(),
      ADDRESS,
      ACCESS,
      BUFFER_REPLIES,
    );
    connection.onClose = () => {
      this.#closed = true;
    };
    return connection;
  }

  async #exchange(request: Buffer): Promise<CommandReply<Buffer>> {
    this.#sent++;
    let reply: CommandReply<Buffer>;
    try {
      reply = await (await this.#connection).send(request);
    } catch (cause) {
      this.#closed = true;
      if (!(cause instanceof NodeError)) throw cause;
      throw new ServerError('ECONNRESET', 'The server closed the connection before it replied.', { cause });
    }
    this.#received++;
    if (reply instanceof ReplyError) throw reply;
    return reply;
  }
}
