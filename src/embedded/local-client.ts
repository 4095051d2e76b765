/** The connection behind call(): pipelined RESP2 over a socket pair. */
import { Socket } from 'node:net';
import { isUint8Array } from 'node:util/types';
import { type CommandReply, ReplyError, ReplyReader } from '../base/reply-reader.js';
import { ServerError } from '../base/server-error.js';
import { sleep } from '../base/timers.js';
import { invalidArgument } from './options.js';
import type { CommandArgument } from './types.js';

const DRAIN_POLL_MS = 5;
const DRAIN_IDLE_POLLS = 50;
const CRLF = Buffer.from('\r\n');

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
  return Buffer.concat([
    Buffer.from(`*${words.length}\r\n`),
    ...words.flatMap((word) => [Buffer.from(`$${word.length}\r\n`), word, CRLF]),
  ]);
}

export function decodeUtf8(reply: CommandReply<Buffer>): CommandReply {
  if (Array.isArray(reply)) return reply.map(decodeUtf8);
  return Buffer.isBuffer(reply) ? reply.toString() : reply;
}

export class LocalClient {
  readonly #socket: Promise<Socket>;
  /** By sequence number. */
  readonly #pending = new Map<
    number,
    { resolve: (reply: CommandReply<Buffer>) => void; reject: (error: Error) => void }
  >();
  #sent = 0;
  #received = 0;
  #closed = false;
  #last: Promise<unknown> = Promise.resolve();

  constructor(descriptor: Promise<number>) {
    this.#socket = descriptor.then((fd) => this.#open(fd));
  }

  /** Every pending request has been rejected, and the client must not be used again. */
  get closed(): boolean {
    return this.#closed;
  }

  send(request: Buffer): Promise<CommandReply<Buffer>> {
    const reply = new Promise<CommandReply<Buffer>>((resolve, reject) => {
      this.#pending.set(this.#sent++, { resolve, reject });
      this.#socket.then(
        (socket) => socket.write(request),
        (error: Error) => this.#fail(error),
      );
    });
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

  #open(fd: number): Socket {
    const socket = new Socket({ fd }).unref();
    const reader = new ReplyReader((reply) => {
      const pending = this.#pending.get(this.#received);
      this.#pending.delete(this.#received++);
      if (reply instanceof ReplyError) pending?.reject(reply);
      else pending?.resolve(reply);
    });
    const onClosed = (cause?: Error): void =>
      this.#fail(
        new ServerError('ECONNRESET', 'The server closed the connection before it replied.', { cause }),
      );
    socket.on('data', (chunk: Buffer) => {
      try {
        reader.push(chunk);
      } catch (error) {
        socket.destroy(error as Error);
      }
    });
    return socket.on('error', onClosed).on('end', onClosed);
  }

  #fail(error: Error): void {
    this.#closed = true;
    for (const { reject } of this.#pending.values()) reject(error);
    this.#pending.clear();
  }
}
