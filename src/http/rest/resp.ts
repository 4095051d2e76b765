/** RESP2 without building values: the text of requests, the ends of replies, and replies as JSON. */

import { requestText } from '../../base/request.js';
import { ARRAY, BULK, RespScanner } from '../../base/resp-scanner.js';
import type { Words } from './input.js';

const byteOf = (character: string): number => character.charCodeAt(0);
const LF = byteOf('\n');
const CR = byteOf('\r');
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
  readonly #items = new RespScanner();

  constructor(private valuesLeft: number) {}

  get isDone(): boolean {
    return this.valuesLeft === 0;
  }

  /** Returns the end of the replies in `chunk`, or its length. */
  scan(chunk: Buffer, from: number): number {
    const items = this.#items;
    items.feed(chunk, from);
    while (!this.isDone && items.next())
      this.valuesLeft += (items.type === ARRAY ? Math.max(0, items.number) : 0) - 1;
    return items.at;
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
