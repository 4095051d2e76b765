/** A standalone server or the primaries of a cluster, as the source or the target of a transfer. */

import type { Fields } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import { SLOTS, type Slots, union } from '../../base/slots.js';
import { isWholeDatabase, NO_WHOLE_DATABASE, wholeLayoutOf } from '../../base/whole-databases.js';
import { formatAddress } from '../../client/address.js';
import { isReplica, parseNodes } from '../../client/cluster/nodes-text.js';
import type { Endpoint } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { requireServing } from '../../client/info.js';
import { keySlot } from '../../client/key-slot.js';
import {
  type Confinement,
  infoFields,
  type KeyName,
  type Reply,
  type Request,
  Shard,
  text,
} from './shard.js';

/** A request for the shard that owns `key`. */
export interface KeyRequest extends KeyName, Request {}

type SlotsEntry = [
  first: number,
  last: number,
  primary: [host: Buffer | null, port: number, id: Reply, metadata?: Reply[]],
];

/** Clocks that differ by no more than this count as equal. */
export const CLOCK_TOLERANCE_MS = 1000;

/** The owners in a reply to CLUSTER SLOTS, as a text for comparison. Nodes may know each other by different addresses. */
const ownersText = (ranges: readonly SlotsEntry[]): string =>
  ranges
    .map(([first, last, [, , id]]) => `${first}-${last} ${text(id)}`)
    .sort()
    .join();

/**
 * The port of a database takes SELECT 0 for that database, but INFO lists its keys under their real number. A tool that
 * relied on the 0 would find no keys to protect, and then delete them. @throws NodeError
 */
function requireDatabaseOfPort({ name, confinement }: Shard, { port_database: db }: Fields): void {
  if (db !== undefined && Number(db) !== confinement?.db)
    throw new NodeError(
      name,
      `this port serves only database ${db}. Name the server's own port, or that database in --db FROM:TO.`,
    );
}

export class Deployment {
  readonly shards: Shard[] = [];
  /** INFO of the server that the user named. */
  info: Fields = {};
  /** How far that server's clock is ahead of this machine's. 0 if it does not say, as before Redis 6.2. */
  clockOffsetMs = 0;
  /** The longest that readKeys() has taken, which bounds the error of a deadline computed from a TTL. */
  longestReadMs = 0;
  /** The cluster's `first-whole-database`. */
  firstWhole = NO_WHOLE_DATABASE;
  /** The shard that owns each slot; null for a standalone server. */
  #owners: (Shard | undefined)[] | null = null;
  #ownersText = '';
  readonly #databases = new Map<number, boolean>();

  private constructor(
    readonly endpoint: Endpoint,
    /** The server that the user named. */
    private readonly seed: Shard,
  ) {
    this.#databases.set(seed.firstDb, true);
  }

  /** Connects, runs `work` and disconnects. */
  static async use<T>(
    endpoint: Endpoint,
    work: (deployment: Deployment) => Promise<T>,
    confinement: Confinement | null = null,
  ): Promise<T> {
    const seed = await Shard.open(endpoint.address, endpoint.access, confinement);
    const deployment = new Deployment(endpoint, seed);
    try {
      const askedMs = Date.now();
      deployment.info = infoFields(await seed.ask(['INFO']));
      requireDatabaseOfPort(seed, deployment.info);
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
    this.firstWhole = wholeLayoutOf(this.info)?.firstWhole ?? NO_WHOLE_DATABASE;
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
        shard = await Shard.open(address, this.endpoint.access, this.confinement);
        this.shards.push(shard);
      }
      this.#owners.fill(shard, first, last + 1);
    }
  }

  /**
   * The slot map comes from one node. If that has missed a migration, the former owner has no key for a copy to
   * fail on, and the new one is not read at all. The map has node IDs, so this also refuses a server of another
   * cluster at an announced address. @throws NodeError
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
        shard = await Shard.open(
          { ...address, expected: { kind: 'cluster', id: line.id } },
          this.endpoint.access,
          this.confinement,
        );
        const { role, min_slaves_good_slaves = Infinity } = await shard.info('replication');
        const hasReplicas =
          Number(min_slaves_good_slaves) >= Number((await shard.setting('min-replicas-to-write')) ?? 1);
        if (role === 'master' && hasReplicas) this.shards.push(shard);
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

  /** Whether the connection to some shard has ended. */
  get isLost(): boolean {
    return this.shards.some(({ connection }) => connection.failure !== null);
  }

  get confinement(): Confinement | null {
    return this.seed.confinement;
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

  /** Whether it is a cluster that keeps all keys of the database in one slot. */
  isWhole(db: number): boolean {
    return isWholeDatabase(this.firstWhole, this.confinement?.db ?? db);
  }

  /** Whether the keys of the database are spread over slots. */
  isSharded(db: number): boolean {
    return this.clustered && !this.isWhole(db);
  }

  slotOf({ db, key }: KeyName): number {
    return keySlot(this.firstWhole, this.confinement?.db ?? db, key);
  }

  owns(shard: Shard, name: KeyName): boolean {
    return this.#owners === null || this.#owners[this.slotOf(name)] === shard;
  }

  /** A shard that has the search indexes of the database. Any node of a cluster defines them for all, unless it is whole. */
  indexingShard(db: number): Shard {
    return this.isWhole(db) ? this.shardOf({ db, key: '' }) : this.shards[0]!;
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

  shardOf(name: KeyName): Shard {
    if (this.#owners === null) return this.shards[0]!;
    const slot = this.slotOf(name);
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

  /** Sends each shard its requests as one batch. The replies, errors included, are in the order of the requests. */
  async requestAll(requests: readonly KeyRequest[]): Promise<Reply[]> {
    if (this.#owners === null) return this.shards[0]!.requestAll(requests);
    const owners = requests.map((request) => this.shardOf(request));
    const batches = new Map(this.shards.map((shard) => [shard, [] as Request[]]));
    for (const [i, shard] of owners.entries()) batches.get(shard)!.push(requests[i]!);
    const replies = new Map(
      await this.each(
        async (shard) => [shard, (await shard.requestAll(batches.get(shard)!)).reverse()] as const,
      ),
    );
    return owners.map((shard) => replies.get(shard)!.pop()!);
  }

  /** @throws RefusalError for the first error reply */
  async askAll(requests: readonly KeyRequest[]): Promise<Reply[]> {
    const replies = await this.requestAll(requests);
    const refused = replies.findIndex((reply) => reply instanceof ReplyError);
    if (refused < 0) return replies;
    const request = requests[refused]!;
    throw this.shardOf(request).refusal(`${request.args[0]}`, replies[refused] as ReplyError);
  }

  /** The type of each key, or 'none'. Unlike EXISTS, TYPE is no access in old versions of Redis. */
  async types(names: readonly KeyName[]): Promise<string[]> {
    return (await this.askAll(names.map(({ db, key }) => ({ db, key, args: ['TYPE', key] })))).map(text);
  }

  async exists(name: KeyName): Promise<boolean> {
    return (await this.types([name]))[0] !== 'none';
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

  /** `permanent` counts only the keys that are known to have no deadline. */
  async keyCounts(): Promise<{ keys: number; permanent: number }> {
    const counts = { keys: 0, permanent: 0 };
    for (const { keys, expiring } of (await this.each((shard) => shard.databases())).flat()) {
      counts.keys += keys;
      counts.permanent += keys - (expiring ?? keys);
    }
    return counts;
  }

  /** False also for keys that the user may not see. */
  async isEmpty(): Promise<boolean> {
    return (
      (await this.keyCounts()).keys === 0 &&
      !(await this.each((shard) => shard.hidesDatabases())).includes(true)
    );
  }

  /** The databases that have keys. */
  async occupiedDatabases(): Promise<Set<number>> {
    return new Set((await this.each((shard) => shard.databases())).flat().map(({ db }) => db));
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
