interface Waiter {
  resolve(frame: Buffer): void;
  reject(error: Error): void;
}

/** Array.shift() takes linear time in a long array, so a long pipeline would take quadratic time. */
class Fifo<T> {
  #newer: T[] = [];
  #olderReversed: T[] = [];

  push(item: T): void {
    this.#newer.push(item);
  }

  shift(): T | undefined {
    if (this.#olderReversed.length === 0 && this.#newer.length > 0) {
      this.#olderReversed = this.#newer.reverse();
      this.#newer = [];
    }
    return this.#olderReversed.pop();
  }

  get length(): number {
    return this.#newer.length + this.#olderReversed.length;
  }
}

/** A queue of frames, or of waiters for a frame. At any time, one of the two is empty. */
export class FrameQueue {
  readonly #frames = new Fifo<Buffer>();
  readonly #waiters = new Fifo<Waiter>();
  #failure: Error | undefined;
  #timer: NodeJS.Timeout | undefined;

  /** @param onTimeout is called when someone waits and no frame arrives for `timeoutMs` */
  constructor(
    private readonly timeoutMs: number,
    private readonly onTimeout: () => void,
  ) {}

  push(frame: Buffer): void {
    const waiter = this.#waiters.shift();
    if (waiter === undefined) this.#frames.push(frame);
    else waiter.resolve(frame);
    if (this.#waiters.length === 0) clearTimeout(this.#timer);
    else this.#timer?.refresh();
  }

  /** Rejects all current and future waits for frames that have not arrived. */
  fail(error: Error): void {
    this.#failure ??= error;
    clearTimeout(this.#timer);
    while (this.#waiters.length > 0) this.#waiters.shift()!.reject(this.#failure);
  }

  shift(): Promise<Buffer> {
    const frame = this.#frames.shift();
    if (frame !== undefined) return Promise.resolve(frame);
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#waiters.length === 0) this.#timer = setTimeout(this.onTimeout, this.timeoutMs);
    return new Promise((resolve, reject) => this.#waiters.push({ resolve, reject }));
  }

  get length(): number {
    return this.#frames.length;
  }
}
