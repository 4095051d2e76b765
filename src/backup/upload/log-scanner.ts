/** Finds the timestamps and the flushes in AOF bytes that arrive in pieces. It keeps no argument but short ones. */
import { SWEEP_COMMAND } from '../../native/constants.js';
import { DamageError } from '../archive/chain-reader.js';
import type { Boundary, Flush, Mark } from '../archive/manifest.js';

const ANNOTATION = 0x23; // #
const ARRAY = 0x2a; // *
const BULK = 0x24; // $
const CR = 0x0d;
const LF = 0x0a;
const ZERO = 0x30;
/** The initials of EXEC, FLUSHALL, FLUSHDB and MULTI in lower case. */
const [E, F, M] = Buffer.from('efm');
const LONGEST_NAME = 'flushall'.length;
const LONGEST_DIGITS = 8;
const LONGEST_LINE = 1024;

export interface Scanned {
  readonly marks: Mark[];
  readonly flushes: Flush[];
}

export class LogScanner {
  /** An incomplete line or short argument, and its offset. */
  #rest: Buffer = Buffer.alloc(0);
  #offset = 0;
  /** The bytes of an argument that are still to be passed over. */
  #skip = 0;
  #argumentsLeft = 0;
  #expected: 'name' | 'database' | 'other' = 'other';
  #commandOffset = 0;
  #transactionOffset: number | null = null;
  #second = 0;
  #db = 0;
  readonly #boundary = { offset: 0, db: 0 };

  /** The last one so far. */
  get boundary(): Boundary {
    return { ...this.#boundary };
  }

  /** @throws DamageError */
  scan(piece: Buffer): Scanned {
    const found: Scanned = { marks: [], flushes: [] };
    // The rest of the previous piece is completed byte by byte, so that this piece is not copied.
    let at = 0;
    for (; this.#rest.length > 0 && at < piece.length; at++)
      this.#scanInto(found, piece.subarray(at, at + 1));
    this.#scanInto(found, piece.subarray(at));
    return found;
  }

  #scanInto(found: Scanned, piece: Buffer): void {
    const bytes = this.#rest.length === 0 ? piece : Buffer.concat([this.#rest, piece]);
    let at = this.#skip;
    while (at < bytes.length) {
      const type = bytes[at];
      let end = at + 1;
      let number = 0;
      for (; end < bytes.length && bytes[end] !== CR; end++) number = number * 10 + bytes[end]! - ZERO;
      const next = end + 2;
      if (end - at > LONGEST_LINE) throw this.#invalid(at);
      if (next > bytes.length) break;
      if (bytes[end + 1] !== LF) throw this.#invalid(at);
      if (this.#argumentsLeft > 0) {
        if (type !== BULK || number < 0) throw this.#invalid(at);
        if (this.#expected !== 'other' && number <= LONGEST_NAME) {
          if (next + number > bytes.length) break;
          this.#readWord(bytes, next, number, found);
        } else {
          this.#expected = 'other';
        }
        this.#argumentsLeft--;
        at = next + number + 2;
        if (this.#expected === 'other') at = this.#skipArguments(bytes, at);
        continue;
      }
      if (type === ARRAY) {
        this.#commandOffset = this.#offset + at;
        if (this.#transactionOffset === null) {
          this.#boundary.offset = this.#commandOffset;
          this.#boundary.db = this.#db;
        }
        this.#argumentsLeft = number;
        this.#expected = 'name';
      } else if (type !== ANNOTATION) {
        throw this.#invalid(at);
      } else if (bytes.toString('latin1', at, at + 4) === '#TS:') {
        this.#second = Number(bytes.toString('latin1', at + 4, end));
        found.marks.push([this.#second, this.#transactionOffset ?? this.#offset + at]);
      }
      at = next;
    }
    this.#skip = Math.max(0, at - bytes.length);
    this.#rest = Buffer.from(bytes.subarray(at));
    this.#offset += at - this.#skip;
  }

  /** The fast path. It leaves a line that is incomplete, unusual or damaged to its caller. */
  #skipArguments(bytes: Buffer, from: number): number {
    const limit = bytes.length - LONGEST_DIGITS - 3;
    let at = from;
    let left = this.#argumentsLeft;
    for (; left > 0 && at < limit && bytes[at] === BULK; left--) {
      let end = at + 1;
      let number = 0;
      for (; end <= at + LONGEST_DIGITS && bytes[end]! >= ZERO; end++)
        number = number * 10 + bytes[end]! - ZERO;
      if (bytes[end] !== CR || bytes[end + 1] !== LF) break;
      at = end + number + 4;
    }
    this.#argumentsLeft = left;
    return at;
  }

  #readWord(bytes: Buffer, at: number, length: number, found: Scanned): void {
    if (this.#expected === 'database') this.#db = Number(bytes.toString('latin1', at, at + length));
    const initial = bytes[at]! | 0x20;
    const mayMatter = length === 'select'.length || initial === E || initial === F || initial === M;
    const word = this.#expected === 'name' && mayMatter ? bytes.toString('latin1', at, at + length) : '';
    const name = word === SWEEP_COMMAND ? '' : word.toLowerCase();
    this.#expected = name === 'select' ? 'database' : 'other';
    if (name === 'multi') this.#transactionOffset = this.#commandOffset;
    else if (name === 'exec') this.#transactionOffset = null;
    else if (name === 'flushall' || name === 'flushdb') {
      const offset = this.#transactionOffset ?? this.#commandOffset;
      found.flushes.push({ second: this.#second, offset, db: name === 'flushdb' ? this.#db : null });
    }
  }

  #invalid(at: number): DamageError {
    return new DamageError(
      `The AOF's increments are damaged at offset ${this.#offset + at}. BGREWRITEAOF replaces them.`,
    );
  }
}
