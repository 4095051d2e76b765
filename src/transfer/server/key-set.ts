/** A set of key names that keeps only their hashes, outside the JavaScript heap: a Set holds at most 2^24 items. */

import { hash } from 'node:crypto';
import type { KeyName } from './shard.js';

/** 32-bit words per entry. An entry holds 95 bits of the hash, so collisions are negligible. */
const ENTRY_WORDS = 3;
const INITIAL_ENTRIES = 1024;
/** The table doubles when this share of its entries is taken, deleted ones included. */
const MAX_LOAD = 0.75;
/** Markers in an entry's first word. They are even, because that word is always odd in a stored hash. */
const EMPTY = 0;
const DELETED = 2;

export class KeySet {
  /** Open addressing with linear probing. At least one entry stays empty. */
  #words = new Uint32Array(INITIAL_ENTRIES * ENTRY_WORDS);
  #taken = 0;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Returns false if the set has the key already. */
  add(name: KeyName): boolean {
    if (this.#taken * ENTRY_WORDS >= this.#words.length * MAX_LOAD) this.#grow();
    const entry = entryOf(name);
    const at = this.#find(entry);
    if (this.#words[at] !== EMPTY) return false;
    this.#words.set(entry, at);
    this.#taken++;
    this.#size++;
    return true;
  }

  has(name: KeyName): boolean {
    return this.#size > 0 && this.#words[this.#find(entryOf(name))] !== EMPTY;
  }

  delete(name: KeyName): void {
    if (this.#size === 0) return;
    const at = this.#find(entryOf(name));
    if (this.#words[at] === EMPTY) return;
    this.#words[at] = DELETED;
    this.#size--;
  }

  /** The position of the entry, or the empty position where it belongs. */
  #find(entry: ArrayLike<number>): number {
    const words = this.#words;
    let at = (entry[1]! % (words.length / ENTRY_WORDS)) * ENTRY_WORDS;
    while (
      words[at] !== EMPTY &&
      (words[at] !== entry[0] || words[at + 1] !== entry[1] || words[at + 2] !== entry[2])
    )
      at = (at + ENTRY_WORDS) % words.length;
    return at;
  }

  #grow(): void {
    const old = this.#words;
    this.#words = new Uint32Array(2 * old.length);
    this.#taken = this.#size;
    for (let at = 0; at < old.length; at += ENTRY_WORDS) {
      if (old[at] === EMPTY || old[at] === DELETED) continue;
      const entry = old.subarray(at, at + ENTRY_WORDS);
      this.#words.set(entry, this.#find(entry));
    }
  }
}

function entryOf({ db, key }: KeyName): number[] {
  const digest = hash('sha1', `${db} ${key}`, 'buffer');
  return [(digest.readUInt32LE(0) | 1) >>> 0, digest.readUInt32LE(4), digest.readUInt32LE(8)];
}
