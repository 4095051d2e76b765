/**
 * A connection for tools that run for a long time. It reconnects when the server has closed it, for example after
 * `timeout`. A request whose reply was lost is sent again, once, only if it changes nothing.
 */
import { monotonicMs } from '../base/clock.js';
import { ReplyError } from '../base/reply-reader.js';
import type { Address } from './address.js';
import {
  type Access,
  type Argument,
  type Connection,
  nameOf,
  type Requester,
  type Value,
} from './connection.js';
import { DatabaseConnection } from './database-connection.js';
import { ConnectionLostError, NodeError } from './errors.js';
import { describeRefusal } from './permissions.js';

/**
 * After this long without traffic, a PING precedes a request that cannot be repeated. The shortest `timeout`
 * is 1 s.
 */
const PROBE_AFTER_MS = 500;

/** Matches the first two words of the requests that are safe to repeat. */
const REPEATABLE =
  /^(PING|INFO|SELECT|ASKING|DUMP|PTTL|SCAN|TYPE|ACL LIST|CLIENT INFO|CONFIG GET|MEMORY (USAGE|NEED|ROOM)|FUNCTION (LIST|DUMP)|CLUSTER (NODES|INFO|KEYSLOT|COUNTKEYSINSLOT|GETKEYSINSLOT|GETSLOTMIGRATIONS|SLOT-STATS))( |$)/;

/** Matches the requests that ask about the node and its cluster, and not about its data. */
const STATUS = /^(PING|INFO|CONFIG GET|CLUSTER (NODES|INFO|GETSLOTMIGRATIONS))( |$)/;

type Request = readonly Argument[];

const matches = (pattern: RegExp, args: Request): boolean => pattern.test(args.slice(0, 2).join(' '));

/**
 * A reconnection restores only the login and the database. Send other connection state, such as MULTI, within
 * one askAll(). A connection that is lost between WATCH and EXEC or UNWATCH is not replaced.
 */
export class ReconnectingConnection implements Requester {
  readonly name: string;
  readonly ip: string;
  readonly address: Address;
  readonly access: Access;
  /** Once this is set, only the server's status can be read. Any other request fails with this reason. */
  restriction: string | null = null;
  readonly #link: DatabaseConnection;
  /** Requests wait for this in call order. It stays rejected after a failed reconnection. */
  #ready: Promise<void> = Promise.resolve();
  #isWatching = false;
  #lastReplyAt = monotonicMs();
  #closed = false;

  private constructor(link: DatabaseConnection, connection: Connection) {
    this.#link = link;
    this.name = connection.name;
    this.ip = connection.ip;
    this.address = connection.address;
    this.access = connection.access;
  }

  /** @throws NodeError */
  static async open(address: Address, access: Access): Promise<ReconnectingConnection> {
    const link = new DatabaseConnection({ address, access });
    return new ReconnectingConnection(link, await link.connect());
  }

  /** See DatabaseConnection.verify. */
  set verify(verify: DatabaseConnection['verify']) {
    this.#link.verify = verify;
  }

  get #connection(): Connection {
    return this.#link.last!;
  }

  close(): void {
    this.#closed = true;
    this.#connection.close();
  }

  async request(args: Request, timeoutMs?: number): Promise<Value> {
    const reply = (await this.#send([args], timeoutMs))[0] as Value;
    const refusal = describeRefusal(args, reply);
    if (refusal !== null && matches(REPEATABLE, args)) this.access.onRefusal?.(this.name, refusal);
    return reply;
  }

  async ask(args: Request, timeoutMs?: number): Promise<Value> {
    return this.#throwIfError((await this.#send([args], timeoutMs))[0] as Value);
  }

  /** All requests go over the same connection. */
  async askAll(requests: readonly Request[]): Promise<Value[]> {
    return (await this.#send(requests)).map((reply) => this.#throwIfError(reply));
  }

  #throwIfError(reply: Value): Value {
    if (reply instanceof ReplyError) throw new NodeError(this.name, reply.message);
    return reply;
  }

  async #send(requests: readonly Request[], timeoutMs?: number, mayRepeat = true): Promise<Value[]> {
    const unsafe = requests.findLast((args) => !matches(REPEATABLE, args));
    this.#ready = this.#ready.then(() => this.#prepare(unsafe !== undefined));
    await this.#ready;
    if (this.restriction !== null && !requests.every((args) => matches(STATUS, args)))
      throw new NodeError(this.name, this.restriction);
    try {
      const replies = await Promise.all(requests.map((args) => this.#connection.request(args, timeoutMs)));
      this.#lastReplyAt = monotonicMs();
      for (const [i, [command, database]] of requests.entries()) {
        if (command === 'SELECT' && replies[i] === 'OK') this.#link.database = Number(database);
        if (command === 'WATCH' && replies[i] === 'OK') this.#isWatching = true;
        if (command === 'EXEC' || command === 'UNWATCH') this.#isWatching = false;
      }
      return replies;
    } catch (error) {
      if (!(error instanceof ConnectionLostError) || this.#closed) throw error;
      if (unsafe !== undefined)
        throw new NodeError(
          this.name,
          `${error.detail}; ${nameOf(unsafe)} may or may not have been executed`,
        );
      if (!mayRepeat) throw error;
      return this.#send(requests, timeoutMs, false);
    }
  }

  /** Replaces a lost connection. After a timeout it is not replaced: the server may still execute that request. */
  async #prepare(probe: boolean): Promise<void> {
    if (probe && monotonicMs() - this.#lastReplyAt > PROBE_AFTER_MS) {
      // Any reply shows that the connection is open, and restarts the server's idle timer.
      await this.#connection.request(['PING']).catch((error: unknown) => {
        if (!(error instanceof ConnectionLostError)) throw error;
      });
      this.#lastReplyAt = monotonicMs();
    }
    if (this.#closed || this.#isWatching || !(this.#connection.failure instanceof ConnectionLostError))
      return;
    const connection = await this.#link.connect();
    if (this.#closed) connection.close();
    // The server has accepted this SELECT before, so a refusal is an error even for database 0.
    const { database, selection } = this.#link;
    if (database !== undefined && selection !== 'selected') await connection.ask(['SELECT', database]);
  }
}
