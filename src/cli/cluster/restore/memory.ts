/** Keeps a restore below the primaries' maxmemory. */
import { ToolError } from '../../../client/errors.js';
import { counted } from '../../../client/node-state.js';
import { type Room, roomOf } from '../../../client/room.js';
import { openAddon } from '../../../native/addon.js';
import type { DataRecord } from '../../../native/import.js';
import type { Shard } from '../../import/deployment.js';
import type { KeySizes } from '../../import/key-sizes.js';

/** No larger value shares names, so it need not be decoded. */
const MAX_SHARING_PAYLOAD = 16_384;
const RDB_TYPE_STRING = 0;
const RDB_LZF_STRING = 0xc3;
/**
 * A generous estimate of the memory per byte of the commands that build a value. Hash tables and skip lists
 * cost the most.
 */
const STRING_FACTOR = 2;
const COLLECTION_FACTOR = 8;

const commandBytes = ({ key, data }: DataRecord): number =>
  openAddon().payloadCommands(data, key)?.length ?? data.length;

/** A low estimate of a key's memory. `sizes` belongs to the key's shard. */
export function minKeyBytes(record: DataRecord, sizes: KeySizes): number {
  const { key, data } = record;
  const inFile = key.length + data.length;
  if (data[0] === RDB_TYPE_STRING) return data[1] === RDB_LZF_STRING ? commandBytes(record) : inFile;
  // A hash that shares its field names can be smaller than in the file.
  return data.length > MAX_SHARING_PAYLOAD ? inFile : Math.min(inFile, sizes.add(record)?.bytes ?? inFile);
}

/** A high estimate of a key's memory. */
const maxKeyBytes = (record: DataRecord): number =>
  commandBytes(record) * (record.data[0] === RDB_TYPE_STRING ? STRING_FACTOR : COLLECTION_FACTOR);

export const readRoom = async (shard: Shard): Promise<Room> => roomOf(shard.name, await shard.info('memory'));

/**
 * Stops the restore before a shard evicts keys. A shard that evicts reports no error: it accepts every write
 * and drops other keys.
 */
export class EvictionGuard {
  private constructor(
    readonly shard: Shard,
    private readonly evictedBefore: number,
  ) {}

  /** Null for a shard that does not evict. */
  static async of(shard: Shard): Promise<EvictionGuard | null> {
    if ((await readRoom(shard)).evicts === 'none') return null;
    return new EvictionGuard(shard, await evictions(shard));
  }

  /** @throws ToolError if the shard has evicted keys, or may do so for this batch */
  async check(batch: readonly DataRecord[]): Promise<void> {
    const { shard } = this;
    const evicted = (await evictions(shard)) - this.evictedBefore;
    if (evicted > 0)
      throw new ToolError(`${shard.name} has evicted ${counted(evicted, 'key')}. Raise its maxmemory.`);
    const bytes = batch.reduce((sum, record) => sum + maxKeyBytes(record), 0);
    if (bytes > 0 && (await readRoom(shard)).free < bytes)
      throw new ToolError(`${shard.name} may have to evict keys to take more. Raise its maxmemory.`);
  }
}

const evictions = async (shard: Shard): Promise<number> => Number((await shard.info('stats')).evicted_keys);
