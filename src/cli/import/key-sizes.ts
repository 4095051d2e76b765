/** Estimates the memory of the keys that one Kvasir server is sent. Hashes with the same field names store them only once. */
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';

/** The server shares a list of names after this many hashes have had it, and tracks this many lists (native/core/types/hash/shared_names.h). */
const UNSHARED_HASHES = 8;
const MAX_NAME_LISTS = 4096;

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
