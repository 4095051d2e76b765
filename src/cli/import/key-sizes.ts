/** Estimates the memory of the keys that one Kvasir server is sent. Hashes with the same field names store them only once. */
import { KEY_OVERHEAD_BYTES } from '../../client/moves/room.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';
import { NO_DEADLINE } from './key-state.js';

/** The server shares a list of names after this many hashes have had it, and tracks this many lists (native/core/types/hash/shared_names.h). */
const UNSHARED_HASHES = 8;
const MAX_NAME_LISTS = 4096;

/** The memory for a key's expiry time and its entry in the expiry index. */
const DEADLINE_BYTES = 28;

/** What a key takes beyond its MEMORY USAGE. */
export const tableBytes = ({ deadline }: DataRecord): number =>
  KEY_OVERHEAD_BYTES + (deadline === NO_DEADLINE ? 0 : DEADLINE_BYTES);

export class KeySizes {
  /** The hashes that have had each list of names, the least recent list first. */
  readonly #hashes = new Map<string, number>();

  /** The bytes of the next key, with and without sharing. Undefined for a payload that cannot be decoded. */
  add({ data, key }: DataRecord): { bytes: number; unshared: number } | undefined {
    const memory = data.length > 0 ? openAddon().payloadMemory(data, key) : undefined;
    if (memory === undefined) return undefined;
    const isShared = memory.names !== '' && this.#count(memory.names) > UNSHARED_HASHES;
    return { bytes: isShared ? memory.bytesIfShared : memory.bytes, unshared: memory.bytes };
  }

  #count(names: string): number {
    const hashes = this.#hashes;
    const count = (hashes.get(names) ?? 0) + 1;
    hashes.delete(names);
    hashes.set(names, count);
    if (hashes.size > MAX_NAME_LISTS) hashes.delete(hashes.keys().next().value!);
    return count;
  }
}
