/** Lua's string library. */

// biome-ignore-all lint/complexity/noArguments: messages tell how many arguments there were, and rest parameters cost an array.

import { asciiLower, asciiUpper } from '../../base/bytes.js';
import { reserve, reserveString } from './allocation.js';
import { format } from './format.js';
import { HugeString } from './huge-string.js';
import {
  argumentError,
  checkFunction,
  checkInt,
  checkInteger,
  checkString,
  library,
  MAX_STACK,
  raise,
  toText,
  typeName,
} from './library.js';
import { AT_ONCE, LongText } from './long-text.js';
import { index } from './operations.js';
import { MAX_SEARCH_LENGTH, type Match, patternOf } from './pattern.js';
import { LuaTable } from './table.js';
import { first, type LuaFunction, type LuaResult, type LuaValue, NOTHING } from './value.js';

/** Resolves a 1-based position, negative from the end. Returns 0 if it is before the start. */
function position(at: number, length: number): number {
  const from = at < 0 ? at + length + 1 : at;
  return Math.max(from, 0);
}

/** checkString() for the first argument of a function that supports huge strings. */
function checkAnyString(value: LuaValue, name: string, given: number): string | HugeString {
  return typeof value === 'string' || value instanceof HugeString
    ? value
    : checkString(value, 1, name, given);
}

function len(s: LuaValue): LuaResult {
  return checkAnyString(s, 'len', arguments.length).length;
}

function sub(s: LuaValue, i: LuaValue, j?: LuaValue): LuaResult {
  const text = checkAnyString(s, 'sub', arguments.length);
  const from = position(checkInteger(i, 2, 'sub', arguments.length), text.length);
  const to = j === undefined ? text.length : position(checkInteger(j, 3, 'sub', 3), text.length);
  return text.slice(from < 1 ? 0 : from - 1, to);
}

/** There is no bytecode, and none could be loaded, so this returns only the signature. */
function dump(f: LuaValue): LuaResult {
  checkFunction(f, 1, 'dump', arguments.length);
  return '\x1bLuaQ';
}

/** Checks that there is memory to copy a string to a buffer and back. */
function copied(text: string): string {
  reserve(2 * text.length);
  return text;
}

function reverse(s: LuaValue): LuaResult {
  const text = copied(checkString(s, 1, 'reverse', arguments.length));
  return Buffer.from(text, 'latin1').reverse().toString('latin1');
}

function lower(s: LuaValue): LuaResult {
  return asciiLower(copied(checkString(s, 1, 'lower', arguments.length)));
}

function upper(s: LuaValue): LuaResult {
  return asciiUpper(copied(checkString(s, 1, 'upper', arguments.length)));
}

function rep(s: LuaValue, n: LuaValue): LuaResult {
  const text = checkString(s, 1, 'rep', arguments.length);
  const times = checkInt(n, 2, 'rep', arguments.length);
  if (times <= 0) return '';
  reserveString(text.length * times);
  return text.repeat(times);
}

function byte(s: LuaValue, i?: LuaValue, j?: LuaValue): LuaResult {
  const text = checkAnyString(s, 'byte', arguments.length);
  const from = i === undefined ? 1 : position(checkInteger(i, 2, 'byte', 2), text.length);
  const to = j === undefined ? from : position(checkInteger(j, 3, 'byte', 3), text.length);
  const start = Math.max(from, 1);
  const end = Math.min(to, text.length);
  if (start > end) return NOTHING;
  if (start === end) return text.charCodeAt(start - 1);
  if (end - start + 1 + arguments.length > MAX_STACK) raise('stack overflow (string slice too long)');
  const codes: number[] = [];
  for (let at = start; at <= end; at++) codes.push(text.charCodeAt(at - 1));
  return codes;
}

function char(...codes: LuaValue[]): LuaResult {
  let text = '';
  for (let i = 0; i < codes.length; i++) {
    const code = checkInt(codes[i], i + 1, 'char', codes.length);
    if (code < 0 || code > 255) argumentError(i + 1, 'char', 'invalid value');
    text += String.fromCharCode(code);
  }
  return text;
}

function indexOfLiteral(subject: string, literal: string, from: number): number {
  if (literal.length <= MAX_SEARCH_LENGTH) return subject.indexOf(literal, from);
  const prefix = literal.slice(0, MAX_SEARCH_LENGTH);
  let at = subject.indexOf(prefix, from);
  while (at >= 0 && subject.slice(at, at + literal.length) !== literal) at = subject.indexOf(prefix, at + 1);
  return at;
}

function find(s: LuaValue, pattern: LuaValue, init?: LuaValue, plain?: LuaValue): LuaResult {
  const subject = checkString(s, 1, 'find', arguments.length);
  const source = checkString(pattern, 2, 'find', arguments.length);
  const from = init === undefined ? 0 : start(subject, init, 'find');
  const compiled = plain === undefined || plain === false ? patternOf(source) : undefined;
  const literal = compiled === undefined ? source : compiled.literal;
  if (literal !== undefined) {
    const at = indexOfLiteral(subject, literal, from);
    return at < 0 ? undefined : [at + 1, at + literal.length];
  }
  const match = compiled!.exec(subject, from);
  if (match === null) return undefined;
  const end = match.index + (match[0] as string).length;
  if (match.length === 1) return [match.index + 1, end];
  return [match.index + 1, end, ...match.slice(1)];
}

/** The 0-based offset at which a search begins. */
function start(subject: string, init: LuaValue, name: string): number {
  const from = position(checkInteger(init, 3, name, 3), subject.length) - 1;
  return from < 0 ? 0 : Math.min(from, subject.length);
}

/** The captures of a match, or the whole match if there are none. */
function captures(match: Match): LuaResult {
  if (match.length <= 2) return match[match.length - 1];
  return match.slice(1);
}

function match(s: LuaValue, pattern: LuaValue, init?: LuaValue): LuaResult {
  const subject = checkString(s, 1, 'match', arguments.length);
  const compiled = patternOf(checkString(pattern, 2, 'match', arguments.length));
  const found = compiled.exec(subject, init === undefined ? 0 : start(subject, init, 'match'));
  return found === null ? undefined : captures(found);
}

function gmatch(s: LuaValue, pattern: LuaValue): LuaResult {
  const subject = checkString(s, 1, 'gmatch', arguments.length);
  const source = checkString(pattern, 2, 'gmatch', arguments.length);
  // In gmatch, a leading ^ is a literal character.
  const compiled = patternOf(source[0] === '^' ? `%${source}` : source);
  let from = 0;
  return () => {
    if (from > subject.length) return undefined;
    const found = compiled.exec(subject, from);
    if (found === null) {
      from = subject.length + 1;
      return undefined;
    }
    const { length } = found[0] as string;
    from = found.index + (length === 0 ? 1 : length);
    return captures(found);
  };
}

function gsub(s: LuaValue, pattern: LuaValue, replacement: LuaValue, n?: LuaValue): LuaResult {
  const subject = checkString(s, 1, 'gsub', arguments.length);
  const compiled = patternOf(checkString(pattern, 2, 'gsub', arguments.length));
  const most = n === undefined ? Infinity : checkInt(n, 4, 'gsub', 4);
  const text = toText(replacement);
  let replace: ((match: Match) => LuaValue) | undefined;
  if (text === undefined) {
    if (typeof replacement === 'function') replace = byFunction(replacement);
    else if (replacement instanceof LuaTable)
      replace = (found) => index(replacement, found.length > 1 ? found[1] : found[0]);
    else argumentError(3, 'gsub', 'string/function/table expected');
  } else if (text.includes('%')) {
    replace = byTemplate(text);
  }
  if (replace === undefined && n === undefined && (subject.length + 1) * (text!.length + 1) <= 2 * AT_ONCE) {
    const replaced = compiled.replaceAll(subject, text!);
    if (replaced !== undefined) return replaced;
  }
  const result = new LongText();
  let copied = 0;
  let from = 0;
  let count = 0;
  while (count < most && from <= subject.length) {
    const found = compiled.exec(subject, from);
    if (found === null) break;
    count++;
    const whole = found[0] as string;
    const end = found.index + whole.length;
    let value = text as LuaValue;
    if (replace !== undefined) {
      value = replace(found);
      if (value === undefined || value === false) value = whole;
      else if (typeof value !== 'string')
        value = toText(value) ?? raise(`invalid replacement value (a ${typeName(value)})`);
    }
    if (found.index > copied) result.add(subject.slice(copied, found.index));
    result.add(value as string);
    copied = end;
    from = whole.length === 0 ? end + 1 : end;
    if (compiled.anchored) break;
  }
  if (count === 0) return [subject, 0];
  result.add(subject.slice(copied));
  return [result.toString(), count];
}

function byFunction(replacement: LuaFunction): (match: Match) => LuaValue {
  return (found) =>
    first(found.length <= 2 ? replacement(found[found.length - 1]) : replacement(...found.slice(1)));
}

/** Expands a replacement string: %1 is a capture, %0 the whole match, and % escapes any other character. */
function byTemplate(template: string): (match: Match) => string {
  return (found) => {
    let text = '';
    let from = 0;
    for (;;) {
      const percent = template.indexOf('%', from);
      if (percent < 0) return text + template.slice(from);
      text += template.slice(from, percent);
      const code = template.charCodeAt(percent + 1);
      from = percent + 2;
      if (code >= 48 && code <= 57) {
        const index = code === 49 && found.length === 1 ? 0 : code - 48;
        if (index >= found.length) raise('invalid capture index');
        text += toText(found[index]);
      } else {
        // Lua 5.1 reads the string's terminating zero byte.
        text += percent + 1 < template.length ? template[percent + 1] : '\0';
      }
    }
  };
}

function stringFormat(source: LuaValue): LuaResult {
  return format(checkString(source, 1, 'format', arguments.length), arguments, arguments.length);
}

export function stringLibrary(): LuaTable {
  return library({
    dump,
    byte,
    char,
    find,
    format: stringFormat,
    gfind: gmatch,
    gmatch,
    gsub,
    len,
    lower,
    match,
    rep,
    reverse,
    sub,
    upper,
  });
}
