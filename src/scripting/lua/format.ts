/** string.format, with the printf directives of Lua 5.1. Parsed formats are cached. */

import { checked } from './allocation.js';
import { argumentError, checkNumber, checkString, raise, toInteger } from './library.js';
import { replaceCharacters } from './long-text.js';
import { exponential, fixed, general, specialText, withPoint } from './number-text.js';
import { ParseCache } from './parse-cache.js';
import type { LuaValue } from './value.js';

interface Directive {
  readonly conversion: string;
  readonly left: boolean;
  readonly plus: boolean;
  readonly space: boolean;
  readonly alternate: boolean;
  readonly zero: boolean;
  readonly width: number;
  /** -1 if not given. */
  readonly precision: number;
  /** Nothing but a percent sign and a letter. */
  readonly plain: boolean;
  /** A syntax error, raised only when formatting reaches this directive. */
  readonly deferredError: string | undefined;
}

/** Alternating texts and directives, starting with a text. */
type Format = readonly (string | Directive)[];

const formats = new ParseCache(parse);
/** No call can have more arguments than this, so the rest of a longer format is never reached. */
const MAX_PARTS = 2 ** 21;

/** args: all arguments of string.format, including the format. given: their number. */
export function format(source: string, args: ArrayLike<LuaValue>, given: number): string {
  const parsed = formats.get(source);
  let text = parsed[0] as string;
  for (let i = 1, index = 2; i < parsed.length; i += 2, index++) {
    const directive = parsed[i] as Directive;
    if (index > given) argumentError(index, 'format', 'no value');
    if (directive.deferredError !== undefined) raise(directive.deferredError);
    text += convert(directive, args[index - 1], index, given);
    text += parsed[i + 1] as string;
  }
  return checked(text);
}

function parse(source: string): Format {
  const parts: (string | Directive)[] = [];
  let text = '';
  let from = 0;
  while (parts.length < MAX_PARTS) {
    const percent = source.indexOf('%', from);
    if (percent < 0) break;
    text += source.slice(from, percent);
    if (source[percent + 1] === '%') {
      text += '%';
      from = percent + 2;
      continue;
    }
    const directive = /([-+ #0]*)(\d{0,2})(?:\.(\d{0,2}))?(.?)/sy;
    directive.lastIndex = percent + 1;
    const [whole, flags, width, precision, conversion] = directive.exec(source)!;
    let deferredError: string | undefined;
    if (flags!.length > 5) deferredError = 'invalid format (repeated flags)';
    else if (conversion! >= '0' && conversion! <= '9')
      deferredError = 'invalid format (width or precision too long)';
    else if (conversion === '' || !'cdiouxXeEfgGqs'.includes(conversion!))
      deferredError = `invalid option '%${conversion === '\0' ? '' : conversion}' to 'format'`;
    parts.push(text, {
      conversion: conversion!,
      left: flags!.includes('-'),
      plus: flags!.includes('+'),
      space: flags!.includes(' '),
      alternate: flags!.includes('#'),
      zero: flags!.includes('0'),
      width: +width!,
      precision: precision === undefined ? -1 : +precision,
      plain: whole!.length === 1,
      deferredError,
    });
    text = '';
    from = percent + 1 + whole!.length;
  }
  parts.push(text + source.slice(from));
  return parts;
}

function convert(directive: Directive, value: LuaValue, index: number, given: number): string {
  switch (directive.conversion) {
    case 's': {
      const text = checkString(value, index, 'format', given);
      // Lua appends a long string unchanged. Others go through printf, which stops at a zero byte.
      if (directive.precision < 0 && text.length >= 100) return text;
      const written = untilZero(text);
      if (directive.plain) return written;
      return pad(directive, directive.precision < 0 ? written : written.slice(0, directive.precision));
    }
    case 'd':
    case 'i':
      return decimal(directive, checkNumber(value, index, 'format', given));
    case 'q':
      return quoted(checkString(value, index, 'format', given));
    case 'c': {
      const code = checkNumber(value, index, 'format', given);
      // In C, a value outside the range of int becomes INT_MIN.
      const character = String.fromCharCode(Math.abs(code) < 2 ** 31 ? code & 255 : 0);
      return untilZero(pad(directive, character));
    }
    case 'u':
    case 'o':
    case 'x':
    case 'X':
      return unsigned(directive, checkNumber(value, index, 'format', given));
    default:
      return real(directive, checkNumber(value, index, 'format', given));
  }
}

function untilZero(text: string): string {
  const zero = text.indexOf('\0');
  return zero < 0 ? text : text.slice(0, zero);
}

function decimal(directive: Directive, value: number): string {
  const whole = toInteger(value);
  const digits =
    Math.abs(whole) > Number.MAX_SAFE_INTEGER ? `${BigInt.asIntN(64, BigInt(whole))}` : `${whole}`;
  if (directive.plain) return digits;
  const negative = digits[0] === '-';
  const size = atLeast(directive, negative ? digits.slice(1) : digits);
  return number(directive, negative, '', size, directive.precision < 0);
}

function unsigned(directive: Directive, value: number): string {
  // As in C's conversion to unsigned, a value that is too large for the signed type keeps its bits.
  const whole = Math.trunc(value);
  const bits =
    Math.abs(whole) < 2 ** 53 && whole >= 0
      ? whole
      : BigInt.asUintN(
          64,
          whole >= 2 ** 63 && whole < 2 ** 64
            ? BigInt(whole)
            : BigInt(whole >= 2 ** 64 ? 0 : toInteger(whole)),
        );
  const { conversion, alternate } = directive;
  let digits = bits.toString(conversion === 'u' ? 10 : conversion === 'o' ? 8 : 16);
  if (conversion === 'X') digits = digits.toUpperCase();
  if (directive.plain) return digits;
  let size = atLeast(directive, digits);
  if (alternate && conversion === 'o' && size[0] !== '0') size = `0${size}`;
  const prefix = alternate && bits > 0 && conversion !== 'o' && conversion !== 'u' ? `0${conversion}` : '';
  return number({ ...directive, plus: false, space: false }, false, prefix, size, directive.precision < 0);
}

/** Pads the digits with zeros to the precision. A zero with precision 0 has no digits. */
function atLeast(directive: Directive, digits: string): string {
  return directive.precision === 0 && digits === '0' ? '' : digits.padStart(directive.precision, '0');
}

function real(directive: Directive, value: number): string {
  const upper = directive.conversion < 'a';
  if (!Number.isFinite(value)) {
    const text = specialText(value);
    const negative = text[0] === '-';
    const size = negative ? text.slice(1) : text;
    return number(directive, negative, '', upper ? size.toUpperCase() : size, false);
  }
  const size = Math.abs(value);
  const precision = directive.precision < 0 ? 6 : directive.precision;
  let text: string;
  switch (directive.conversion) {
    case 'f':
      text = fixed(size, precision);
      break;
    case 'e':
    case 'E':
      text = exponential(size, precision);
      break;
    default:
      text = general(size, precision, directive.alternate);
  }
  if (directive.alternate && precision === 0 && !text.includes('.')) {
    const at = text.indexOf('e');
    text = at < 0 ? withPoint(text) : withPoint(text.slice(0, at)) + text.slice(at);
  }
  const negative = value < 0 || (value === 0 && 1 / value < 0);
  return number(directive, negative, '', upper ? text.toUpperCase() : text, true);
}

/** Adds the sign, the prefix and the padding for the field width to the digits. */
function number(
  directive: Directive,
  negative: boolean,
  prefix: string,
  digits: string,
  zeros: boolean,
): string {
  const sign = (negative ? '-' : directive.plus ? '+' : directive.space ? ' ' : '') + prefix;
  if (directive.zero && zeros && !directive.left)
    return sign + digits.padStart(directive.width - sign.length, '0');
  return pad(directive, sign + digits);
}

function pad(directive: Directive, text: string): string {
  return directive.left ? text.padEnd(directive.width) : text.padStart(directive.width);
}

/** Quotes a string as a Lua literal. */
function quoted(text: string): string {
  const escaped = replaceCharacters(text, /["\\\n\r\0]/g, (character) =>
    character === '\r' ? '\\r' : character === '\0' ? '\\000' : `\\${character}`,
  );
  return `"${escaped}"`;
}
