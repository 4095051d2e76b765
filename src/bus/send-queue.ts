/** Messages of a larger average size are not worth copying into one buffer. */
const MAX_JOINED_AVERAGE = 8 * 1024;
const MAX_JOINED_BYTES = 16 * 1024 * 1024;

/** Collects the bus messages of one turn, so that each link needs one write. */
export class SendQueue<Link> {
  #batches = new Map<Link, { messages: Buffer[]; bytes: number }>();

  add(link: Link, message: Buffer): void {
    const batch = this.#batches.get(link);
    if (batch === undefined) {
      this.#batches.set(link, { messages: [message], bytes: message.length });
    } else {
      batch.messages.push(message);
      batch.bytes += message.length;
    }
  }

  bytesFor(link: Link): number {
    return this.#batches.get(link)?.bytes ?? 0;
  }

  get bytes(): number {
    let total = 0;
    for (const { bytes } of this.#batches.values()) total += bytes;
    return total;
  }

  /** Empties the queue. Consecutive links with the same messages, as after broadcasts, share their buffers. */
  drain(write: (link: Link, bytes: Buffer) => void): void {
    const batches = this.#batches;
    if (batches.size === 0) return;
    this.#batches = new Map();
    let previous: Buffer[] = [];
    let buffers: Buffer[] = [];
    for (const [link, { messages, bytes }] of batches) {
      const count = messages.length;
      if (count !== previous.length || messages.some((message, i) => message !== previous[i])) {
        const joins = count > 1 && bytes <= Math.min(count * MAX_JOINED_AVERAGE, MAX_JOINED_BYTES);
        buffers = joins ? [Buffer.concat(messages, bytes)] : messages;
        previous = messages;
      }
      for (const buffer of buffers) write(link, buffer);
    }
  }

  clear(): void {
    this.#batches.clear();
  }
}
