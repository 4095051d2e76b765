/**
 * Lua patterns. A pattern is parsed once into a list of steps. Most are then translated to a regular expression, which V8 runs
 * natively. Those with no equivalent (%b, position captures, errors that are raised only when reached) are interpreted.
 *
 * Patterns have no alternation, so the capture that each parenthesis opens or closes is known in advance.
 */

import { raise } from './library.js';
import { ParseCache } from './parse-cache.js';
import type { LuaValue } from './value.js';

/** A match: the whole matched text, then the captures. */
export interface Match extends Array<LuaValue> {
  /** The 0-based offset of the match. */
  index: number;
}

/** A set of characters, as a lookup table with one byte per character and as regular expression source. */
interface CharacterSet {
  readonly has: Uint8Array;
  readonly source: string;
}

type Step =
  | { readonly op: 'one'; readonly set: CharacterSet; readonly repeat: '' | '?' | '*' | '+' | '-' }
  | { readonly op: 'open' | 'position' | 'close' | 'same'; readonly capture: number }
  | { readonly op: 'balance'; readonly open: number; readonly close: number }
  | { readonly op: 'frontier'; readonly set: CharacterSet }
  | { readonly op: 'end' }
  | { readonly op: 'fail'; readonly message: string };

const MAX_CAPTURES = 32;
const MAX_STEPS = 2 ** 24;
/** Limits the recursion depth: each repetition is a nested call. */
const MAX_REPEATS = 1000;
/** V8 also compiles a sequence of terms recursively. */
const MAX_REGEXP_STEPS = 1000;
/** V8's search cannot be interrupted, and can take quadratic time for a longer literal than this. */
export const MAX_SEARCH_LENGTH = 250;
/** Like strpbrk, ignores special characters after a zero byte. */
const LITERAL = /^[^\0^$*+?.([%-]*(?:\0|$)/;

export class Pattern {
  /** The text for a plain search, if the pattern has no special characters. */
  readonly literal: string | undefined;
  readonly anchored: boolean;
  readonly #steps: readonly Step[];
  readonly #regexp: RegExp | undefined;
  readonly #repeats: number;
  readonly #starts: number[] = [];
  readonly #ends: number[] = [];

  constructor(source: string) {
    this.literal = LITERAL.test(source) ? source : undefined;
    this.anchored = source.charCodeAt(0) === 94;
    this.#steps = new Parser(source, this.anchored ? 1 : 0).steps;
    this.#repeats = this.#steps.filter((step) => step.op === 'one' && step.repeat !== '').length;
    const translated = translate(this.#steps);
    if (translated !== undefined) this.#regexp = new RegExp(translated, this.anchored ? 'y' : 'g');
  }

  /** The first match at or after `from`, or exactly at `from` if the pattern is anchored. */
  exec(subject: string, from: number): Match | null {
    if (this.#regexp !== undefined) {
      this.#regexp.lastIndex = from;
      return this.#regexp.exec(subject);
    }
    if (this.#repeats > MAX_REPEATS) raise('pattern too complex');
    const last = this.anchored ? from : subject.length;
    for (let start = from; start <= last; start++) {
      const end = this.#run(subject, 0, start);
      if (end >= 0) return this.#result(subject, start, end);
    }
    return null;
  }

  /** Replaces every match with `text` and returns the count too. Returns undefined if the caller must use exec(). */
  replaceAll(subject: string, text: string): [string, number] | undefined {
    const { literal } = this;
    if (literal && literal.length <= MAX_SEARCH_LENGTH && !literal.includes('\0')) {
      const parts = subject.split(literal);
      return parts.length === 1 ? [subject, 0] : [parts.join(text), parts.length - 1];
    }
    if (this.#regexp === undefined || this.anchored) return undefined;
    let count = 0;
    this.#regexp.lastIndex = 0;
    const result = subject.replace(this.#regexp, () => {
      count++;
      return text;
    });
    return [result, count];
  }

  #result(subject: string, start: number, end: number): Match {
    const match = [subject.slice(start, end)] as LuaValue[] as Match;
    for (const step of this.#steps) {
      if (step.op === 'open') {
        match[step.capture + 1] = subject.slice(this.#starts[step.capture], this.#ends[step.capture]);
      } else if (step.op === 'position') {
        match[step.capture + 1] = this.#starts[step.capture]! + 1;
      }
    }
    match.index = start;
    return match;
  }

  /** Matches the steps from `first` on at offset `at`. Returns the end of the match, or -1. */
  #run(subject: string, first: number, at: number): number {
    const steps = this.#steps;
    for (let next = first; next < steps.length; next++) {
      const step = steps[next]!;
      switch (step.op) {
        case 'one': {
          const { has } = step.set;
          // Past the end, charCodeAt returns NaN, which is in no set.
          if (step.repeat === '') {
            if (has[subject.charCodeAt(at)] !== 1) return -1;
            at++;
            break;
          }
          if (step.repeat === '-') {
            for (;;) {
              const end = this.#run(subject, next + 1, at);
              if (end >= 0) return end;
              if (has[subject.charCodeAt(at)] !== 1) return -1;
              at++;
            }
          }
          const least = step.repeat === '+' ? at + 1 : at;
          const most = step.repeat === '?' ? at + 1 : subject.length;
          let to = at;
          while (to < most && has[subject.charCodeAt(to)] === 1) to++;
          for (; to >= least; to--) {
            const end = this.#run(subject, next + 1, to);
            if (end >= 0) return end;
          }
          return -1;
        }
        case 'open':
        case 'position':
          this.#starts[step.capture] = at;
          // A back-reference to a position capture never matches.
          this.#ends[step.capture] = -1;
          break;
        case 'close':
          this.#ends[step.capture] = at;
          break;
        case 'same': {
          const end = this.#ends[step.capture]!;
          const start = this.#starts[step.capture]!;
          if (end < 0 || !subject.startsWith(subject.slice(start, end), at)) return -1;
          at += end - start;
          break;
        }
        case 'balance': {
          at = balanced(subject, at, step.open, step.close);
          if (at < 0) return -1;
          break;
        }
        case 'frontier': {
          const { has } = step.set;
          const before = at === 0 ? 0 : subject.charCodeAt(at - 1);
          const here = at === subject.length ? 0 : subject.charCodeAt(at);
          if (has[before] === 1 || has[here] !== 1) return -1;
          break;
        }
        case 'end':
          if (at !== subject.length) return -1;
          break;
        case 'fail':
          raise(step.message);
      }
    }
    return at;
  }
}

/** Returns the offset after the character that closes the one at `at`, or -1. */
function balanced(subject: string, at: number, open: number, close: number): number {
  if (subject.charCodeAt(at) !== open) return -1;
  let depth = 1;
  for (let i = at + 1; i < subject.length; i++) {
    const code = subject.charCodeAt(i);
    if (code === close) {
      if (--depth === 0) return i + 1;
    } else if (code === open) {
      depth++;
    }
  }
  return -1;
}

const patterns = new ParseCache((source) => new Pattern(source));

/** Returns the compiled pattern, from the cache if possible. */
export const patternOf = (source: string): Pattern => patterns.get(source);

/** Parses a pattern. A syntax error becomes the last step, and is raised only if matching reaches it. */
class Parser {
  readonly steps: Step[] = [];
  readonly #source: string;
  #at: number;
  #captures = 0;
  readonly #open: number[] = [];
  readonly #usable: boolean[] = [];

  constructor(source: string, from: number) {
    // In Lua 5.1, a pattern ends at a zero byte.
    const zero = source.indexOf('\0');
    this.#source = zero < 0 ? source : source.slice(0, zero);
    this.#at = from;
    while (this.#at < this.#source.length) {
      const step = this.#step();
      if (this.steps.push(step) > MAX_STEPS) raise('pattern too complex');
      if (step.op === 'fail') return;
    }
    if (this.#open.length > 0) this.steps.push({ op: 'fail', message: 'unfinished capture' });
  }

  #step(): Step {
    const source = this.#source;
    const at = this.#at;
    switch (source[at]) {
      case '(': {
        const position = source[at + 1] === ')';
        this.#at += position ? 2 : 1;
        if (this.#captures >= MAX_CAPTURES) return { op: 'fail', message: 'too many captures' };
        const capture = this.#captures++;
        this.#usable[capture] = position;
        if (!position) this.#open.push(capture);
        return { op: position ? 'position' : 'open', capture };
      }
      case ')': {
        this.#at++;
        const capture = this.#open.pop();
        if (capture === undefined) return { op: 'fail', message: 'invalid pattern capture' };
        this.#usable[capture] = true;
        return { op: 'close', capture };
      }
      case '$':
        if (at + 1 < source.length) break;
        this.#at++;
        return { op: 'end' };
      case '%': {
        const code = source.charCodeAt(at + 1);
        if (code === 98) {
          this.#at += 4;
          if (at + 3 >= source.length) return { op: 'fail', message: 'unbalanced pattern' };
          return { op: 'balance', open: source.charCodeAt(at + 2), close: source.charCodeAt(at + 3) };
        }
        if (code === 102) {
          this.#at += 2;
          if (source[at + 2] !== '[') return { op: 'fail', message: "missing '[' after '%f' in pattern" };
          const set = this.#set();
          return typeof set === 'string' ? { op: 'fail', message: set } : { op: 'frontier', set };
        }
        if (code >= 48 && code <= 57) {
          this.#at += 2;
          const capture = code - 49;
          return this.#usable[capture] === true
            ? { op: 'same', capture }
            : { op: 'fail', message: 'invalid capture index' };
        }
      }
    }
    const set = this.#set();
    if (typeof set === 'string') return { op: 'fail', message: set };
    const repeat = source[this.#at];
    if (repeat !== '?' && repeat !== '*' && repeat !== '+' && repeat !== '-')
      return { op: 'one', set, repeat: '' };
    this.#at++;
    return { op: 'one', set, repeat };
  }

  /** Parses the character set at the current position. Returns an error message if it is malformed. */
  #set(): CharacterSet | string {
    const source = this.#source;
    const code = source.charCodeAt(this.#at++);
    if (code === 46) return ANY;
    if (code === 37) {
      if (this.#at >= source.length) return "malformed pattern (ends with '%')";
      return escaped(source.charCodeAt(this.#at++));
    }
    return code === 91 ? this.#bracket() : single(code);
  }

  #bracket(): CharacterSet | string {
    const source = this.#source;
    const not = source[this.#at] === '^';
    if (not) this.#at++;
    const from = this.#at;
    // The first character always belongs to the set, even if it is `]`.
    let end = from;
    do {
      if (end >= source.length) return "malformed pattern (missing ']')";
      if (source[end++] === '%' && end < source.length) end++;
    } while (source[end] !== ']');
    this.#at = end + 1;
    const has = new Uint8Array(256);
    for (let i = from; i < end; i++) {
      const code = source.charCodeAt(i);
      if (code === 37) {
        const other = escaped(source.charCodeAt(++i)).has;
        for (let c = 0; c < 256; c++) has[c]! |= other[c]!;
      } else if (source[i + 1] === '-' && i + 2 < end) {
        const last = source.charCodeAt(i + 2);
        for (let c = code; c <= last; c++) has[c] = 1;
        i += 2;
      } else {
        has[code] = 1;
      }
    }
    return characterSet(not ? has.map((one) => 1 - one) : has);
  }
}

/** Translates the steps to a regular expression; undefined if there is no equivalent one. */
function translate(steps: readonly Step[]): string | undefined {
  if (steps.length > MAX_REGEXP_STEPS) return undefined;
  let source = '';
  for (const step of steps) {
    switch (step.op) {
      case 'one':
        source += step.set.source + (step.repeat === '-' ? '*?' : step.repeat);
        break;
      case 'open':
        source += '(';
        break;
      case 'close':
        source += ')';
        break;
      case 'same':
        source += `\\${step.capture + 1}`;
        break;
      case 'frontier': {
        // Lua treats the positions before the start and after the end as zero bytes.
        const { has, source: set } = step.set;
        source +=
          has[0] === 1
            ? `(?<=${characterSet(has.map((one) => 1 - one)).source})(?=${set}|$)`
            : `(?<!${set})(?=${set})`;
        break;
      }
      case 'end':
        source += '$';
        break;
      default:
        return undefined;
    }
  }
  return source === '' ? '(?:)' : source;
}

function characterSet(has: Uint8Array): CharacterSet {
  let source = '';
  for (let code = 0; code < 256; code++) {
    if (has[code] !== 1) continue;
    const start = code;
    while (code < 255 && has[code + 1] === 1) code++;
    source += start === code ? hex(start) : `${hex(start)}-${hex(code)}`;
  }
  return { has, source: `[${source}]` };
}

function hex(code: number): string {
  return `\\x${code.toString(16).padStart(2, '0')}`;
}

const ANY: CharacterSet = characterSet(new Uint8Array(256).fill(1));

/** A cache of the single-character sets, filled on demand. */
const singles: CharacterSet[] = [];

function single(code: number): CharacterSet {
  let set = singles[code];
  if (set === undefined) {
    const has = new Uint8Array(256);
    has[code] = 1;
    set = { has, source: hex(code) };
    singles[code] = set;
  }
  return set;
}

/** The %-classes, as in the C locale. */
const CLASSES: Readonly<Record<string, RegExp>> = {
  a: /[A-Za-z]/,
  c: /[^ -~\x80-\xff]/,
  d: /[0-9]/,
  l: /[a-z]/,
  p: /[!-/:-@[-`{-~]/,
  s: /[\t-\r ]/,
  u: /[A-Z]/,
  w: /[0-9A-Za-z]/,
  x: /[0-9A-Fa-f]/,
  z: /\0/,
};
/** By the letter after the %. Filled on demand. */
const classes = new Map<number, CharacterSet>();

function escaped(code: number): CharacterSet {
  const known = classes.get(code);
  if (known !== undefined) return known;
  const letter = String.fromCharCode(code);
  const lower = letter.toLowerCase();
  const members = CLASSES[lower];
  if (members === undefined) return single(code);
  const isComplement = letter !== lower;
  const set = characterSet(
    Uint8Array.from({ length: 256 }, (_, i) =>
      members.test(String.fromCharCode(i)) === isComplement ? 0 : 1,
    ),
  );
  classes.set(code, set);
  return set;
}
