/** One primary of a source or a target. */

import { check } from '../../base/check.js';
import { type Fields, hidesDatabases, infoRows, parseInfo } from '../../base/info-text.js';
import { BUFFER_REPLIES, type CommandReply, ReplyError } from '../../base/reply-reader.js';
import { asRedirection } from '../../base/whole-databases.js';
import type { Address } from '../../client/address.js';
import { type Access, type Argument, Connection } from '../../client/connection.js';
import { NodeError, RefusalError } from '../../client/errors.js';
import type { AskedServer } from '../../client/room.js';
import { selectDatabase } from '../../client/select.js';

export type Reply = CommandReply<Buffer>;

export interface Request {
  readonly db: number;
  readonly args: readonly Argument[];
}

export interface DatabaseSize {
  readonly db: number;
  readonly keys: number;
  /** The keys with a deadline; null if the server does not say. */
  readonly expiring: number | null;
}

export interface KeyName {
  readonly db: number;
  readonly key: string;
}

/**
 * Keeps a connection in one database. The server then seems to have no other database, and no function libraries. Requests and
 * results give that database the number `as`, so that a source's keys have the number that they get on the target.
 */
export interface Confinement {
  readonly db: number;
  readonly as: number;
}

const KEEPALIVE_MS = 1000;
const MAX_SCAN_COUNT = 1000;
/** For a server that does not list its databases, and accepts every SELECT. */
const MAX_PROBED_DATABASES = 4096;
export const SCAN_BATCH_BYTES = 1 << 20;

export const text = (reply: Reply | undefined): string =>
  Buffer.isBuffer(reply) ? reply.toString('latin1') : String(reply);

const explain = ({ message }: ReplyError): string =>
  /^(MOVED|ASK) /.test(asRedirection(message))
    ? `${message} (slots must not move during an import)`
    : message;

/** An error reply has no fields. */
export const infoFields = (reply: Reply | undefined): Fields =>
  parseInfo(reply instanceof ReplyError ? '' : text(reply));

/** Undefined if the server lacks the parameter or forbids CONFIG GET. */
export async function readSetting(
  server: Pick<AskedServer, 'request'>,
  name: string,
): Promise<string | undefined> {
  const reply = await server.request(['CONFIG', 'GET', name]);
  return Array.isArray(reply) ? reply.map(text)[1] : undefined;
}

/** A pipelined connection to one primary. Requests go out in call order, those of one tick in one write. */
export class Shard {
  readonly name: string;
  /** Resolves with the reason when the connection has ended. */
  readonly closed: Promise<NodeError>;
  /** The server lacks or forbids CLIENT NO-TOUCH, so reading a key changes its LRU or LFU data. */
  readsTouchKeys = true;
  /** The database for requests that only test what the server allows. */
  readonly firstDb: number;
  #db: number;

  private constructor(
    readonly address: Address,
    readonly connection: Connection<Reply>,
    readonly confinement: Confinement | null,
  ) {
    this.firstDb = confinement?.as ?? 0;
    this.#db = this.firstDb;
    this.name = connection.name;
    // Keeps the server's `timeout` from closing the connection. The next request reports a failure.
    // Behind a large reply, it would make a full cache evict keys (value-reader.ts).
    const keepalive = setInterval(
      () => connection.isIdle && this.request(['PING']).catch(() => {}),
      KEEPALIVE_MS,
    );
    this.closed = new Promise<NodeError>((resolve) => {
      connection.onClose = resolve;
    }).finally(() => clearInterval(keepalive));
  }

  /** @throws NodeError */
  static async open(
    address: Address,
    access: Access,
    confinement: Confinement | null = null,
  ): Promise<Shard> {
    const shard = new Shard(address, await Connection.openWith(address, access, BUFFER_REPLIES), confinement);
    try {
      await selectDatabase(shard, confinement?.db ?? 0);
      shard.readsTouchKeys = await shard.refuses(['CLIENT', 'NO-TOUCH', 'ON']);
      return shard;
    } catch (error) {
      shard.connection.close();
      throw error;
    }
  }

  #switchTo(db: number): void {
    check(this.confinement === null, 'a confined connection stays in its database');
    this.#db = db;
  }

  /** Resolves with error replies too. The database must exist. */
  request(args: readonly Argument[], db: number = this.#db): Promise<Reply> {
    const { socket } = this.connection;
    if (socket.writableCorked === 0) {
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    if (db === this.#db) return this.connection.request(args);
    this.#switchTo(db);
    const replies = [this.connection.ask(['SELECT', db]), this.connection.request(args)] as const;
    return Promise.all(replies).then(([, reply]) => reply);
  }

  /** As request(), at the cost of one request. */
  async requestAll(requests: readonly Request[]): Promise<Reply[]> {
    if (requests.length === 0) return [];
    const batch: (readonly Argument[])[] = [];
    const selections = new Set<number>();
    for (const { db, args } of requests) {
      if (db !== this.#db) {
        this.#switchTo(db);
        selections.add(batch.push(['SELECT', db]) - 1);
      }
      batch.push(args);
    }
    const replies = await this.connection.requestAll(batch);
    for (const at of selections)
      if (replies[at] instanceof ReplyError) throw this.refusal('SELECT', replies[at]);
    return selections.size === 0 ? replies : replies.filter((_, at) => !selections.has(at));
  }

  refusal(what: string, reply: ReplyError): RefusalError {
    return new RefusalError(this.name, `${what} failed: ${explain(reply)}`, reply);
  }

  /** @throws RefusalError for an error reply */
  async ask(args: readonly Argument[], db?: number): Promise<Reply> {
    const reply = await this.request(args, db);
    if (reply instanceof ReplyError) throw this.refusal(`${args[0]}`, reply);
    return reply;
  }

  /** Runs a command, and says whether the reply is an error. */
  async refuses(args: readonly Argument[]): Promise<boolean> {
    return (await this.request(args)) instanceof ReplyError;
  }

  /** The items of an array reply; none if the server lacks or forbids the command. */
  async list(args: readonly Argument[]): Promise<Reply[]> {
    const reply = await this.request(args);
    return Array.isArray(reply) ? reply : [];
  }

  async info(section: string): Promise<Fields> {
    return infoFields(await this.ask(['INFO', section]));
  }

  setting(name: string): Promise<string | undefined> {
    return readSetting(this, name);
  }

  /** The sources of the function libraries. */
  async libraries(): Promise<string[]> {
    if (this.confinement !== null) return [];
    return (await this.list(['FUNCTION', 'LIST', 'WITHCODE'])).map((fields) =>
      text((fields as Reply[]).at(-1)),
    );
  }

  async hasDatabase(db: number): Promise<boolean> {
    return this.confinement === null ? (await this.#selectRefusal(db)) === null : db === this.#db;
  }

  /** The connection stays in its database. */
  async #selectRefusal(db: number): Promise<ReplyError | null> {
    const [reply] = await Promise.all([this.request(['SELECT', db]), this.request(['SELECT', this.#db])]);
    return reply instanceof ReplyError ? reply : null;
  }

  /** Whether it has keys that databases() leaves out, because the user may not read them. */
  async hidesDatabases(): Promise<boolean> {
    return this.confinement === null && hidesDatabases(infoFields(await this.request(['INFO', 'dbstats'])));
  }

  /** The databases that have keys. A hosted service may leave them out of INFO. @throws NodeError */
  async databases(): Promise<DatabaseSize[]> {
    const info = text(await this.ask(['INFO', 'keyspace']));
    const rows = infoRows(parseInfo(info), 'db');
    if (rows.length === 0 && !/^# Keyspace/im.test(info)) return this.#probeDatabases();
    const sizes = rows.map(([db, { keys, expires }]) => ({
      db: Number(db),
      keys: Number(keys),
      expiring: expires === undefined ? null : Number(expires),
    }));
    const { confinement } = this;
    if (confinement === null) return sizes;
    return sizes.filter(({ db }) => db === confinement.db).map((size) => ({ ...size, db: confinement.as }));
  }

  async #probeDatabases(): Promise<DatabaseSize[]> {
    const sizes: DatabaseSize[] = [];
    for (let db = this.firstDb; ; db++) {
      const refusal = db === this.firstDb ? null : await this.#selectRefusal(db);
      // A database that the user may not select can still have keys.
      if (refusal?.code === 'NOPERM') throw this.refusal('SELECT', refusal);
      if (refusal !== null) return sizes;
      const keys = await this.ask(['DBSIZE'], db);
      if (typeof keys !== 'number' || db === MAX_PROBED_DATABASES)
        throw new NodeError(this.name, 'its keys cannot be counted, either by INFO keyspace or by DBSIZE');
      if (keys > 0) sizes.push({ db, keys, expiring: null });
      if (this.confinement !== null) return sizes;
    }
  }

  /**
   * Yields all keys in batches, possibly with repeats. Batches shrink when the caller reads large values,
   * which bounds the caller's memory use.
   */
  async *scan(batchBytes = SCAN_BATCH_BYTES): AsyncGenerator<KeyName[]> {
    const { socket } = this.connection;
    for (const { db } of await this.databases()) {
      let count = 4;
      let cursor = '0';
      do {
        const [next, keys] = (await this.ask(['SCAN', cursor, 'COUNT', count], db)) as [Reply, Reply[]];
        cursor = text(next);
        const before = socket.bytesRead;
        yield keys.map((key) => ({ db, key: text(key) }));
        const bytesPerKey = (socket.bytesRead - before) / Math.max(1, keys.length);
        count = Math.min(MAX_SCAN_COUNT, 2 * count, Math.ceil(batchBytes / bytesPerKey));
      } while (cursor !== '0');
    }
  }
}
