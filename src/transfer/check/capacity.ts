/** Asks whether the keys of an import or a restore fit on each target shard. */

import { NO_WHOLE_DATABASE } from '../../base/whole-databases.js';
import { DatabaseRoom } from '../../client/database-room.js';
import {
  describeFit,
  describeRoom,
  fits,
  limitOf,
  megabytes,
  needIn,
  ROUGH,
  type Room,
  readRoom,
} from '../../client/room.js';
import { Config } from '../../config/config.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord, NeedTarget } from '../../native/import.js';
import type { KeysNeed, MemorySpace } from '../../native/room.js';
import { decodeStrings } from '../../search/records.js';
import type { Policy } from '../policy.js';
import type { Deployment } from '../server/deployment.js';
import { SPARE_BYTES } from '../server/eviction-guard.js';
import { readIndexes } from '../server/indexes.js';
import { KeySet } from '../server/key-set.js';
import { hasExpired, NO_DEADLINE } from '../server/key-state.js';
import type { KeyName, Shard } from '../server/shard.js';
import { readMemoryUsage } from '../server/value-reader.js';
import { DatabaseSizes } from './database-sizes.js';

const ENCODING_SETTINGS = [
  '*-max-listpack-*',
  'set-max-intset-entries',
  'list-compress-depth',
  'stream-node-*',
];

/** For a batch of requests and its replies. */
const BUFFER_BYTES = 4 << 20;

/** A server counts as full if less than this share of its maxmemory is free. */
const FULL_SHARE = 0.1;

/** The core's estimate for the records that one server is sent. */
class RecordNeed {
  readonly #estimate: object;
  decodedKeys = 0;
  /** The keys whose values were not read, or cannot be decoded. */
  otherKeys = 0;

  constructor(target: NeedTarget) {
    this.#estimate = openAddon().createNeedEstimate(target);
  }

  addIndex({ db, data }: DataRecord): void {
    openAddon().addIndexNeed(this.#estimate, db, decodeStrings(data.toString('latin1')));
  }

  /** Returns what the key counts for in its database's size, or undefined if it is one of `otherKeys`. */
  addKey({ db, key, data, deadline }: DataRecord, replaced = 0): number | undefined {
    const charge =
      data.length === 0
        ? undefined
        : openAddon().addKeyNeed(this.#estimate, db, key, data, deadline !== NO_DEADLINE, replaced);
    if (charge === undefined) this.otherKeys++;
    else this.decodedKeys++;
    return charge;
  }

  get result(): KeysNeed {
    return openAddon().estimatedNeed(this.#estimate);
  }
}

/** For --check: the memory that the data would take in Kvasir under each value of `value-compression`. */
export class MemoryForecast extends RecordNeed {
  constructor() {
    super({
      isClustered: false,
      firstWholeDatabase: NO_WHOLE_DATABASE,
      sharesNames: true,
      hasTier: false,
      mayCompress: true,
      occupied: [],
    });
  }

  describe(): string {
    if (this.decodedKeys === 0)
      return 'The memory of the keys was not estimated, because no value was read. To estimate it, check an RDB file.';
    const { no, yes, dictionary } = this.result.bytes;
    const problem = openAddon().compressionProblem();
    const without =
      this.otherKeys === 0 ? '' : `, without the values of ${this.otherKeys} keys that were not read`;
    const compressed =
      problem === ''
        ? `With value-compression, which costs CPU time, they take ${megabytes(yes)} (yes) or ${megabytes(dictionary)} (dictionary).`
        : `Compression was not estimated: ${problem}.`;
    return `The keys take about ${megabytes(no)} in Kvasir${without}. ${compressed}`;
  }
}

interface Budget {
  readonly room: Room;
  /** What the keys can use: the free room, and what a flush adds to it. */
  readonly space: MemorySpace;
  readonly keys: RecordNeed;
  readonly databases: DatabaseSizes;
  /** The shard encodes values as this program does. */
  readonly sameEncodings: boolean;
  /** The databases in which --replace may overwrite keys. */
  readonly occupied: readonly number[];
  /** The need of `keys.otherKeys`, by MEMORY USAGE on the source. */
  otherBytes: number;
  loggedBytes: number;
  largestPayload: number;
  readonly maxmemory: number;
}

export interface Verdict {
  /** A message for each shard on which the keys do not fit. */
  readonly obstacles: string[];
  /** A message for each shard on which they may not fit. */
  readonly doubts: string[];
  /** By the shard's name, a maxmemory that holds the top of the estimate. */
  readonly sufficient: Map<string, number>;
}

export class Capacity {
  /** The source refused to tell the size of some key. */
  #hasUnknownSizes = false;

  private constructor(
    private readonly source: Deployment | null,
    private readonly target: Deployment,
    private readonly budgets: ReadonlyMap<Shard, Budget>,
  ) {}

  /** Null if no shard has a limit. @param source null for files */
  static async of(source: Deployment | null, target: Deployment, flush: boolean): Promise<Capacity | null> {
    const budgets = new Map<Shard, Budget>();
    for (const shard of target.shards) {
      const room = await readRoom(shard);
      if (room === null) continue;
      const occupied = flush ? [] : (await shard.databases()).map(({ db }) => db);
      const keys = new RecordNeed({
        isClustered: target.clustered,
        firstWholeDatabase: target.firstWhole,
        sharesNames: room.isKvasir && (await shard.setting('hash-share-field-names')) !== 'no',
        hasTier: room.hasTier,
        mayCompress: room.compression !== 'no',
        occupied,
      });
      for (const index of flush ? [] : ((await readIndexes(shard)) ?? [])) keys.addIndex(index);
      const sameEncodings = !room.isRough && (await hasDefaultEncodings(shard));
      const maxmemory = Number((await shard.info('memory')).maxmemory);
      budgets.set(shard, {
        room,
        space: flush ? await spaceAfterFlush(target, shard, room, maxmemory) : room.free,
        keys,
        databases: new DatabaseSizes(await DatabaseRoom.read(shard), target, flush),
        sameEncodings,
        occupied,
        otherBytes: 0,
        loggedBytes: 0,
        largestPayload: 0,
        maxmemory,
      });
    }
    return budgets.size === 0 ? null : new Capacity(source, target, budgets);
  }

  addIndex(record: DataRecord): void {
    for (const { keys } of this.budgets.values()) keys.addIndex(record);
  }

  async addKeys(records: readonly DataRecord[]): Promise<void> {
    const { source, target } = this;
    const now = target.now();
    const budgetOf = (name: KeyName): Budget | undefined => this.budgets.get(target.shardOf(name));
    const keys = records.filter((record) => budgetOf(record) && !hasExpired(record.deadline, now));
    const overwriting = keys.filter((record) => budgetOf(record)!.occupied.includes(record.db));
    const usage = await readMemoryUsage(target, overwriting);
    const replaced = new Map(overwriting.map((record, i) => [record, usage[i] ?? 0]));
    const others = keys.filter((record) => {
      const budget = budgetOf(record)!;
      budget.loggedBytes += record.key.length + record.data.length;
      budget.largestPayload = Math.max(budget.largestPayload, record.data.length);
      const charge = budget.keys.addKey(record, replaced.get(record));
      if (charge !== undefined) budget.databases.add(record, charge, replaced.get(record) ?? 0);
      return charge === undefined;
    });
    const sizes = source === null ? [] : await readMemoryUsage(source, others);
    for (const [i, record] of others.entries()) {
      this.#hasUnknownSizes ||= sizes[i] === undefined;
      budgetOf(record)!.otherBytes += (sizes[i] ?? 0) - (replaced.get(record) ?? 0);
      budgetOf(record)!.databases.add(record, sizes[i] ?? 0, replaced.get(record) ?? 0);
    }
  }

  /** A warning for each database that the keys would bring above its limit. */
  excesses(): string[] {
    return [...this.budgets.values()].flatMap(({ databases }) => databases.warnings());
  }

  verdict({ expectsClients, allowsEviction, database }: Policy): Verdict {
    const verdict: Verdict = { obstacles: [], doubts: [], sufficient: new Map() };
    const { obstacles, doubts } = verdict;
    // The estimate's error is no reason to try if a failure would leave clients with a part of the keys.
    const isStrict = (expectsClients || database !== undefined) && !allowsEviction;
    for (const budget of this.budgets.values()) {
      const { room, space, keys, sameEncodings, otherBytes, loggedBytes, largestPayload, maxmemory } = budget;
      const { result, otherKeys } = keys;
      const decoded = needIn(room, result, loggedBytes);
      const need = {
        ...decoded,
        ...((!sameEncodings || otherKeys > 0) && ROUGH),
        ...(otherKeys > 0 && { bytes: Math.max(0, decoded.bytes + otherBytes), tierable: null }),
      };
      const fit = fits(need, room, space);
      const text = describeFit(need, room, space);
      const lacksSavings =
        room.compression !== 'no' && (otherKeys > 0 || openAddon().compressionProblem() !== '');
      const lacking = need.bytes * need.high + Math.min(room.unfilledBacklog, loggedBytes) - space.memory;
      const sufficient = Math.ceil(maxmemory + Math.max(0, lacking) + 2 * largestPayload + BUFFER_BYTES);
      verdict.sufficient.set(room.name, sufficient);
      // A server's own keys may have fitted only with a dictionary.
      const hopedFor =
        expectsClients && room.compression === 'dictionary' ? result.bytes.yes - result.bytes.dictionary : 0;
      // In doubt, the EvictionGuard stops this far below maxmemory.
      const isGuarded = database !== undefined && fit !== 'yes' && room.evicts !== 'none';
      const reserved = isGuarded ? SPARE_BYTES + ROUGH.high * largestPayload : 0;
      const least = { ...need, bytes: need.bytes - hopedFor + reserved, ...(isStrict && { low: 1 }) };
      if (fit !== 'yes' && lacksSavings)
        doubts.push(`${text} That leaves out its compression, which could not be estimated.`);
      else if (fits(least, room, space) === 'no')
        obstacles.push(`${text} Raise ${limitOf(room)}: CONFIG SET maxmemory ${sufficient}`);
      else if (this.#hasUnknownSizes)
        doubts.push(
          `The keys may not fit: the source refuses MEMORY USAGE, and ${describeRoom(room, space)}.`,
        );
      else if (fit !== 'yes') doubts.push(describeFit({ ...need, low: 0 }, room, space));
    }
    return verdict;
  }
}

/** The flush of one database frees only its own keys. On a full server, the writes to other databases take that room. */
async function spaceAfterFlush(
  target: Deployment,
  shard: Shard,
  room: Room,
  maxmemory: number,
): Promise<MemorySpace> {
  if (shard.confinement === null) return room.flushed;
  let { memory } = room.free;
  if (memory < FULL_SHARE * maxmemory) return room.free;
  const seen = new KeySet();
  for await (const batch of shard.scan()) {
    const names = batch.filter((name) => seen.add(name));
    for (const bytes of await readMemoryUsage(target, names)) memory += bytes ?? 0;
  }
  return { ...room.free, memory: Math.min(memory, room.flushed.memory) };
}

async function hasDefaultEncodings(shard: Shard): Promise<boolean> {
  const defaults = [...new Config().get(ENCODING_SETTINGS)];
  const same = await Promise.all(
    defaults.map(async ([name, value]) => (await shard.setting(name)) === value),
  );
  return same.every(Boolean);
}
