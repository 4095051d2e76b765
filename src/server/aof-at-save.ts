/** A start loads the AOF and not the snapshot, so a save also brings its writes to the disk in the AOF. */
import type { Config } from '../config/config.js';
import type { AofBinding } from '../native/aof.js';
import { type FoundAof, findAof, hasEmptyFirstBase, isUnusedAof } from './found-aof.js';

export class AofAtSave {
  readonly #config: Config;
  readonly #writer: AofBinding;
  #isUsedOnDisk = false;

  constructor(config: Config, writer: AofBinding) {
    this.#config = config;
    this.#writer = writer;
  }

  /** Returns the files, which then have the writes of this turn. The turn's end handles a failure. */
  sync(isForeground: boolean): FoundAof | null {
    const isWritten = this.#writer.flush();
    const aof = findAof(this.#config);
    if (!isWritten || aof === null) return aof;
    // A start refuses a snapshot with data beside an unused AOF, so a power loss must not be able to leave that.
    const hasFirstWrites = !this.#isUsedOnDisk && hasEmptyFirstBase(aof) && !isUnusedAof(aof);
    if (hasFirstWrites) this.#isUsedOnDisk = this.#writer.sync();
    else if (isForeground) this.#writer.sync();
    else this.#writer.startSync();
    return aof;
  }
}
