/**
 * Parses RESP2 and RESP3 replies from a byte stream, in linear time however the stream is split into chunks.
 */

/** An error reply. `code` is its first word, such as WRONGTYPE or MOVED. */
export class ReplyError extends Error {
  override name = 'ReplyError';
  readonly code: string;

  constructor(message: string) {
    super(message);
    this.code = message.split(' ', 1)[0]!;
  }
}

/** A status is a string and a bulk string is `Bulk`. An integer is a bigint only outside the safe range of numbers. */
export type CommandReply<Bulk = string> =
  Bulk | string | number | bigint | null | ReplyError | CommandReply<Bulk>[];

/** Builds the values that a reader emits. `type` is the RESP type character. */
export interface ReplyDecoder<T> {
  /** Whether the types that RESP3 adds are accepted. */
  readonly resp3?: boolean;
  /** `bytes` is null for every kind of null reply. */
  scalar(type: string, bytes: Buffer | null): T;
  /** A faster way than scalar() for integers of up to 15 digits. */
  integer?(value: number): T;
  /** A faster way than scalar() for bulk strings, which saves a Buffer for each. */
  bulk?(source: Buffer, start: number, end: number): T;
  /** The items of a map are its keys and values in turn. */
  aggregate(type: string, items: T[]): T;
  /** The text of a decoded string, if String() does not give it. */
  readonly textOf?: (reply: T) => string;
}

/** Decodes RESP2, with bulk strings as buffers. */
export const BUFFER_REPLIES: ReplyDecoder<CommandReply<Buffer>> = {
  scalar(type, bytes) {
    if (bytes === null || type === '$') return bytes;
    const text = bytes.toString();
    if (type === '-') return new ReplyError(text);
    if (type !== ':') return text;
    return Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text);
  },
  integer: (value) => value,
  aggregate: (_type, items) => items,
};

const LINE_TYPES = '+-:,#(_';
const BULK_TYPES = '$=!';
const PAIR_TYPES = '%|';
const RESP2_TYPES = '+-:$*';
const RESP3_TYPES = `${LINE_TYPES}${BULK_TYPES}${PAIR_TYPES}*~>`;
const LF = 10;
const CR = 13;
const MINUS = 45;
const ZERO = 48;
const SAFE_DIGITS = 15;
const INVALID = 'the reply is not valid RESP';

/** The position of the next CRLF, or -1. Most lines are too short to pay for a call of indexOf(). */
function findLineEnd(bytes: Buffer, from: number): number {
  const end = Math.min(bytes.length - 1, from + 2 * SAFE_DIGITS);
  for (let at = from; at < end; at++) if (bytes[at] === CR && bytes[at + 1] === LF) return at;
  return bytes.indexOf('\r\n', end);
}

/** NaN unless the range is a decimal integer of up to SAFE_DIGITS digits. */
function parseInteger(bytes: Buffer, start: number, end: number): number {
  const first = bytes[start] === MINUS ? start + 1 : start;
  if (first === end || end - first > SAFE_DIGITS) return Number.NaN;
  let value = 0;
  for (let at = first; at < end; at++) {
    const digit = bytes[at]! - ZERO;
    if (digit < 0 || digit > 9) return Number.NaN;
    value = value * 10 + digit;
  }
  return first === start ? value : -value;
}

/** RESP3 attributes are skipped. */
export class ReplyReader<T = CommandReply<Buffer>> {
  /** The start of an incomplete line or bulk string. The chunks are joined only when it is complete. */
  #chunks: Buffer[] = [];
  /** Bytes still missing from a bulk string. */
  #missing = 0;
  #offset = 0;
  /** Aggregates that are not complete yet, outermost first. */
  readonly #open: { type: string; items: T[]; length: number }[] = [];

  constructor(
    private readonly onReply: (reply: T) => void,
    private readonly decoder = BUFFER_REPLIES as ReplyDecoder<unknown> as ReplyDecoder<T>,
  ) {}

  /** The number of bytes consumed. During `onReply`, it is where that reply ends in the stream. */
  get offset(): number {
    return this.#offset;
  }

  /** @throws Error if the bytes are not RESP. */
  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#missing -= chunk.length;
    if (this.#missing > 0 || (this.#chunks.length > 1 && !chunk.includes(LF))) return;
    const bytes = Buffer.concat(this.#chunks);
    let at = 0;
    for (let next = this.#parse(bytes, at); next !== null; next = this.#parse(bytes, at)) at = next;
    this.#chunks = at === bytes.length ? [] : [bytes.subarray(at)];
  }

  /** Consumes one scalar or aggregate header. Returns where it ends, or null if it is incomplete. */
  #parse(bytes: Buffer, at: number): number | null {
    if (at === bytes.length) return null;
    const type = String.fromCharCode(bytes[at]!);
    const types = this.decoder.resp3 ? RESP3_TYPES : RESP2_TYPES;
    const isString = type === '$';
    if (!isString && !types.includes(type)) throw new Error(INVALID);
    const lineEnd = findLineEnd(bytes, at);
    if (lineEnd < 0) return null;
    const next = lineEnd + 2;
    if (!isString && LINE_TYPES.includes(type)) {
      this.#offset += next - at;
      const integer = type === ':' ? parseInteger(bytes, at + 1, lineEnd) : Number.NaN;
      if (this.decoder.integer && !Number.isNaN(integer)) this.#emit(this.decoder.integer(integer));
      else this.#emit(this.decoder.scalar(type, type === '_' ? null : bytes.subarray(at + 1, lineEnd)));
      return next;
    }
    const length = parseInteger(bytes, at + 1, lineEnd);
    if (!Number.isInteger(length) || length < -1) throw new Error(INVALID);
    if (length >= 0 && (isString || BULK_TYPES.includes(type)))
      return this.#parseBulk(type, bytes, at, next, next + length);
    this.#offset += next - at;
    if (length < 0) this.#emit(this.decoder.scalar(type, null));
    else if (length === 0) this.#emitAggregate(type, []);
    else this.#open.push({ type, items: [], length: PAIR_TYPES.includes(type) ? 2 * length : length });
    return next;
  }

  /** The header is at `at`, and the content goes from `start` to `end`. */
  #parseBulk(type: string, bytes: Buffer, at: number, start: number, end: number): number | null {
    this.#missing = end + 2 - bytes.length;
    if (this.#missing > 0) return null;
    if (bytes[end] !== CR || bytes[end + 1] !== LF) throw new Error(INVALID);
    this.#offset += end + 2 - at;
    if (type === '$' && this.decoder.bulk) this.#emit(this.decoder.bulk(bytes, start, end));
    else this.#emit(this.decoder.scalar(type, bytes.subarray(start, end)));
    return end + 2;
  }

  #emitAggregate(type: string, items: T[]): void {
    if (type !== '|') this.#emit(this.decoder.aggregate(type, items));
  }

  #emit(value: T): void {
    const parent = this.#open.at(-1);
    if (parent === undefined) {
      this.onReply(value);
    } else if (parent.items.push(value) === parent.length) {
      this.#open.pop();
      this.#emitAggregate(parent.type, parent.items);
    }
  }
}
