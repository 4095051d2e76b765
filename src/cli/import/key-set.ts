/** A set of key names that keeps only their hashes, outside the JavaScript heap: a Set holds at most 2^24 items. */
import { hash } from 'node:crypto';
import type { KeyName } from './deployment.js';

/** 32-bit words per entry. An entry holds 95 bits of the hash, so collisions are negligible. */
const ENTRY_WORDS = 3;
const ENTRIES_PER_KEY = 1.5;
/** Markers in an entry's first word. They are even, because that word is always odd in a stored hash. */
const EMPTY = 0;
const DELETED = 2;

export class KeySet {
  /** Open addressing with linear probing. At least one entry stays empty. */
  readonly #words: Uint32Array;
  readonly #entries: number;
  #added = 0;
  #size = 0;

  constructor(private readonly capacity: number) {
    this.#entries = Math.ceil(capacity * ENTRIES_PER_KEY) + 1;
    this.#words = new Uint32Array(this.#entries * ENTRY_WORDS);
  }

  get size(): number {
    return this.#size;
  }

  /** Returns false if the set is full. Deleted keys still occupy their entries. */
  add(name: KeyName): boolean {
    const { at, entry } = this.#find(name);
    if (this.#words[at] !== EMPTY) return true;
    if (this.#added === this.capacity) return false;
    this.#words.set(entry, at);
    this.#added++;
    this.#size++;
    return true;
  }

  has(name: KeyName): boolean {
    return this.#size > 0 && this.#words[this.#find(name).at] !== EMPTY;
  }

  delete(name: KeyName): void {
    if (this.#size === 0) return;
    const { at } = this.#find(name);
    if (this.#words[at] === EMPTY) return;
    this.#words[at] = DELETED;
    this.#size--;
  }

  /**
   * Returns the key's hash words, and their position in the table or the empty position where they belong.
   */
  #find({ db, key }: KeyName): { at: number; entry: number[] } {
    const digest = hash('sha1', `${db} ${key}`, 'buffer');
    const entry = [(digest.readUInt32LE(0) | 1) >>> 0, digest.readUInt32LE(4), digest.readUInt32LE(8)];
    const words = this.#words;
    let at = (digest.readUIntLE(12, 6) % this.#entries) * ENTRY_WORDS;
    while (words[at] !== EMPTY && !entry.every((word, i) => words[at + i] === word))
      at = (at + ENTRY_WORDS) % words.length;
    return { at, entry };
  }
}
