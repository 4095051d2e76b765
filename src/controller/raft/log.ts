/** The entries of a Raft log in memory, and which of them are not saved yet. */
import { check } from '../../base/check.js';
import type { Base, Entry } from './types.js';

export class Log<Data> {
  #base: Base;
  #entries: Entry<Data>[];
  /** The first entry that no save has been given. */
  #firstUnsaved: number;
  /** The entries up to these indexes are on disk, and in the save that is under way. */
  #savedIndex: number;
  #savingIndex = 0;
  /** The newest entry that changes the voters, or the base. */
  #configuration: Pick<Base, 'index' | 'voters'>;

  constructor(base: Base, entries: readonly Entry<Data>[]) {
    this.#base = base;
    this.#entries = [...entries];
    this.#savedIndex = this.lastIndex;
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

  get savedIndex(): number {
    return this.#savedIndex;
  }

  beginSave(): void {
    this.#savingIndex = this.lastIndex;
    this.#firstUnsaved = this.lastIndex + 1;
  }

  confirmSave(): void {
    check(this.#savingIndex <= this.lastIndex, 'only entries of the log count as saved');
    this.#savedIndex = this.#savingIndex;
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
    this.#savedIndex = Math.min(this.#savedIndex, entry.index - 1);
    this.#savingIndex = Math.min(this.#savingIndex, entry.index - 1);
    this.#firstUnsaved = Math.min(this.#firstUnsaved, entry.index);
    if (entry.voters !== null || entry.index <= this.#configuration.index)
      this.#configuration = this.#configurationAt(entry.index);
  }

  /** Drops the entries up to `index`. */
  compact(index: number): void {
    if (index <= this.#base.index) return;
    check(index <= this.lastIndex, 'only entries of the log are compacted');
    const base = { index, term: this.termAt(index)!, voters: this.#configurationAt(index).voters };
    this.#entries = this.after(index);
    this.#base = base;
    this.#firstUnsaved = Math.max(this.#firstUnsaved, index + 1);
  }

  reset(base: Base): void {
    check(base.index > this.#base.index, 'the base only advances');
    this.#base = base;
    this.#configuration = base;
    this.#entries = [];
    this.#firstUnsaved = base.index + 1;
    this.#savedIndex = this.#savingIndex = 0;
  }

  #configurationAt(index: number): Pick<Base, 'index' | 'voters'> {
    const entry = this.#entries.findLast((one) => one.index <= index && one.voters !== null);
    return entry === undefined ? this.#base : { index: entry.index, voters: entry.voters! };
  }
}
