/** A connection to one node: requests go out, replies come back in their order, and nobody is waited for forever. */
import { connect, type Socket } from 'node:net';
import { type ConnectionOptions, connect as tlsConnect } from 'node:tls';
import { type Address, formatAddress } from './address.js';
import { NodeError } from './errors.js';
import { ReplyError, RespReader, type Value } from './resp-reader.js';

/** How nodes are talked to. */
export interface Access {
  readonly user: string | null;
  readonly password: string | null;
  /** For connecting, and for each reply: ms. */
  readonly timeoutMs: number;
  /** null: connections are plain. */
  readonly tls?: ConnectionOptions | null;
}

export type Argument = string | number;

interface Waiter {
  readonly resolve: (value: Value) => void;
  readonly reject: (error: NodeError) => void;
  readonly timer: NodeJS.Timeout | undefined;
}

export class Connection {
  readonly name: string;
  /** The address that was reached, whatever name led there: CLUSTER MEET takes nothing else. */
  readonly ip: string;
  readonly #socket: Socket;
  readonly #reader = new RespReader();
  readonly #waiting: Waiter[] = [];
  #failure: NodeError | null = null;

  private constructor(
    readonly address: Address,
    readonly access: Access,
    socket: Socket,
  ) {
    this.name = formatAddress(address);
    this.ip = (socket.remoteAddress ?? address.host).replace(/^::ffff:/i, '');
    this.#socket = socket;
    socket.on('data', (chunk) => this.#received(chunk));
    socket.on('error', (error) => this.#fail(error.message));
    socket.on('close', () => this.#fail('the node closed the connection'));
  }

  /** @throws NodeError */
  static async open(address: Address, access: Access): Promise<Connection> {
    const connection = new Connection(address, access, await dial(address, access));
    const { user, password } = access;
    if (password === null) return connection;
    try {
      await connection.ask(['AUTH', ...(user === null ? [] : [user]), password]);
    } catch (error) {
      connection.close();
      throw error;
    }
    return connection;
  }

  close(): void {
    this.#socket.destroy();
  }

  /** Error replies are values here. `timeoutMs` 0: it may take as long as it takes. @throws NodeError */
  request(args: readonly Argument[], timeoutMs = this.access.timeoutMs): Promise<Value> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== null) return reject(this.#failure);
      const late = () => this.#fail(`no answer to ${nameOf(args)} in ${timeoutMs} ms`);
      const timer = timeoutMs === 0 ? undefined : setTimeout(late, timeoutMs);
      this.#waiting.push({ resolve, reject, timer });
      this.#socket.write(encode(args));
    });
  }

  /** @throws NodeError also where the node answers with an error */
  async ask(args: readonly Argument[], timeoutMs?: number): Promise<Value> {
    const value = await this.request(args, timeoutMs);
    if (value instanceof ReplyError) throw new NodeError(this.name, value.message);
    return value;
  }

  /** Many at once. @throws NodeError for the first that is answered with an error */
  askAll(requests: readonly (readonly Argument[])[]): Promise<Value[]> {
    return Promise.all(requests.map((args) => this.ask(args)));
  }

  #received(chunk: Buffer): void {
    this.#reader.append(chunk);
    try {
      for (let value = this.#reader.next(); value !== undefined; value = this.#reader.next()) {
        const waiter = this.#waiting.shift();
        clearTimeout(waiter?.timer);
        waiter?.resolve(value);
      }
    } catch (error) {
      this.#fail((error as Error).message);
    }
  }

  #fail(said: string): void {
    this.#failure ??= new NodeError(this.name, said);
    for (const { reject, timer } of this.#waiting.splice(0)) {
      clearTimeout(timer);
      reject(this.#failure);
    }
    this.#socket.destroy();
  }
}

function dial(address: Address, { timeoutMs, tls = null }: Access): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const to = { ...address, noDelay: true, keepAlive: true };
    const socket = tls === null ? connect(to) : tlsConnect({ ...to, ...tls });
    const fail = (said: string) => {
      socket.destroy();
      reject(new NodeError(formatAddress(address), said));
    };
    socket.setTimeout(timeoutMs, () => fail(`could not connect within ${timeoutMs} ms`));
    socket.once('error', (error: NodeJS.ErrnoException) => fail(`could not connect (${error.code})`));
    socket.once(tls === null ? 'connect' : 'secureConnect', () => {
      socket.setTimeout(0);
      socket.removeAllListeners();
      resolve(socket);
    });
  });
}

function encode(args: readonly Argument[]): Buffer {
  const words = args.map((word) => `${word}`);
  const text = words.map((word) => `$${word.length}\r\n${word}\r\n`).join('');
  return Buffer.from(`*${words.length}\r\n${text}`, 'latin1');
}

/** Without arguments, which may be secrets. */
function nameOf([command, subcommand]: readonly Argument[]): string {
  return command === 'CLUSTER' ? `${command} ${subcommand}` : `${command}`;
}
