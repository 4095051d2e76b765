/** Replies out of the bytes of a connection: RESP2, strings in latin1 so that a character is a byte. */

export class ReplyError {
  constructor(readonly message: string) {}
}

export type Value = string | number | null | ReplyError | Value[];

const CR = 13;

export class RespReader {
  #bytes: Buffer = Buffer.alloc(0);
  /** Less than this many bytes are no whole reply; a long string is not looked at with each packet. */
  #needed = 1;
  #at = 0;

  append(chunk: Buffer): void {
    this.#bytes = this.#bytes.length === 0 ? chunk : Buffer.concat([this.#bytes, chunk]);
  }

  /** undefined: the next reply is not here as a whole. @throws where it is no RESP2 */
  next(): Value | undefined {
    if (this.#bytes.length < this.#needed) return undefined;
    this.#at = 0;
    const value = this.#value();
    if (value === undefined) return undefined;
    this.#bytes = this.#bytes.subarray(this.#at);
    this.#needed = 1;
    return value;
  }

  #value(): Value | undefined {
    const type = this.#bytes[this.#at];
    const line = this.#line();
    if (line === undefined) return undefined;
    switch (String.fromCharCode(type!)) {
      case '+':
        return line;
      case '-':
        return new ReplyError(line);
      case ':':
        return Number(line);
      case '$':
        return line === '-1' ? null : this.#bulk(Number(line));
      case '*':
        return line === '-1' ? null : this.#array(Number(line));
      default:
        throw new Error('the reply is not valid RESP');
    }
  }

  #line(): string | undefined {
    const end = this.#bytes.indexOf(CR, this.#at);
    if (end < 0 || end + 2 > this.#bytes.length) return undefined;
    const line = this.#bytes.toString('latin1', this.#at + 1, end);
    this.#at = end + 2;
    return line;
  }

  #bulk(length: number): string | undefined {
    const end = this.#at + length;
    if (end + 2 > this.#bytes.length) {
      this.#needed = end + 2;
      return undefined;
    }
    const text = this.#bytes.toString('latin1', this.#at, end);
    this.#at = end + 2;
    return text;
  }

  #array(length: number): Value[] | undefined {
    const values: Value[] = [];
    for (let i = 0; i < length; i++) {
      const value = this.#value();
      if (value === undefined) return undefined;
      values.push(value);
    }
    return values;
  }
}
