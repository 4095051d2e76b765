/** RESP2 without building values: the text of requests, the ends of replies, and replies as JSON. */

import { requestText } from '../../base/request.js';
import type { Words } from './input.js';

const byteOf = (character: string): number => character.charCodeAt(0);
const LF = byteOf('\n');
const CR = byteOf('\r');
const BULK = byteOf('$');
const ARRAY = byteOf('*');
const STATUS = byteOf('+');
const ERROR = byteOf('-');
const INTEGER = byteOf(':');
const MINUS = byteOf('-');
const ZERO = byteOf('0');

export function encodeCommands(commands: readonly Words[]): string {
  return commands.map(requestText).join('');
}

/** Finds the end of a number of replies in a stream. It keeps no bytes, so replies that are too large can be skipped. */
export class ReplyScanner {
  /** The first byte of the current line; 0 between lines. */
  #type = 0;
  #length = 0;
  #bulkBytesLeft = 0;

  constructor(private valuesLeft: number) {}

  get isDone(): boolean {
    return this.valuesLeft === 0 && this.#bulkBytesLeft === 0;
  }

  /** Returns the end of the replies in `chunk`, or its length. */
  scan(chunk: Buffer, from: number): number {
    let at = from;
    while (at < chunk.length && !this.isDone) {
      if (this.#bulkBytesLeft > 0) {
        const skipped = Math.min(this.#bulkBytesLeft, chunk.length - at);
        this.#bulkBytesLeft -= skipped;
        at += skipped;
        continue;
      }
      const byte = chunk[at++]!;
      if (this.#type === 0) this.#type = byte;
      else if (byte === LF) this.#endLine();
      else if (byte === MINUS) this.#length = -1;
      else if (byte !== CR) this.#length = this.#length * 10 + byte - ZERO;
    }
    return at;
  }

  #endLine(): void {
    this.valuesLeft--;
    if (this.#type === ARRAY && this.#length > 0) this.valuesLeft += this.#length;
    if (this.#type === BULK && this.#length >= 0) this.#bulkBytesLeft = this.#length + 2;
    this.#type = 0;
    this.#length = 0;
  }
}

export function splitReplies(bytes: Buffer): Buffer[] {
  const replies: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += replies.at(-1)!.length)
    replies.push(bytes.subarray(at, new ReplyScanner(1).scan(bytes, at)));
  return replies;
}

/** Reads complete replies, one after the other. */
export class ReplyCursor {
  #at = 0;

  constructor(
    private readonly bytes: Buffer,
    private readonly isBase64 = false,
  ) {}

  get isAtError(): boolean {
    return this.bytes[this.#at] === ERROR;
  }

  rest(): Buffer {
    return this.bytes.subarray(this.#at);
  }

  /** Consumes a status, an error, or the head of an array. */
  line(): string {
    const start = this.#at + 1;
    this.#at = this.bytes.indexOf(LF, start) + 1;
    return this.bytes.toString('utf8', start, this.#at - 2);
  }

  /** The next reply as `{"result":…}` or `{"error":…}`. */
  outcome(): string {
    if (this.isAtError) return this.#value();
    const isStatus = this.bytes[this.#at] === STATUS;
    const value = this.#value();
    // Upstash does not encode the status OK.
    return `{"result":${isStatus && this.isBase64 && value === '"T0s="' ? '"OK"' : value}}`;
  }

  outcomes(count: number): string {
    let json = this.outcome();
    for (let i = 1; i < count; i++) json += `,${this.outcome()}`;
    return `[${json}]`;
  }

  /** The next reply as JSON. */
  #value(): string {
    const type = this.bytes[this.#at];
    if (type === INTEGER) return this.line();
    if (type === ERROR) return JSON.stringify({ error: this.line() });
    if (type === STATUS) return this.#string(this.#at + 1, this.bytes.indexOf(CR, this.#at));
    const length = this.#length();
    if (length < 0) return 'null';
    if (type === BULK) return this.#string(this.#at, this.#at + length);
    const items: string[] = [];
    for (let i = 0; i < length; i++) items.push(this.#value());
    return `[${items.join(',')}]`;
  }

  #length(): number {
    const { bytes } = this;
    let length = 0;
    while (bytes[++this.#at]! > CR)
      length = bytes[this.#at] === MINUS ? -1 : length * 10 + bytes[this.#at]! - ZERO;
    this.#at += 2;
    return length;
  }

  #string(start: number, end: number): string {
    this.#at = end + 2;
    return this.isBase64
      ? `"${this.bytes.toString('base64', start, end)}"`
      : JSON.stringify(this.bytes.toString('utf8', start, end));
  }
}
