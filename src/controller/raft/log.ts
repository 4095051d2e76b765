/** The entries of a Raft log in memory, and which of them are not saved yet. */
import { check } from '../../base/check.js';
import type { Base, Entry } from './types.js';

export class Log<Data> {
  #base: Base;
  #entries: Entry<Data>[];
  #firstUnsaved: number;
  /** The newest entry that changes the voters, or the base. */
  #configuration: Pick<Base, 'index' | 'voters'>;

  constructor(base: Base, entries: readonly Entry<Data>[]) {
    this.#base = base;
    this.#entries = [...entries];
    this.#firstUnsaved = this.lastIndex + 1;
    this.#configuration = this.#configurationAt(this.lastIndex);
  }

  get base(): Base {
    return this.#base;
  }

  get lastIndex(): number {
    return this.#base.index + this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#base.term;
  }

  get voters(): readonly string[] {
    return this.#configuration.voters;
  }

  get votersIndex(): number {
    return this.#configuration.index;
  }

  get unsaved(): Entry<Data>[] {
    return this.after(this.#firstUnsaved - 1);
  }

  markSaved(): void {
    this.#firstUnsaved = this.lastIndex + 1;
  }

  /** Null outside the base and the entries. */
  termAt(index: number): number | null {
    if (index === this.#base.index) return this.#base.term;
    return this.#entries[index - this.#base.index - 1]?.term ?? null;
  }

  after(index: number, last = this.lastIndex): Entry<Data>[] {
    check(index >= this.#base.index, 'the requested entries are not compacted');
    return this.#entries.slice(index - this.#base.index, Math.max(index, last) - this.#base.index);
  }

  /** Replaces the entry at its index, and drops all later ones. */
  put(entry: Entry<Data>): void {
    check(entry.index > this.#base.index && entry.index <= this.lastIndex + 1, 'the log has no gaps');
    this.#entries.length = entry.index - this.#base.index - 1;
    this.#entries.push(entry);
    this.#firstUnsaved = Math.min(this.#firstUnsaved, entry.index);
    if (entry.voters !== null || entry.index <= this.#configuration.index)
      this.#configuration = this.#configurationAt(entry.index);
  }

  /** Drops the entries up to `index`. */
  compact(index: number): void {
    if (index <= this.#base.index) return;
    const base = { index, term: this.termAt(index)!, voters: this.#configurationAt(index).voters };
    this.#entries = this.after(index);
    this.#base = base;
    this.#firstUnsaved = Math.max(this.#firstUnsaved, index + 1);
  }

  reset(base: Base): void {
    this.#base = base;
    this.#configuration = base;
    this.#entries = [];
    this.markSaved();
  }

  #configurationAt(index: number): Pick<Base, 'index' | 'voters'> {
    const entry = this.#entries.findLast((one) => one.index <= index && one.voters !== null);
    return entry === undefined ? this.#base : { index: entry.index, voters: entry.voters! };
  }
}
