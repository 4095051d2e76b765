/** For --check: the memory that the data would take in Kvasir under each value of `value-compression`. */
import { megabytes } from '../../client/moves/room.js';
import { VALUE_COMPRESSIONS } from '../../config/parameters/memory.js';
import type { DataRecord } from '../../native/import.js';
import { KeySizes, tableBytes } from './key-sizes.js';
import { Savings } from './savings.js';

export class MemoryForecast {
  readonly #sizes = new KeySizes();
  readonly #savings = new Savings();
  readonly #bytes = { no: 0, yes: 0, dictionary: 0 };
  #measured = 0;
  #unmeasured = 0;

  add(record: DataRecord): void {
    const size = this.#sizes.add(record);
    if (size === undefined) this.#unmeasured++;
    else this.#measured++;
    const saved = this.#savings.add(record);
    for (const setting of VALUE_COMPRESSIONS)
      this.#bytes[setting] += (size?.bytes ?? 0) + tableBytes(record) - saved[setting];
  }

  describe(): string {
    if (this.#measured === 0 && this.#unmeasured > 0)
      return 'The memory of the keys was not estimated, because no value was read. To estimate it, check an RDB file.';
    const { no, yes, dictionary } = this.#bytes;
    const { problem } = this.#savings;
    const without =
      this.#unmeasured === 0 ? '' : `, without the values of ${this.#unmeasured} keys that were not read`;
    const compressed =
      problem === ''
        ? `With value-compression, which costs CPU time, they take ${megabytes(yes)} (yes) or ${megabytes(dictionary)} (dictionary).`
        : `Compression was not estimated: ${problem}.`;
    return `The keys take about ${megabytes(no)} in Kvasir${without}. ${compressed}`;
  }
}
