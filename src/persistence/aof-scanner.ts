import { readSync } from 'node:fs';

const BUFFER_BYTES = 1 << 20;
const MAX_DIGITS = 10;
const LF = 0x0a;
const CR = 0x0d;
const DOLLAR = 0x24;
const STAR = 0x2a;
const ZERO = 0x30;
const NINE = 0x39;
const LOWER_CASE = 0x20;
const LOWER_E = 0x65;
const LOWER_M = 0x6d;

function mayBeMultiOrExec(initial: number, length: number): boolean {
  const letter = initial | LOWER_CASE;
  return (
    (length === 'multi'.length && letter === LOWER_M) || (length === 'exec'.length && letter === LOWER_E)
  );
}

/** Reads an AOF in sequence through a buffer, for `kvasir check-aof`. */
export class AofScanner {
  readonly #fd: number;
  readonly #buffer = Buffer.allocUnsafe(BUFFER_BYTES);
  #begin = 0;
  #end = 0;
  #offset = 0;
  /** A read has reached EOF. */
  atEnd = false;
  /** The file offset of the last argument that skipOrdinaryCommand() has consumed. */
  lastArgumentOffset = 0;

  constructor(fd: number, offset: number) {
    this.#fd = fd;
    this.#offset = offset;
  }

  /** The file offset of the next byte. */
  get offset(): number {
    return this.#offset - (this.#end - this.#begin);
  }

  /** The next byte, without consuming it; -1 at EOF. */
  peek(): number {
    return this.#begin < this.#end || this.#fill() ? this.#buffer[this.#begin]! : -1;
  }

  /** Reads a line with its terminator, at most `max` bytes; null at EOF. */
  line(max: number): string | null {
    let text = '';
    while (text.length < max) {
      if (this.#begin === this.#end && !this.#fill()) break;
      const most = Math.min(this.#end, this.#begin + max - text.length);
      const newline = this.#buffer.subarray(this.#begin, most).indexOf(10);
      const end = newline < 0 ? most : this.#begin + newline + 1;
      text += this.#buffer.toString('latin1', this.#begin, end);
      this.#begin = end;
      if (newline >= 0) break;
    }
    return text === '' ? null : text;
  }

  /** Consumes `n` bytes, or up to EOF. Returns the first `keep` of them, the last two, and the number consumed. */
  take(n: number, keep: number): { head: string; tail: string; got: number } {
    let head = '';
    let tail = '';
    let got = 0;
    while (got < n) {
      if (this.#begin === this.#end && !this.#fill()) break;
      const len = Math.min(this.#end - this.#begin, n - got);
      const piece = this.#buffer.subarray(this.#begin, this.#begin + len);
      if (head.length < keep) head += piece.toString('latin1', 0, keep - head.length);
      tail = (tail + piece.toString('latin1', Math.max(0, len - 2))).slice(-2);
      this.#begin += len;
      got += len;
    }
    return { head, tail, got };
  }

  /**
   * Consumes a command that is whole in the buffer, is written as a server writes it, and cannot be MULTI or EXEC. Returns its
   * number of lines. For anything else it returns 0 and consumes nothing, so that line() and take() can find the fault.
   */
  skipOrdinaryCommand(): number {
    const buffer = this.#buffer;
    const end = this.#end;
    let at = this.#begin;
    let argc = 0;
    let argument = at;
    for (let line = 0; line <= argc; line++) {
      if (buffer[at++] !== (line === 0 ? STAR : DOLLAR)) return 0;
      const first = at;
      let length = 0;
      for (; at < end && buffer[at]! >= ZERO && buffer[at]! <= NINE; at++)
        length = 10 * length + buffer[at]! - ZERO;
      if (at === first || at - first > MAX_DIGITS || !this.#isLineEnd(at)) return 0;
      at += 2;
      if (line === 0) {
        argc = length;
        continue;
      }
      if (!this.#isLineEnd(at + length) || (line === 1 && mayBeMultiOrExec(buffer[at]!, length))) return 0;
      argument = at;
      at += length + 2;
    }
    this.lastArgumentOffset = this.#offset - (end - argument);
    this.#begin = at;
    return 1 + 2 * argc;
  }

  /** Consumes zeros. Returns whether there were any, and the file ends with them. */
  skipZeroTail(): boolean {
    if (this.peek() !== 0) return false;
    while (this.peek() === 0) this.#begin++;
    return this.atEnd;
  }

  #isLineEnd(at: number): boolean {
    return at + 2 <= this.#end && this.#buffer[at] === CR && this.#buffer[at + 1] === LF;
  }

  #fill(): boolean {
    const n = readSync(this.#fd, this.#buffer, 0, BUFFER_BYTES, this.#offset);
    this.#begin = 0;
    this.#end = n;
    this.#offset += n;
    if (n === 0) this.atEnd = true;
    return n > 0;
  }
}
