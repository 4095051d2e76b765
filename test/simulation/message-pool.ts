/**
 * Memory for bus messages that the garbage collector does not see. A large cluster sends gigabytes per second, and every
 * collection traverses millions of entries. A block is used again once none of its messages is held.
 */
const BLOCK_BYTES = 2 ** 22;

interface Block {
  readonly memory: Buffer;
  held: number;
}

export class MessagePool {
  readonly #blocks = new Map<ArrayBufferLike, Block>();
  /** Oldest first. */
  readonly #full: Block[] = [];
  #current = this.#newBlock();
  #used = 0;

  allocate(bytes: number): Buffer {
    if (this.#used + bytes > BLOCK_BYTES) {
      const at = this.#full.findIndex(({ held }) => held === 0);
      const next = at < 0 ? this.#newBlock() : this.#full.splice(at, 1)[0]!;
      this.#full.push(this.#current);
      this.#current = next;
      this.#used = 0;
    }
    this.#used += bytes;
    return this.#current.memory.subarray(this.#used - bytes, this.#used);
  }

  /** Called once for each receiver. */
  hold(message: Buffer): void {
    this.#blocks.get(message.buffer)!.held++;
  }

  /** Ignores copies of messages. */
  release(message: Buffer): void {
    const block = this.#blocks.get(message.buffer);
    if (block !== undefined) block.held--;
  }

  #newBlock(): Block {
    const block = { memory: Buffer.from(new SharedArrayBuffer(BLOCK_BYTES)), held: 0 };
    this.#blocks.set(block.memory.buffer, block);
    return block;
  }
}
