/** Parses RESP2 replies from a byte stream, in linear time however the stream is cut. */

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
  | Bulk
  | string
  | number
  | bigint
  | null
  | ReplyError
  | CommandReply<Bulk>[];

export class ReplyReader {
  #chunks: Buffer[] = [];
  /** Bytes still missing from a bulk string; its chunks are joined only when it is complete. */
  #missing = 0;
  /** Arrays that are not complete yet, outermost first. */
  readonly #open: { items: CommandReply<Buffer>[]; length: number }[] = [];

  constructor(private readonly onReply: (reply: CommandReply<Buffer>) => void) {}

  /** @throws Error if the bytes are not RESP2. */
  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#missing -= chunk.length;
    if (this.#missing > 0) return;
    const bytes = Buffer.concat(this.#chunks);
    let at = 0;
    for (let next = this.#parse(bytes, at); next !== null; next = this.#parse(bytes, at)) at = next;
    this.#chunks = at === bytes.length ? [] : [bytes.subarray(at)];
  }

  /** Consumes one element or array header. Returns where it ends, or null if it is incomplete. */
  #parse(bytes: Buffer, at: number): number | null {
    const lineEnd = bytes.indexOf('\r\n', at);
    if (lineEnd < 0) return null;
    const type = String.fromCharCode(bytes[at]!);
    const line = bytes.toString('utf8', at + 1, lineEnd);
    const number = Number(line);
    const next = lineEnd + 2;
    if (type === '+') this.#emit(line);
    else if (type === '-') this.#emit(new ReplyError(line));
    else if (type === ':') this.#emit(Number.isSafeInteger(number) ? number : BigInt(line));
    else if (!'$*'.includes(type) || !Number.isInteger(number)) throw new Error('The reply is not RESP2.');
    else if (number < 0) this.#emit(null);
    else if (type === '$') return this.#parseBulk(bytes, next, next + number);
    else if (number === 0) this.#emit([]);
    else this.#open.push({ items: [], length: number });
    return next;
  }

  #parseBulk(bytes: Buffer, start: number, end: number): number | null {
    this.#missing = end + 2 - bytes.length;
    if (this.#missing > 0) return null;
    this.#emit(bytes.subarray(start, end));
    return end + 2;
  }

  #emit(value: CommandReply<Buffer>): void {
    const parent = this.#open.at(-1);
    if (parent === undefined) {
      this.onReply(value);
    } else if (parent.items.push(value) === parent.length) {
      this.#open.pop();
      this.#emit(parent.items);
    }
  }
}
