import { constants } from 'node:buffer';

/** Up to this length, a loop costs less than a call of Buffer's copy() or write(). */
const LOOPED_BYTES = 128;
const SPACE = 0x20;
const ZERO = 0x30;

/** Joins many small pieces without making a Buffer for each. */
export class ByteWriter {
  #buffer = Buffer.allocUnsafe(64);
  #length = 0;

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#length);
  }

  /** `text` is in latin1. */
  addText(text: string): void {
    const at = this.#extend(text.length);
    if (text.length > LOOPED_BYTES) this.#buffer.write(text, at, 'latin1');
    else for (let i = 0; i < text.length; i++) this.#buffer[at + i] = text.charCodeAt(i);
  }

  /** A positive integer of up to `width` digits, aligned to the right. */
  addNumber(value: number, width: number): void {
    const at = this.#extend(width);
    for (let i = width - 1, rest = value; i >= 0; i--, rest = Math.floor(rest / 10))
      this.#buffer[at + i] = rest > 0 ? ZERO + (rest % 10) : SPACE;
  }

  addRange(source: Buffer, start: number, end: number): void {
    let at = this.#extend(end - start);
    const buffer = this.#buffer;
    if (end - start > LOOPED_BYTES) source.copy(buffer, at, start, end);
    else for (let i = start; i < end; i++) buffer[at++] = source[i]!;
  }

  /** Returns where the new bytes begin. */
  #extend(count: number): number {
    const at = this.#length;
    this.#length += count;
    if (this.#length > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(
        Math.min(2 * this.#length, Math.max(this.#length, constants.MAX_LENGTH)),
      );
      this.#buffer.copy(larger, 0, 0, at);
      this.#buffer = larger;
    }
    return at;
  }
}
