/** Splits Lua 5.1 source into tokens. Error messages match Lua's own lexer. */

import { parseNumber } from './number-text.js';
import { LuaError } from './value.js';

const KEYWORDS = [
  'and',
  'break',
  'do',
  'else',
  'elseif',
  'end',
  'false',
  'for',
  'function',
  'if',
  'in',
  'local',
  'nil',
  'not',
  'or',
  'repeat',
  'return',
  'then',
  'true',
  'until',
  'while',
];
/**
 * Maps a keyword that was sliced from the source to the equal string literal. V8 compares literals by
 * address, but slices by content.
 */
const KEYWORD_KINDS = new Map(KEYWORDS.map((word) => [word, word]));

/** Keywords and symbols are their own kind. */
export type TokenKind = '<name>' | '<string>' | '<number>' | '<eof>' | (string & {});

export interface Token {
  readonly kind: TokenKind;
  /** The value of a name or string token. */
  readonly text: string;
  /** The value of a number token. */
  readonly number: number;
  readonly line: number;
  /** The token as error messages quote it. */
  readonly quoted: string;
}

const ESCAPES: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
  v: '\v',
};

const isDigit = (code: number) => code >= 48 && code <= 57;
const isWord = (code: number) =>
  (code >= 97 && code <= 122) || (code >= 65 && code <= 90) || code === 95 || isDigit(code);

/**
 * Formats a chunk name for messages, as Lua's luaO_chunkid does. `room` is its buffer size: 60 bytes at run
 * time, 80 in the lexer.
 */
export function displayName(chunkName: string, room = 60): string {
  if (chunkName[0] === '=') return cString(chunkName.slice(1)).slice(0, room - 1);
  if (chunkName[0] === '@') {
    const name = cString(chunkName.slice(1));
    const most = room - " '...' ".length - 1;
    return name.length > most ? `...${name.slice(name.length - most)}` : name;
  }
  const text = cString(chunkName);
  const end = text.search(/[\n\r]/);
  const most = room - ' [string "..."] '.length - 1;
  const line = (end < 0 ? text : text.slice(0, end)).slice(0, most);
  return line.length < text.length ? `[string "${line}..."]` : `[string "${line}"]`;
}

/** Truncates a string at its first zero byte, as C would. */
export function cString(text: string): string {
  const end = text.indexOf('\0');
  return end < 0 ? text : text.slice(0, end);
}

export class Lexer {
  /** The line of the character that is read next. */
  line = 1;
  #at = 0;

  constructor(
    private readonly source: string,
    private readonly chunkName: string,
  ) {}

  /** The end of the last token. */
  get offset(): number {
    return this.#at;
  }

  fail(message: string, near?: string): never {
    const text = `${displayName(this.chunkName, 80)}:${this.line}: ${message}`;
    throw new LuaError(near === undefined ? text : `${text} near '${cString(near)}'`);
  }

  next(): Token {
    const { source } = this;
    for (;;) {
      const start = this.#at;
      if (start >= source.length) return this.#symbol('<eof>', 0);
      const code = source.charCodeAt(start);
      if (code === 10 || code === 13) {
        this.#newline();
        continue;
      }
      if (code === 32 || (code >= 9 && code <= 12)) {
        this.#at++;
        continue;
      }
      if (isDigit(code)) return this.#number();
      if (isWord(code)) return this.#name();
      switch (source[start]) {
        case '-':
          if (source[start + 1] !== '-') return this.#symbol('-', 1);
          this.#comment();
          continue;
        case '[': {
          const level = this.#bracket();
          if (level >= 0) {
            const text = this.#long(level, 'string');
            const bracket = '='.repeat(level);
            return this.#token('<string>', text, 0, `[${bracket}[${text}]${bracket}]`);
          }
          if (level === -1) return this.#symbol('[', 1);
          return this.fail('invalid long string delimiter', source.slice(start, start - level));
        }
        case '=':
          return this.#comparison('=', '==');
        case '<':
          return this.#comparison('<', '<=');
        case '>':
          return this.#comparison('>', '>=');
        case '~':
          return this.#comparison('~', '~=');
        case '"':
        case "'":
          return this.#string();
        case '.':
          if (source.startsWith('...', start)) return this.#symbol('...', 3);
          if (source[start + 1] === '.') return this.#symbol('..', 2);
          return isDigit(source.charCodeAt(start + 1)) ? this.#number() : this.#symbol('.', 1);
        default:
          return this.#symbol(source[start]!, 1);
      }
    }
  }

  #token(kind: TokenKind, text: string, number: number, quoted: string): Token {
    return { kind, text, number, line: this.line, quoted };
  }

  #symbol(kind: string, length: number): Token {
    this.#at += length;
    const code = kind.charCodeAt(0);
    const quoted = code < 32 || code === 127 ? `char(${code})` : kind;
    return { kind, text: '', number: 0, line: this.line, quoted };
  }

  #comparison(alone: string, withEquals: string): Token {
    return this.source[this.#at + 1] === '=' ? this.#symbol(withEquals, 2) : this.#symbol(alone, 1);
  }

  /** \n, \r, \r\n and \n\r each count as one line break. */
  #newline(): void {
    const first = this.source[this.#at++];
    const second = this.source[this.#at];
    if ((second === '\n' || second === '\r') && second !== first) this.#at++;
    this.line++;
  }

  #name(): Token {
    const { source } = this;
    const start = this.#at;
    let end = start + 1;
    while (end < source.length && isWord(source.charCodeAt(end))) end++;
    this.#at = end;
    const text = source.slice(start, end);
    const keyword = KEYWORD_KINDS.get(text);
    return keyword === undefined ? this.#token('<name>', text, 0, text) : this.#token(keyword, '', 0, text);
  }

  #number(): Token {
    const { source } = this;
    const start = this.#at;
    let end = start;
    do end++;
    while (isDigit(source.charCodeAt(end)) || source[end] === '.');
    if (source[end] === 'e' || source[end] === 'E') {
      end++;
      if (source[end] === '+' || source[end] === '-') end++;
    }
    while (end < source.length && isWord(source.charCodeAt(end))) end++;
    this.#at = end;
    const text = source.slice(start, end);
    const number = parseNumber(text);
    return number === undefined
      ? this.fail('malformed number', text)
      : this.#token('<number>', '', number, text);
  }

  /** The level of the long bracket that starts here. If there is none, minus the length of the partial bracket. */
  #bracket(): number {
    const { source } = this;
    const start = this.#at;
    let end = start + 1;
    while (source[end] === '=') end++;
    return source[end] === '[' ? end - start - 1 : start - end;
  }

  #long(level: number, what: 'string' | 'comment'): string {
    const { source } = this;
    this.#at += level + 2;
    const closing = `]${'='.repeat(level)}]`;
    if (source[this.#at] === '\n' || source[this.#at] === '\r') this.#newline();
    let text = '';
    let start = this.#at;
    for (;;) {
      const character = source[this.#at];
      if (character === undefined) return this.fail(`unfinished long ${what}`, '<eof>');
      if (character === ']' && source.startsWith(closing, this.#at)) {
        text += source.slice(start, this.#at);
        this.#at += closing.length;
        return text;
      }
      if (character === '\n' || character === '\r') {
        text += `${source.slice(start, this.#at)}\n`;
        this.#newline();
        start = this.#at;
      } else {
        this.#at++;
      }
    }
  }

  #comment(): void {
    const { source } = this;
    this.#at += 2;
    if (source[this.#at] === '[') {
      const level = this.#bracket();
      if (level >= 0) {
        this.#long(level, 'comment');
        return;
      }
    }
    while (this.#at < source.length && source[this.#at] !== '\n' && source[this.#at] !== '\r') this.#at++;
  }

  #string(): Token {
    const { source } = this;
    const quote = source[this.#at++]!;
    let text = '';
    let start = this.#at;
    for (;;) {
      const character = source[this.#at];
      if (character === quote) break;
      if (character === undefined) return this.fail('unfinished string', '<eof>');
      if (character === '\n' || character === '\r')
        return this.fail('unfinished string', quote + text + source.slice(start, this.#at));
      if (character !== '\\') {
        this.#at++;
        continue;
      }
      text += source.slice(start, this.#at++);
      text += this.#escape(quote + text);
      start = this.#at;
    }
    text += source.slice(start, this.#at++);
    return this.#token('<string>', text, 0, quote + text + quote);
  }

  /** Reads the escape sequence after a backslash. */
  #escape(before: string): string {
    const { source } = this;
    const character = source[this.#at];
    if (character === undefined) return '';
    if (character === '\n' || character === '\r') {
      this.#newline();
      return '\n';
    }
    if (!isDigit(source.charCodeAt(this.#at))) {
      this.#at++;
      return ESCAPES[character] ?? character;
    }
    let code = 0;
    for (let i = 0; i < 3 && isDigit(source.charCodeAt(this.#at)); i++)
      code = code * 10 + source.charCodeAt(this.#at++) - 48;
    return code <= 255 ? String.fromCharCode(code) : this.fail('escape sequence too large', before);
  }
}
