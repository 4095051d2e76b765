/** Builds JSON text in a buffer, because joining short strings would allocate a rope node for each. */

import { checked } from './allocation.js';
import { keepHiddenClasses } from './hidden-classes.js';

const BUFFER_BYTES = 16 * 1024;
/** Shared by all writers. Encoding runs no Lua code, so their uses never overlap. */
const buffer = Buffer.alloc(BUFFER_BYTES);

/** Up to this length, a loop over a string is faster than a regular expression and a native copy. */
const PIECE_LENGTH = 64;
const LONGEST_ESCAPE = 6;
/** Matches a string that needs no escapes. V8 does this faster than it searches for a special character. */
const PLAIN = /^[ !#-.0-[\]-~\x80-\xff]*$/;
/** Slashes are escaped too, so that "</script>" cannot end an HTML script element. */
const LISTED_ESCAPES: Readonly<Record<string, string>> = {
  '"': '\\"',
  '\\': '\\\\',
  '/': '\\/',
  '\b': '\\b',
  '\t': '\\t',
  '\n': '\\n',
  '\f': '\\f',
  '\r': '\\r',
  '\x7f': '\\u007f',
};
/** The escape of each byte that needs one. */
const ESCAPES = new Array<string | undefined>(256).fill(undefined);
for (let code = 0; code < 32; code++) ESCAPES[code] = `\\u${code.toString(16).padStart(4, '0')}`;
for (const [character, escaped] of Object.entries(LISTED_ESCAPES)) ESCAPES[character.charCodeAt(0)] = escaped;

export class JsonWriter {
  /** The text before the bytes in the buffer. */
  #flushed = '';
  #used = 0;

  byte(code: number): void {
    this.#makeRoom(1);
    buffer[this.#used++] = code;
  }

  /** Writes a keyword, or the text of a number. */
  token(text: string): void {
    this.#makeRoom(text.length);
    this.#used = copy(text, this.#used);
  }

  /** Writes an integer from 0 to 2^31 - 1. */
  digits(value: number): void {
    let count = 1;
    for (let rest = value; rest >= 10; rest = (rest / 10) | 0) count++;
    this.#makeRoom(count);
    const start = this.#used;
    this.#used += count;
    for (let rest = value; count > 0; rest = (rest / 10) | 0) buffer[start + --count] = 48 + (rest % 10);
  }

  /** Writes a string with its quotation marks and escapes. */
  string(text: string): void {
    this.byte(34);
    if (text.length <= PIECE_LENGTH) this.#escape(text, 0, text.length);
    else this.#longString(text);
    this.byte(34);
  }

  /** Returns all the text so far. */
  flush(): string {
    this.#flushed = checked(this.#flushed + buffer.toString('latin1', 0, this.#used));
    this.#used = 0;
    return this.#flushed;
  }

  #longString(text: string): void {
    const { length } = text;
    if (!PLAIN.test(text)) {
      for (let at = 0; at < length; at += PIECE_LENGTH)
        this.#escape(text, at, Math.min(length, at + PIECE_LENGTH));
    } else if (this.#used + length <= BUFFER_BYTES) this.#used += buffer.write(text, this.#used, 'latin1');
    else this.#flushed = this.flush() + text;
  }

  #escape(text: string, from: number, to: number): void {
    this.#makeRoom(LONGEST_ESCAPE * (to - from));
    const bytes = buffer;
    const escapes = ESCAPES;
    let used = this.#used;
    for (let i = from; i < to; i++) {
      const code = text.charCodeAt(i);
      const escaped = escapes[code];
      if (escaped === undefined) bytes[used++] = code;
      else used = copy(escaped, used);
    }
    this.#used = used;
  }

  #makeRoom(bytes: number): void {
    if (this.#used + bytes > BUFFER_BYTES) this.flush();
  }
}

/** Copies text into the buffer, and returns the offset of its end. */
function copy(text: string, offset: number): number {
  for (let i = 0; i < text.length; i++) buffer[offset + i] = text.charCodeAt(i);
  return offset + text.length;
}

keepHiddenClasses(new JsonWriter());
