/**
 * A small RESP2 and RESP3 client for tests, on a raw socket. Unlike a real client, it returns errors as
 * values instead of throwing them, exposes pushes and the exact bytes of a reply, and can send arbitrary
 * bytes. Every wait has a timeout.
 *
 *   const client = await RespClient.connect({ port });            // or { path } for a Unix socket
 *   await client.send('SET', 'key', 'value');                     // a parsed reply
 *   await client.pipeline([['GET', 'a'], ['GET', 'b']]);          // sent in one write
 *   (await client.raw('GET', 'key')).toString('latin1');          // '$5\r\nvalue\r\n'
 *   client.write('*1\r\n$4\r\nPI'); client.write('NG\r\n');       // any bytes, in any pieces
 *   await client.readReply();                                     // the next reply that no call is waiting for
 *   await client.readPush();                                      // the next RESP3 push
 *   await client.closed();                                        // the server closes the connection
 *   client.close();
 *
 * Parsed values: bulk and simple strings are latin1 strings (a character is a byte; give bytes as Buffer or
 * latin1 string and text outside ASCII as Buffer.from(text)), integers are numbers (bigints beyond 2^53),
 * doubles are numbers, and big numbers are bigints. Maps, sets, errors and verbatim strings become Map, Set,
 * RespError and VerbatimString. Simple strings are plain strings unless the option `statuses` asks for
 * SimpleString objects. RESP2 pub/sub messages are ordinary arrays on the wire, hence replies here: take them
 * with readReply().
 */

import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as tlsConnect } from 'node:tls';
import { ReplyReader } from '../../src/base/reply-reader.js';
import { FrameQueue } from './frame-queue.js';
import { WAIT_MS } from './timeouts.js';

export type RespValue =
  | string
  | number
  | bigint
  | boolean
  | null
  | RespError
  | SimpleString
  | VerbatimString
  | RespValue[]
  | Map<RespValue, RespValue>
  | Set<RespValue>;

/** An error reply, without its leading minus. */
export class RespError {
  constructor(readonly message: string) {}
}

/** A `+` reply, if the option `statuses` is set. */
export class SimpleString {
  constructor(readonly text: string) {}
}

export class VerbatimString {
  constructor(
    readonly format: string,
    readonly text: string,
  ) {}
}

export type RespArgument = string | number | bigint | Buffer;

export interface RespClientOptions {
  port?: number;
  host?: string;
  /** The source address. */
  localAddress?: string;
  /** A Unix socket, instead of port and host. */
  path?: string;
  /** Speak TLS, with these certificates. */
  tls?: ConnectionOptions;
  /** Limit on connecting and on the wait for each reply. */
  timeoutMs?: number;
  /** Parse simple strings as SimpleString, to tell them from bulk strings. */
  statuses?: boolean;
}

export class RespClient {
  private readonly replies: FrameQueue;
  private readonly pushes: FrameQueue;
  private readonly splitter = new FrameSplitter((frame) =>
    (frame[0] === 0x3e ? this.pushes : this.replies).push(frame),
  );
  private readonly timeoutMs: number;
  private readonly statuses: boolean;
  private readonly whenClosed: Promise<void>;

  private constructor(
    /** The socket itself, for tests of pausing, half-closing and resetting. */
    readonly socket: Socket,
    options: RespClientOptions,
  ) {
    this.timeoutMs = options.timeoutMs ?? WAIT_MS;
    this.statuses = options.statuses ?? false;
    this.replies = this.createQueue('reply');
    this.pushes = this.createQueue('push');
    socket.setNoDelay(true);
    socket.on('data', (chunk) => this.receive(chunk));
    socket.on('error', (error) => this.fail(error));
    socket.on('end', () => socket.end());
    this.whenClosed = new Promise((resolve) => {
      socket.on('close', () => {
        this.fail(new Error('connection closed'));
        resolve();
      });
    });
  }

  static connect(options: RespClientOptions): Promise<RespClient> {
    const { path, port, host = '127.0.0.1', localAddress, tls, timeoutMs = WAIT_MS } = options;
    return new Promise((resolve, reject) => {
      const target = path === undefined ? { port: port!, host, localAddress } : { path };
      const how = { ...target, allowHalfOpen: true };
      const socket = tls === undefined ? connect(how) : tlsConnect({ ...how, ...tls });
      const timer = setTimeout(
        () => socket.destroy(new Error(`no connection in ${timeoutMs} ms`)),
        timeoutMs,
      );
      socket.once('error', (error) => {
        clearTimeout(timer);
        reject(error);
      });
      socket.once(tls === undefined ? 'connect' : 'secureConnect', () => {
        clearTimeout(timer);
        socket.removeAllListeners('error');
        resolve(new RespClient(socket, options));
      });
    });
  }

  /** Sends one command and returns its parsed reply. */
  async send(...args: RespArgument[]): Promise<RespValue> {
    this.socket.write(encodeCommand(args));
    return this.readReply();
  }

  /** Sends several commands in one write and returns their parsed replies. */
  pipeline(commands: readonly (readonly RespArgument[])[]): Promise<RespValue[]> {
    this.socket.write(Buffer.concat(commands.map(encodeCommand)));
    return Promise.all(commands.map(() => this.readReply()));
  }

  /** Sends one command and returns the exact bytes of its reply. */
  raw(...args: RespArgument[]): Promise<Buffer> {
    this.socket.write(encodeCommand(args));
    return this.readRaw();
  }

  /** Writes raw bytes. A string is encoded as latin1. */
  write(bytes: string | Buffer): void {
    this.socket.write(typeof bytes === 'string' ? Buffer.from(bytes, 'latin1') : bytes);
  }

  /** The next reply that no earlier call waits for, parsed. */
  async readReply(): Promise<RespValue> {
    return this.parse(await this.readRaw());
  }

  /** The bytes of the next reply that no earlier call waits for. */
  readRaw(): Promise<Buffer> {
    return this.replies.shift();
  }

  /** The next RESP3 push, as the array of its items. */
  async readPush(): Promise<RespValue[]> {
    return this.parse(await this.pushes.shift()) as RespValue[];
  }

  /** The number of unread pushes. */
  get pendingPushes(): number {
    return this.pushes.length;
  }

  /** The number of unread replies. */
  get pendingReplies(): number {
    return this.replies.length;
  }

  /** Resolves when the connection is closed, by whichever side. */
  async closed(): Promise<void> {
    let timer: NodeJS.Timeout | undefined;
    const timeout = new Promise<never>((_, reject) => {
      timer = setTimeout(() => reject(new Error(`not closed in ${this.timeoutMs} ms`)), this.timeoutMs);
    });
    try {
      await Promise.race([this.whenClosed, timeout]);
    } finally {
      clearTimeout(timer);
    }
  }

  /** Closes the connection at once. Pending requests are rejected. */
  close(): void {
    this.socket.destroy();
  }

  /** A timeout closes the connection, because a late reply would be mistaken for the next one. */
  private createQueue(what: string): FrameQueue {
    return new FrameQueue(this.timeoutMs, () => {
      const error = new Error(`no ${what} in ${this.timeoutMs} ms`);
      this.fail(error);
      this.socket.destroy();
    });
  }

  private receive(chunk: Buffer): void {
    try {
      this.splitter.push(chunk);
    } catch (error) {
      this.fail(error as Error);
      this.socket.destroy();
    }
  }

  private fail(error: Error): void {
    this.replies.fail(error);
    this.pushes.fail(error);
  }

  private parse(frame: Buffer): RespValue {
    return parseReply(frame, { statuses: this.statuses });
  }
}

/** Arguments up to this size are joined as text, which costs less than a Buffer for each. */
const JOINED_BYTES = 256;

/** A command as an array of bulk strings; strings are latin1. */
export function encodeCommand(args: readonly RespArgument[]): Buffer {
  const parts: Buffer[] = [];
  let text = `*${args.length}\r\n`;
  for (const arg of args) {
    const value = Buffer.isBuffer(arg) ? arg : String(arg);
    text += `$${value.length}\r\n`;
    if (typeof value === 'string' && value.length <= JOINED_BYTES) {
      text += `${value}\r\n`;
    } else {
      parts.push(
        Buffer.from(text, 'latin1'),
        typeof value === 'string' ? Buffer.from(value, 'latin1') : value,
      );
      text = '\r\n';
    }
  }
  const rest = Buffer.from(text, 'latin1');
  return parts.length === 0 ? rest : Buffer.concat([...parts, rest]);
}

/** The same as a latin1 string. */
export const commandText = (...args: RespArgument[]): string => encodeCommand(args).toString('latin1');

/** Parses the bytes of exactly one reply; throws if there is anything else. */
export function parseReply(bytes: Buffer, { statuses = false }: { statuses?: boolean } = {}): RespValue {
  const replies: RespValue[] = [];
  const reader = new ReplyReader<RespValue>((reply) => replies.push(reply), {
    resp3: true,
    scalar: (type, text) => (text === null ? null : decodeScalar(type, text.toString('latin1'), statuses)),
    aggregate: decodeAggregate,
  });
  reader.push(bytes);
  if (replies.length !== 1 || reader.offset !== bytes.length) throw new Error('not exactly one reply');
  return replies[0]!;
}

function decodeScalar(type: string, text: string, statuses: boolean): RespValue {
  switch (type) {
    case '+':
      return statuses ? new SimpleString(text) : text;
    case '-':
    case '!':
      return new RespError(text);
    case ':':
      return safeNumber(BigInt(text));
    case ',':
      return Number(text.replace('inf', 'Infinity'));
    case '(':
      return BigInt(text);
    case '#':
      if (text !== 't' && text !== 'f') throw new Error(`bad boolean '${text}'`);
      return text === 't';
    case '=':
      return new VerbatimString(text.slice(0, 3), text.slice(4));
    default:
      return text;
  }
}

function decodeAggregate(type: string, items: RespValue[]): RespValue {
  if (type === '~') return new Set(items);
  if (type !== '%') return items;
  return new Map(Array.from({ length: items.length / 2 }, (_, i) => [items[2 * i]!, items[2 * i + 1]!]));
}

/** Cuts a byte stream into replies without decoding them. */
class FrameSplitter {
  /** The bytes after the last complete reply. They start at the stream offset `start`. */
  private chunks: Buffer[] = [];
  private start = 0;
  private readonly ends: number[] = [];
  private readonly reader: ReplyReader<null> = new ReplyReader(() => this.ends.push(this.reader.offset), {
    resp3: true,
    scalar: () => null,
    aggregate: () => null,
  });

  constructor(private readonly onFrame: (frame: Buffer) => void) {}

  /** @throws Error if the bytes are not RESP, after delivering the replies before them */
  push(chunk: Buffer): void {
    this.chunks.push(chunk);
    try {
      this.reader.push(chunk);
    } finally {
      if (this.ends.length > 0) this.deliver();
    }
  }

  private deliver(): void {
    const bytes = this.chunks.length === 1 ? this.chunks[0]! : Buffer.concat(this.chunks);
    let at = 0;
    for (const end of this.ends.splice(0)) {
      this.onFrame(bytes.subarray(at, end - this.start));
      at = end - this.start;
    }
    this.start += at;
    this.chunks = at === bytes.length ? [] : [bytes.subarray(at)];
  }
}

function safeNumber(value: bigint): number | bigint {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}
