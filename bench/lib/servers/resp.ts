import { connect, type Socket, type TcpNetConnectOpts } from 'node:net';
import { parseFields, parseInfo } from '../../../src/base/info-text.js';
import { type ReplyDecoder, ReplyReader } from '../../../src/base/reply-reader.js';

interface Waiting {
  resolve: (value: string) => void;
  reject: (error: Error) => void;
}

const JOINED_REPLIES: ReplyDecoder<string | Error> = {
  scalar: (type, bytes) => (type === '-' ? new Error(`${bytes}`) : (bytes?.toString() ?? '')),
  aggregate: (_type, items) => items.map((item) => (item instanceof Error ? item.message : item)).join('\n'),
};

/** Encodes a command as RESP. */
export function encode(args: readonly string[]): string {
  return `*${args.length}\r\n${args.map((a) => `$${Buffer.byteLength(a)}\r\n${a}\r\n`).join('')}`;
}

/**
 * A minimal RESP2 client for queries between measurements. It handles simple strings, integers, errors (which reject), bulk
 * strings and arrays (joined as lines).
 */
export class RespClient {
  private readonly waiting: Waiting[] = [];

  private constructor(private readonly socket: Socket) {
    const reader = new ReplyReader((reply: string | Error) => {
      const next = this.waiting.shift();
      if (reply instanceof Error) next?.reject(reply);
      else next?.resolve(reply);
    }, JOINED_REPLIES);
    socket.on('data', (chunk: Buffer) => {
      try {
        reader.push(chunk);
      } catch (error) {
        socket.destroy(error as Error);
      }
    });
    socket.on('error', (error) => this.fail(error));
    socket.on('close', () => this.fail(new Error('the server closed the connection')));
  }

  /** address: a port of this host, the path of a Unix socket, or the ends of a TCP connection. */
  static open(address: number | string | TcpNetConnectOpts): Promise<RespClient> {
    return new Promise((resolve, reject) => {
      const ends = typeof address === 'number' ? { host: '127.0.0.1', port: address } : address;
      const socket = connect(typeof ends === 'string' ? { path: ends } : { ...ends, noDelay: true });
      socket.once('error', reject);
      socket.once('connect', () => {
        socket.off('error', reject);
        resolve(new RespClient(socket));
      });
    });
  }

  command(...args: string[]): Promise<string> {
    return new Promise((resolve, reject) => {
      this.waiting.push({ resolve, reject });
      this.socket.write(encode(args));
    });
  }

  /** Sends the commands as one pipeline and returns their replies. */
  pipeline(commands: readonly (readonly string[])[]): Promise<string[]> {
    return this.exchange(commands.map(encode).join(''), commands.length);
  }

  /** Sends `count` commands that are encoded already. */
  exchange(requests: string | Buffer | Buffer[], count: number): Promise<string[]> {
    const replies = Array.from(
      { length: count },
      () => new Promise<string>((resolve, reject) => this.waiting.push({ resolve, reject })),
    );
    this.socket.cork();
    for (const part of Array.isArray(requests) ? requests : [requests]) this.socket.write(part);
    this.socket.uncork();
    return Promise.all(replies);
  }

  close(): void {
    this.socket.destroy();
  }

  private fail(error: Error): void {
    for (const { reject } of this.waiting.splice(0)) reject(error);
  }
}

/** The value of one field of an INFO reply. */
export function infoField(info: string, field: string): string | undefined {
  return parseInfo(info)[field];
}

/** Calls and microseconds of one command in a reply to `INFO commandstats`; zeros if it was not called. */
export function commandStats(info: string, command: string): { calls: number; usec: number } {
  const { calls = 0, usec = 0 } = parseFields(infoField(info, `cmdstat_${command}`) ?? '');
  return { calls: Number(calls), usec: Number(usec) };
}
