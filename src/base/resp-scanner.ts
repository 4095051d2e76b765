/**
 * Splits RESP2 that arrives in pieces into items: a bulk string with its header, or any other line. It builds no values and
 * keeps only short texts, so a stream of any size takes no memory.
 */

export const BULK = 0x24; // $
export const ARRAY = 0x2a; // *
/** Begins a line between the commands of an AOF. */
export const ANNOTATION = 0x23; // #
const CR = 0x0d;
const LF = 0x0a;
const MINUS = 0x2d;
const ZERO = 0x30;
const NINE = 0x39;
const LONGEST_ANNOTATION = 64;

export class RespScanner {
  /** The item's first byte. */
  type = 0;
  /** The item's offset in the stream. */
  offset = 0;
  /** The number in the item's first line: -1 for any negative one, NaN if the line has other characters, zeros, or no CRLF. */
  number = 0;
  /** The start of an annotation after its `#`, or a bulk string that next() was asked to keep. Otherwise empty. */
  text = '';
  /** The index in the piece of the next byte to scan. */
  at = 0;
  #piece: Buffer | null = null;
  #pieceOffset = 0;
  #state: 'between' | 'line' | 'contents' = 'between';
  /** Of a bulk string and the CRLF that ends it. */
  #bytesLeft = 0;
  /** The last piece has ended between a line's CR and its LF. */
  #isAfterCr = false;

  /** The previous piece must be scanned to its end. */
  feed(piece: Buffer, from = 0): void {
    this.#pieceOffset += this.#piece?.length ?? 0;
    this.#piece = piece;
    this.at = from;
  }

  /** Whether the last piece has ended within the first line of an item. */
  get isWithinLine(): boolean {
    return this.#state === 'line';
  }

  /** Reads to the end of an item. `keeps` chooses short bulk strings for `text`. False: the piece has ended first. */
  next(keeps?: (length: number, initial: number) => boolean): boolean {
    const piece = this.#piece!;
    if (this.#state === 'between') {
      if (this.at === piece.length) return false;
      this.offset = this.#pieceOffset + this.at;
      this.type = piece[this.at++]!;
      this.number = 0;
      this.text = '';
      this.#state = 'line';
    }
    if (this.#state === 'line') {
      if (!this.#readLine(piece)) return false;
      this.#bytesLeft = this.type === BULK && this.number >= 0 ? this.number + 2 : 0;
      this.#state = 'contents';
    }
    const end = Math.min(piece.length, this.at + this.#bytesLeft);
    const isAtInitial = this.at < end && this.#bytesLeft === this.number + 2;
    if (isAtInitial ? keeps?.(this.number, piece[this.at]!) : this.text !== '') {
      for (let at = this.at; at < end && this.text.length < this.number; at++)
        this.text += String.fromCharCode(piece[at]!);
    }
    this.#bytesLeft -= end - this.at;
    this.at = end;
    if (this.#bytesLeft > 0) return false;
    this.#state = 'between';
    return true;
  }

  /**
   * After a whole item, passes over up to `count` bulk strings, and returns how many. It is faster than next(), to which it leaves a
   * string that is incomplete or damaged.
   */
  skipBulks(count: number): number {
    const piece = this.#piece!;
    let skipped = 0;
    for (let at = this.at; skipped < count && at < piece.length && piece[at] === BULK; skipped++) {
      let length = 0;
      for (at++; at < piece.length && piece[at]! >= ZERO && piece[at]! <= NINE; at++)
        length = length * 10 + piece[at]! - ZERO;
      if (at + length + 4 > piece.length || piece[at] !== CR || piece[at + 1] !== LF) break;
      at += length + 4;
      this.at = at;
    }
    return skipped;
  }

  #readLine(piece: Buffer): boolean {
    let { at, number } = this;
    let isAfterCr = this.#isAfterCr;
    for (; at < piece.length && piece[at] !== LF; at++) {
      const byte = piece[at]!;
      if (isAfterCr) number = Number.NaN;
      isAfterCr = byte === CR;
      if (isAfterCr) continue;
      if (this.type === ANNOTATION && byte !== 0) {
        if (this.text.length < LONGEST_ANNOTATION) this.text += String.fromCharCode(byte);
      } else if (byte >= ZERO && byte <= NINE) number = number < 0 ? -1 : number * 10 + byte - ZERO;
      else number = byte === MINUS ? -1 : Number.NaN;
    }
    const hasEnded = at < piece.length;
    this.number = hasEnded && !isAfterCr ? Number.NaN : number;
    this.#isAfterCr = isAfterCr && !hasEnded;
    this.at = hasEnded ? at + 1 : at;
    return hasEnded;
  }
}
