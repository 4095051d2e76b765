/**
 * A ring buffer for bus messages, which avoids garbage collections: a large cluster sends gigabytes per
 * second, and every collection traverses millions of entries. A message is overwritten when the ring wraps
 * around; `check` throws if the message is read after that.
 */
/** An upper bound on the size of a ping. */
const LONGEST = 2 ** 20;

export class Ring {
  readonly #memory: Buffer;
  /** The total number of bytes allocated. */
  #given = 0;

  constructor(size: number) {
    this.#memory = Buffer.alloc(size);
  }

  allocate(bytes: number): Buffer {
    const size = this.#memory.length;
    const place = this.#given % size;
    // A message must not wrap around.
    if (place + bytes > size) this.#given += size - place;
    const start = this.#given % size;
    this.#given += bytes;
    return this.#memory.subarray(start, start + bytes);
  }

  /** Read this when a message is sent, and pass it to `check` when the message is received. */
  get mark(): number {
    return this.#given;
  }

  check(mark: number): void {
    if (this.#given - mark > this.#memory.length - LONGEST)
      throw new Error('the ring of messages is too small');
  }
}
