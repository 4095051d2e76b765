/** Finds the timestamps and the flushes in AOF bytes that arrive in pieces. It keeps no argument but short ones. */
import { ANNOTATION, ARRAY, BULK, RespScanner } from '../../base/resp-scanner.js';
import { SWEEP_COMMAND } from '../../native/constants.js';
import { DamageError } from '../archive/chain-reader.js';
import type { Boundary, Flush, Mark } from '../archive/manifest.js';

/** The initials of EXEC, FLUSHALL, FLUSHDB and MULTI in lower case. */
const [E, F, M] = Buffer.from('efm');
const LONGEST_NAME = 'flushall'.length;

export interface Scanned {
  readonly marks: Mark[];
  readonly flushes: Flush[];
}

export class LogScanner {
  readonly #items = new RespScanner();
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
    const items = this.#items;
    items.feed(piece);
    while (items.next(this.#mayMatter)) {
      this.#checkItem();
      if (items.type === ARRAY) this.#beginCommand(items.number, items.offset);
      else if (items.type === BULK) this.#readArgument(items.text, found);
      else if (items.text.startsWith('TS:')) {
        this.#second = Number(items.text.slice('TS:'.length));
        found.marks.push([this.#second, this.#transactionOffset ?? items.offset]);
      }
      if (this.#expected === 'other') this.#argumentsLeft -= items.skipBulks(this.#argumentsLeft);
    }
    // Zeros never end a line.
    if (items.isWithinLine) this.#checkItem();
    return found;
  }

  readonly #mayMatter = (length: number, initial: number): boolean => {
    if (this.#expected === 'other' || length > LONGEST_NAME) return false;
    const letter = initial | 0x20;
    return (
      this.#expected === 'database' ||
      length === 'select'.length ||
      letter === E ||
      letter === F ||
      letter === M
    );
  };

  #checkItem(): void {
    const { type, number, offset } = this.#items;
    const isExpected = this.#argumentsLeft > 0 ? type === BULK : type === ARRAY || type === ANNOTATION;
    if (isExpected && number >= 0) return;
    throw new DamageError(
      `The AOF's increments are damaged at offset ${offset}. BGREWRITEAOF replaces them.`,
    );
  }

  #beginCommand(argumentCount: number, offset: number): void {
    this.#commandOffset = offset;
    if (this.#transactionOffset === null) {
      this.#boundary.offset = offset;
      this.#boundary.db = this.#db;
    }
    this.#argumentsLeft = argumentCount;
    this.#expected = 'name';
  }

  /** `text` is empty unless the argument may matter. */
  #readArgument(text: string, found: Scanned): void {
    this.#argumentsLeft--;
    if (this.#expected === 'other') return;
    if (this.#expected === 'database' && text !== '') this.#db = Number(text);
    const isName = this.#expected === 'name' && text !== '' && text !== SWEEP_COMMAND;
    const name = isName ? text.toLowerCase() : '';
    this.#expected = name === 'select' ? 'database' : 'other';
    if (name === 'multi') this.#transactionOffset = this.#commandOffset;
    else if (name === 'exec') this.#transactionOffset = null;
    else if (name === 'flushall' || name === 'flushdb') {
      const offset = this.#transactionOffset ?? this.#commandOffset;
      found.flushes.push({ second: this.#second, offset, db: name === 'flushdb' ? this.#db : null });
    }
  }
}
