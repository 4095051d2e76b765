/** Estimates the memory that `value-compression` would save on the keys that one server is sent. */
import type { ValueCompression } from '../../config/parameters/memory.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';

const RDB_STRING = 0;

export class Savings {
  /** Why nothing can be estimated on this host, or ''. */
  readonly problem = openAddon().compressionProblem();
  readonly #databases = new Map<number, object>();

  /** The bytes saved on the next key. */
  add({ db, key, data }: DataRecord): Record<ValueCompression, number> {
    if (this.problem !== '' || data[0] !== RDB_STRING) return { no: 0, yes: 0, dictionary: 0 };
    if (!this.#databases.has(db)) this.#databases.set(db, openAddon().createSavingsEstimate());
    return { no: 0, ...openAddon().estimateSavings(this.#databases.get(db)!, data, key) };
  }
}
