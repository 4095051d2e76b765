/** A standalone server or the primaries of a cluster, as the source or the target of an import. */
import { type Fields, infoRows, parseInfo } from '../../base/info-text.js';
import { BUFFER_REPLIES, type CommandReply, ReplyError } from '../../base/reply-reader.js';
import { SLOTS, type Slots, union } from '../../base/slots.js';
import { type Address, formatAddress } from '../../client/address.js';
import { isReplica, parseNodes } from '../../client/cluster/nodes-text.js';
import { type Access, type Argument, Connection } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { requireServing } from '../../client/info.js';
import type { AskedServer } from '../../client/room.js';
import { openAddon } from '../../native/addon.js';
import type { Endpoint } from '../access.js';

export type Reply = CommandReply<Buffer>;

export interface KeyName {
  readonly db: number;
  readonly key: string;
}

type SlotsEntry = [
  first: number,
  last: number,
  primary: [host: Buffer | null, port: number, id: Reply, metadata?: Reply[]],
];

/** Clocks that differ by no more than this count as equal. */
export const CLOCK_TOLERANCE_MS = 1000;
const KEEPALIVE_MS = 1000;
const MAX_SCAN_COUNT = 500;
export const SCAN_BATCH_BYTES = 1 << 20;

export const text = (reply: Reply | undefined): string =>
  Buffer.isBuffer(reply) ? reply.toString('latin1') : String(reply);

/** The owners in a reply to CLUSTER SLOTS, as a text for comparison. Nodes may know each other by different addresses. */
const ownersText = (ranges: readonly SlotsEntry[]): string =>
  ranges
    .map(([first, last, [, , id]]) => `${first}-${last} ${text(id)}`)
    .sort()
    .join();

export const explain = ({ code, message }: ReplyError): string =>
  code === 'MOVED' || code === 'ASK' ? `${message} (slots must not move during an import)` : message;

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
  #db = 0;
  #unanswered = 0;

  private constructor(
    readonly address: Address,
    readonly connection: Connection<Reply>,
  ) {
    this.name = connection.name;
    // Keeps the server's `timeout` from closing the connection. The next request reports a failure.
    // Behind a large reply, it would make a full cache evict keys (value-reader.ts).
    const keepalive = setInterval(
      () => this.#unanswered === 0 && this.request(['PING']).catch(() => {}),
      KEEPALIVE_MS,
    );
    this.closed = new Promise<NodeError>((resolve) => {
      connection.onClose = resolve;
    }).finally(() => clearInterval(keepalive));
  }

  static async open(address: Address, access: Access): Promise<Shard> {
    const shard = new Shard(address, await Connection.openWith(address, access, BUFFER_REPLIES));
    shard.readsTouchKeys = await shard.refuses(['CLIENT', 'NO-TOUCH', 'ON']);
    return shard;
  }

  /** Resolves with error replies too. The database must exist. */
  request(args: readonly Argument[], db: number = this.#db): Promise<Reply> {
    const reply = this.#send(args, db);
    const settle = (): void => void this.#unanswered--;
    this.#unanswered++;
    reply.then(settle, settle);
    return reply;
  }

  #send(args: readonly Argument[], db: number): Promise<Reply> {
    const { socket } = this.connection;
    if (socket.writableCorked === 0) {
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    if (db === this.#db) return this.connection.request(args);
    this.#db = db;
    const replies = [this.connection.ask(['SELECT', db]), this.connection.request(args)] as const;
    return Promise.all(replies).then(([, reply]) => reply);
  }

  /** @throws NodeError for an error reply */
  async ask(args: readonly Argument[], db?: number): Promise<Reply> {
    const reply = await this.request(args, db);
    if (reply instanceof ReplyError) throw new NodeError(this.name, `${args[0]} failed: ${explain(reply)}`);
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

  /** It changes nothing. Only a server that would take a valid value says what is wrong with this one. */
  async allowsConfigSet(): Promise<boolean> {
    return `${await this.request(['CONFIG', 'SET', 'maxmemory', 'invalid'])}`.includes('memory value');
  }

  /** The sources of the function libraries. */
  async libraries(): Promise<string[]> {
    return (await this.list(['FUNCTION', 'LIST', 'WITHCODE'])).map((fields) =>
      text((fields as Reply[]).at(-1)),
    );
  }

  async hasDatabase(db: number): Promise<boolean> {
    const [reply] = await Promise.all([this.request(['SELECT', db]), this.request(['SELECT', this.#db])]);
    return !(reply instanceof ReplyError);
  }

  /** The number of keys, and of those with a deadline, in each database that has any. */
  async databases(): Promise<[db: number, keys: number, expiring: number][]> {
    const rows = infoRows(await this.info('keyspace'), 'db');
    return rows.map(([db, { keys, expires }]) => [Number(db), Number(keys), Number(expires)]);
  }

  /**
   * Yields all keys in batches, possibly with repeats. Batches shrink when the caller reads large values,
   * which bounds the caller's memory use.
   */
  async *scan(batchBytes = SCAN_BATCH_BYTES): AsyncGenerator<KeyName[]> {
    const { socket } = this.connection;
    for (const [db] of await this.databases()) {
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

export class Deployment {
  readonly shards: Shard[] = [];
  /** INFO of the server that the user named. */
  info: Fields = {};
  /** How far that server's clock is ahead of this machine's. 0 if it does not say, as before Redis 6.2. */
  clockOffsetMs = 0;
  /** The longest that readKey() has taken, which bounds the error of a deadline computed from a TTL. */
  longestReadMs = 0;
  /** The shard that owns each slot; null for a standalone server. */
  #owners: (Shard | undefined)[] | null = null;
  #ownersText = '';
  readonly #databases = new Map<number, boolean>([[0, true]]);

  private constructor(
    readonly endpoint: Endpoint,
    /** The server that the user named. */
    private readonly seed: Shard,
  ) {}

  /** Connects, runs `work` and disconnects. */
  static async use<T>(endpoint: Endpoint, work: (deployment: Deployment) => Promise<T>): Promise<T> {
    const seed = await Shard.open(endpoint.address, endpoint.access);
    const deployment = new Deployment(endpoint, seed);
    try {
      const askedMs = Date.now();
      deployment.info = infoFields(await seed.ask(['INFO']));
      const serverMs = Math.ceil(Number(deployment.info.server_time_usec) / 1000);
      // An upper bound, so that a key that the server has expired is always expired at now().
      if (serverMs < askedMs - CLOCK_TOLERANCE_MS || serverMs > Date.now() + CLOCK_TOLERANCE_MS)
        deployment.clockOffsetMs = serverMs - askedMs;
      if (deployment.info.cluster_enabled === '1') await deployment.#discover();
      else deployment.shards.push(seed);
      return await work(deployment);
    } finally {
      for (const shard of [seed, ...deployment.shards]) shard.connection.close();
    }
  }

  async #discover(): Promise<void> {
    const { seed } = this;
    this.#owners = new Array(16384).fill(undefined);
    const ranges = (await seed.ask(['CLUSTER', 'SLOTS'])) as SlotsEntry[];
    if (ranges.length === 0) throw new NodeError(seed.name, 'the cluster has no slots assigned');
    this.#ownersText = ownersText(ranges);
    for (const [first, last, [host, port, , metadata = []]] of ranges) {
      const hostname = metadata.find((_, i) => i % 2 === 1 && text(metadata[i - 1]) === 'hostname');
      const address = {
        host: host?.toString() || this.endpoint.address.host,
        port,
        ...(hostname && { hostname: text(hostname) }),
      };
      let shard = this.shards.find(({ name }) => name === formatAddress(address));
      if (shard === undefined) {
        shard = await Shard.open(address, this.endpoint.access);
        this.shards.push(shard);
      }
      this.#owners.fill(shard, first, last + 1);
    }
  }

  /**
   * The slot map comes from one node. If that has missed a migration, the former owner has no key for a copy to
   * fail on, and the new one is not read at all. @throws NodeError
   */
  async requireAgreement(): Promise<void> {
    for (const shard of new Set(this.#owners)) {
      if (shard === undefined || (await this.#hasSameOwners(shard))) continue;
      await this.requireUnchangedOwners();
      throw new NodeError(
        shard.name,
        `it disagrees with ${formatAddress(this.endpoint.address)} on slot ownership. Try again, or run "kvasir cluster check".`,
      );
    }
  }

  /** Asks only the node that the slot map came from. @throws NodeError */
  async requireUnchangedOwners(): Promise<void> {
    if (this.clustered && !(await this.#hasSameOwners(this.seed)))
      throw new NodeError(
        this.seed.name,
        'slot ownership has changed since the tool connected. Try again when no slot is being moved.',
      );
  }

  async #hasSameOwners(node: Shard): Promise<boolean> {
    return ownersText((await node.ask(['CLUSTER', 'SLOTS'])) as SlotsEntry[]) === this.#ownersText;
  }

  /** @throws NodeError */
  async requireServing(): Promise<void> {
    for (const shard of new Set(this.#owners))
      if (shard) requireServing(shard.name, infoFields(await shard.request(['CLUSTER', 'INFO'])));
  }

  /** For a target, whose successor may lack what was written. @throws NodeError */
  async requireStillPrimaries(): Promise<void> {
    await this.each(async (shard) => {
      if ((await shard.info('replication')).role !== 'master')
        throw new NodeError(shard.name, 'the target has become a replica');
    });
  }

  /**
   * A target needs its libraries on these too, because a slot migration does not bring them. One that does not answer
   * or accept writes is left out, since no key goes there.
   */
  async addPrimariesWithoutSlots(): Promise<void> {
    const reply = this.clustered ? await this.shards[0]!.request(['CLUSTER', 'NODES']) : null;
    for (const line of Buffer.isBuffer(reply) ? parseNodes(text(reply)) : []) {
      const { address, slots, flags } = line;
      if (address === null || slots.count > 0 || isReplica(line) || flags.has('fail')) continue;
      if (flags.has('handshake') || this.shards.some(({ name }) => name === formatAddress(address))) continue;
      let shard: Shard | undefined;
      try {
        shard = await Shard.open(address, this.endpoint.access);
        const isListedNode = text(await shard.ask(['CLUSTER', 'MYID'])) === line.id;
        const { role, min_slaves_good_slaves = Infinity } = await shard.info('replication');
        const hasReplicas =
          Number(min_slaves_good_slaves) >= Number((await shard.setting('min-replicas-to-write')) ?? 1);
        if (isListedNode && role === 'master' && hasReplicas) this.shards.push(shard);
        else shard.connection.close();
      } catch (error) {
        shard?.connection.close();
        if (!(error instanceof NodeError)) throw error;
      }
    }
  }

  /** The server's Unix time in milliseconds. Deadlines are compared with this, because this machine's clock may be wrong. */
  now(): number {
    return Date.now() + this.clockOffsetMs;
  }

  get clustered(): boolean {
    return this.#owners !== null;
  }

  /** The server's Redis version, or the one that it claims compatibility with, such as 7.2. */
  get version(): number {
    return Number.parseFloat(this.info.redis_version ?? 'Infinity');
  }

  get readsTouchKeys(): boolean {
    return this.shards.some((shard) => shard.readsTouchKeys);
  }

  hasSameSlots(other: Deployment): boolean {
    return this.#owners?.every((owner, slot) => owner?.name === other.#owners?.[slot]?.name) ?? true;
  }

  owns(shard: Shard, key: string): boolean {
    return this.#owners === null || this.#owners[openAddon().keySlot(key)] === shard;
  }

  slotsOf(shard: Shard): Slots {
    if (this.#owners === null) return [[0, SLOTS - 1]];
    return union(
      this.#owners.flatMap((owner, slot): Slots => (owner === shard ? [[slot, slot]] : [])),
      [],
    );
  }

  get assignedSlots(): Slots {
    return union(
      this.shards.flatMap((shard) => this.slotsOf(shard)),
      [],
    );
  }

  shardOf(key: string): Shard {
    if (this.#owners === null) return this.shards[0]!;
    const slot = openAddon().keySlot(key);
    const shard = this.#owners[slot];
    if (shard === undefined)
      throw new ToolError(
        `No node in the cluster of ${formatAddress(this.endpoint.address)} serves slot ${slot}.`,
      );
    return shard;
  }

  each<T>(work: (shard: Shard) => Promise<T>): Promise<T[]> {
    return Promise.all(this.shards.map(work));
  }

  /** Uses TYPE, because EXISTS counts as an access in old versions of Redis. */
  async exists({ db, key }: KeyName): Promise<boolean> {
    return text(await this.shardOf(key).ask(['TYPE', key], db)) !== 'none';
  }

  /** False if the server forbids COMMAND INFO. */
  async lacksCommand(name: string): Promise<boolean> {
    return (await this.each((shard) => shard.list(['COMMAND', 'INFO', name]))).some(
      ([info]) => info === null,
    );
  }

  async hasDatabase(db: number): Promise<boolean> {
    if (!this.#databases.has(db))
      this.#databases.set(db, (await this.each((shard) => shard.hasDatabase(db))).every(Boolean));
    return this.#databases.get(db)!;
  }

  async keyCounts(): Promise<{ keys: number; expiring: number }> {
    const counts = { keys: 0, expiring: 0 };
    for (const [, keys, expiring] of (await this.each((shard) => shard.databases())).flat()) {
      counts.keys += keys;
      counts.expiring += expiring;
    }
    return counts;
  }

  async listsLibraries(): Promise<boolean> {
    return !(await this.each((shard) => shard.refuses(['FUNCTION', 'LIST']))).includes(true);
  }

  /** Whether every shard has a function library with this source. */
  async holdsLibrary(library: string): Promise<boolean> {
    return (await this.each((shard) => shard.libraries())).every((sources) => sources.includes(library));
  }

  /** The sources of the function libraries on any shard. */
  async libraries(): Promise<Set<string>> {
    return new Set((await this.each((shard) => shard.libraries())).flat());
  }
}
