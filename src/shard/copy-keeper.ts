/** The one owner of a node's record of its copy (copy.ts). Callers report what has happened, and each change is saved. */
import { isDeepStrictEqual } from 'node:util';
import {
  type Copy,
  type CopyEvent,
  type CopyRecord,
  type FileMark,
  nextRecord,
  type Retention,
} from './copy.js';

declare const isSaved: unique symbol;

/** A copy whose record is on disk. Only CopyKeeper makes one, and a replica needs one to acknowledge. */
export type SavedCopy = Copy & { readonly [isSaved]: true };

export interface FileState {
  retention(): Retention;
  /** The files that hold the present data, or an earlier state of them. */
  marks(): FileMark[];
}

export interface RecordStore {
  readonly current: () => CopyRecord;
  /** What a restart would find. */
  readonly saved: () => CopyRecord;
  readonly set: (record: CopyRecord) => void;
  /** Waits for the disk, and returns false on failure. Otherwise the store saves, and retries, in the background. */
  readonly save: () => boolean;
}

const isSameRecord = (a: CopyRecord, b: CopyRecord): boolean =>
  isDeepStrictEqual([a.copy, a.files], [b.copy, b.files]);

/**
 * Whether the old record stays true while the new one is synced. Acknowledgements and a primary's writes await that.
 * After any other event the caller goes on to change the files, so its save blocks.
 */
function mayBeSavedLater({ copy, files }: CopyRecord, event: CopyEvent): boolean {
  if (event.type === 'promoted') return copy.kind === 'complete';
  // A restart loads the AOF, and not this file.
  if (event.type === 'file-written') return event.mark.format === 'rdb' && files?.retention.kind !== 'none';
  return event.type === 'synced' && copy.kind !== 'foreign';
}

export class CopyKeeper {
  #isLoaded = false;

  constructor(
    private readonly store: RecordStore,
    private readonly files: FileState,
  ) {}

  get record(): CopyRecord {
    return this.store.current();
  }

  get kind(): Copy['kind'] {
    return this.record.copy.kind;
  }

  /** Until then the record describes the previous process. */
  get isLoaded(): boolean {
    return this.#isLoaded;
  }

  /** False while the saved record vouches for files that it would no longer describe after another write. */
  get mayAppend(): boolean {
    const [saved, { copy, files }] = [this.store.saved(), this.record];
    if ((saved.copy === copy && saved.files === files) || saved.files?.retention.kind === 'none') return true;
    return isDeepStrictEqual([saved.copy, saved.files?.retention], [copy, files?.retention]);
  }

  /** Saves the events' results together. Returns null until they are on disk. */
  apply(...events: readonly CopyEvent[]): SavedCopy | null {
    const before = this.record;
    const after = events.reduce(nextRecord, before);
    if (!isSameRecord(after, before)) this.store.set(after);
    const mustWait = !events.every((event) => mayBeSavedLater(before, event));
    // The save that is under way may have a third record, so only an unchanged one needs none.
    const [saved, { copy, files }] = [this.store.saved(), this.record];
    const isSaved = (saved.copy === copy && saved.files === files) || (mustWait && this.store.save());
    return isSaved ? (after.copy as SavedCopy) : null;
  }

  /** Also erases the record of a clean stop. */
  loaded(copy: Copy, marks: readonly FileMark[] = this.files.marks()): void {
    this.#isLoaded = true;
    this.apply(
      { type: 'loaded', copy, marks },
      { type: 'retention', retention: this.files.retention(), marks },
    );
  }

  assignTo(shard: string): void {
    const { copy } = this.record;
    if ((copy.kind === 'foreign') === (copy.shard === shard)) this.apply({ type: 'assigned', shard });
  }

  /** Follows the settings and the state of the AOF. */
  updateRetention(): void {
    const retention = this.files.retention();
    if (this.#isLoaded && retention.kind !== this.record.files!.retention.kind)
      this.apply({ type: 'retention', retention, marks: this.files.marks() });
  }
}
