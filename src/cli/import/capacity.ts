/** Estimates whether the keys fit below the `maxmemory` of each target shard, and into its tier. */
import { SLOTS } from '../../base/slots.js';
import {
  compressionOf,
  describeFit,
  describeRoom,
  fits,
  limitOf,
  megabytes,
  type Room,
  roomOf,
  SLOT_OVERHEAD_BYTES,
  unfilledBacklog,
} from '../../client/moves/room.js';
import { COLD_ENTRY_BYTES, tierableOfPayload, tierableOfUsage } from '../../client/moves/tierable.js';
import { Config } from '../../config/config.js';
import type { ValueCompression } from '../../config/parameters/memory.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';
import { Deployment, type KeyName, type Shard, text } from './deployment.js';
import { KeySizes, tableBytes } from './key-sizes.js';
import { hasExpired } from './key-state.js';
import { Savings } from './savings.js';
import type { Source } from './source.js';

/** The range of the actual memory use, as multiples of the estimate. */
const MEASURED = { low: 0.9, high: 1.25 };
const ROUGH = { low: 0.5, high: 3 };
/** A restore starts only with this much room, because stopping halfway leaves a live target with half its data. */
const RESTORE_MARGIN = 1.1;
/** Savings are estimated from a sample, whose error must not keep a server that is 90 % full from taking its own backup. */
const COMPRESSED_RESTORE_MARGIN = 1.05;
const ENCODING_SETTINGS = [
  '*-max-listpack-*',
  'set-max-intset-entries',
  'list-compress-depth',
  'stream-node-*',
];

interface Budget {
  readonly room: Room;
  /** The shard encodes values as this program does. */
  readonly sameEncodings: boolean;
  /** The databases in which --replace may overwrite keys. */
  readonly occupied: ReadonlySet<number>;
  readonly isKvasir: boolean;
  readonly sizes: KeySizes;
  readonly compression: ValueCompression;
  readonly savings: Savings | null;
  /** In a cluster, the slots of each database whose tables are in `needed`. */
  readonly tables: Set<number>;
  /** The copy fills it, and it counts against maxmemory. */
  unfilledBacklog: number;
  needed: number;
  /** The part of `needed` that can move to the shard's tier. */
  tierable: number;
  /** The savings in `needed` that rest on a dictionary which the shard has made of other values. */
  doubtfulSavings: number;
}

export class Capacity {
  /** Some sizes were measured on the source, so the estimate is less accurate. */
  #rough = false;
  /** The source refused to tell the size of some key. */
  #unknown = false;

  private constructor(
    private readonly source: Source,
    private readonly target: Deployment,
    private readonly budgets: ReadonlyMap<Shard, Budget>,
  ) {}

  /** Null if no shard has a limit. */
  static async of(source: Source, target: Deployment, flush: boolean): Promise<Capacity | null> {
    const budgets = new Map<Shard, Budget>();
    for (const shard of target.shards) {
      const databases = (await shard.databases()).map(([db]) => db);
      const info = await shard.info('default');
      const room = roomOf(shard.name, info, flush && databases.length > 0);
      if (room.free === Infinity) continue;
      const isKvasir = (await shard.info('server')).kvasir_version !== undefined;
      const compression = compressionOf(info);
      budgets.set(shard, {
        room,
        sameEncodings: isKvasir && (await hasDefaultEncodings(shard)),
        isKvasir,
        sizes: new KeySizes(),
        compression,
        savings: compression === 'no' ? null : new Savings(),
        occupied: new Set(flush ? [] : databases),
        tables: new Set(),
        unfilledBacklog: unfilledBacklog(info),
        needed: 0,
        tierable: 0,
        doubtfulSavings: 0,
      });
    }
    return budgets.size === 0 ? null : new Capacity(source, target, budgets);
  }

  /** Adds a key's size to the estimate. */
  async add(record: DataRecord): Promise<void> {
    const { source, target } = this;
    const shard = target.shardOf(record.key);
    const budget = this.budgets.get(shard);
    if (budget === undefined || hasExpired(record.deadline, target.now())) return;
    const size = budget.sizes.add(record);
    let bytes = budget.isKvasir ? size?.bytes : size?.unshared;
    if (bytes !== undefined && budget.savings !== null) {
      const saved = budget.savings.add(record);
      bytes -= saved[budget.compression];
      if (budget.occupied.has(record.db)) budget.doubtfulSavings += saved[budget.compression] - saved.yes;
    }
    const hasTier = budget.room.tier !== undefined;
    let tierable = hasTier && size !== undefined ? tierableOfPayload(record.data) : 0;
    // The file does not round sizes up as the allocator does.
    if (tierable > 0) bytes = tierable + record.key.length + COLD_ENTRY_BYTES;
    if (bytes === undefined && source instanceof Deployment) {
      this.#rough = true;
      bytes = await memoryUsage(source.shardOf(record.key), record);
      if (hasTier) tierable = await tierableUsage(source.shardOf(record.key), record, bytes ?? 0);
    }
    this.#unknown ||= bytes === undefined;
    const replaced = budget.occupied.has(record.db) ? ((await memoryUsage(shard, record)) ?? 0) : 0;
    if (hasTier && replaced > 0) tierable -= await tierableUsage(shard, record, replaced);
    const logged = Math.min(budget.unfilledBacklog, record.key.length + record.data.length);
    budget.unfilledBacklog -= logged;
    budget.tierable += tierable;
    budget.needed += (bytes ?? 0) + logged + (replaced > 0 ? -replaced : tableBytes(record));
    if (!target.clustered || budget.occupied.has(record.db)) return;
    const table = record.db * SLOTS + openAddon().keySlot(record.key);
    if (!budget.tables.has(table)) budget.needed += SLOT_OVERHEAD_BYTES;
    budget.tables.add(table);
  }

  /** A message for each shard on which the keys do not fit, or may not. */
  verdict({ isRestore = false, allowsEviction = false }): { obstacles: string[]; doubts: string[] } {
    const obstacles: string[] = [];
    const doubts: string[] = [];
    for (const { needed, tierable, room, sameEncodings, savings, doubtfulSavings } of this.budgets.values()) {
      const need = { bytes: needed, tierable, ...(sameEncodings && !this.#rough ? MEASURED : ROUGH) };
      const fit = fits(need, room);
      const margin = savings === null ? RESTORE_MARGIN : COMPRESSED_RESTORE_MARGIN;
      const lacksMargin = fits({ ...need, low: margin }, room) === 'no';
      if (fit !== 'yes' && savings !== null && (savings.problem !== '' || this.#rough))
        doubts.push(
          `${describeFit(need, room)} That leaves out its compression, which could not be estimated.`,
        );
      else if (fit === 'no') obstacles.push(`${describeFit(need, room)} Raise ${limitOf(room)}.`);
      else if (isRestore && lacksMargin && !(allowsEviction && room.evicts === 'all'))
        obstacles.push(`${describeFit(need, room)} Raise ${limitOf(room)} for the restore.`);
      else if (this.#unknown)
        doubts.push(`The keys may not fit: the source refuses MEMORY USAGE, and ${describeRoom(room)}.`);
      else if (fit === 'perhaps') doubts.push(describeFit(need, room));
      else if (fits({ ...need, bytes: needed + doubtfulSavings }, room) !== 'yes')
        doubts.push(
          `The keys may not fit: they need about ${megabytes(needed + doubtfulSavings)} if they are unlike those of which the target has made its dictionary, and ${describeRoom(room)}.`,
        );
    }
    return { obstacles, doubts };
  }
}

/**
 * MEMORY USAGE, which does not count as an access. 0 for a missing key; undefined if the server refuses it.
 */
async function memoryUsage(shard: Shard, { db, key }: KeyName): Promise<number | undefined> {
  const reply = (await shard.request(['MEMORY', 'USAGE', key], db)) ?? 0;
  return typeof reply === 'number' ? reply : undefined;
}

async function tierableUsage(shard: Shard, { db, key }: KeyName, usage: number): Promise<number> {
  return tierableOfUsage(key, text(await shard.request(['TYPE', key], db)), usage);
}

async function hasDefaultEncodings(shard: Shard): Promise<boolean> {
  const defaults = [...new Config().get(ENCODING_SETTINGS)];
  const same = await Promise.all(
    defaults.map(async ([name, value]) => (await shard.setting(name)) === value),
  );
  return same.every(Boolean);
}
