/** Room for ten pings of the largest cluster. */
const ARENA_BYTES = 256 * 1024;

/**
 * The memory of one turn's outgoing messages. V8 counts the bytes of each new Buffer towards its next full collection, so
 * with a Buffer for each ping, collections would cost more than the pings.
 */
export class MessageArena {
  #memory: Buffer | null = null;
  #used = 0;
  readonly #copies = new Map<Buffer, Buffer>();

  /** The bytes are uninitialized, and valid until reset(). */
  allocate(length: number): Buffer {
    const at = this.#used;
    if (at + length > ARENA_BYTES) return Buffer.allocUnsafe(length);
    this.#memory ??= Buffer.allocUnsafeSlow(ARENA_BYTES);
    this.#used += length;
    return this.#memory.subarray(at, at + length);
  }

  /** Returns bytes that stay valid. The receivers of a broadcast share one copy. */
  keep(message: Buffer): Buffer {
    if (message.buffer !== this.#memory?.buffer) return message;
    const copy = this.#copies.get(message) ?? Buffer.from(message);
    this.#copies.set(message, copy);
    return copy;
  }

  reset(): void {
    this.#used = 0;
    if (this.#copies.size > 0) this.#copies.clear();
  }
}
