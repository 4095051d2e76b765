/** Converts between byte strings and the text that people read and type. */
import type { Bytes } from '../http/api/contract.js';

/**
 * Characters that must be escaped because they are invisible or ambiguous: controls, direction overrides,
 * line separators and the backslash.
 */
const NEEDS_ESCAPE = /[\p{C}\p{Zl}\p{Zp}\\]/u;
const SHORT_ESCAPES: Readonly<Record<string, string>> = {
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\\': '\\\\',
};
const UTF8_SEQUENCE =
  /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -[\]-~]/g;
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export const hex = (byte: string): string => byte.charCodeAt(0).toString(16).padStart(2, '0');

export function encodeUtf8(text: string): Bytes {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('');
}

/** Null if the bytes are not UTF-8. */
export function decodeUtf8(bytes: Bytes): string | null {
  try {
    return decoder.decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
  } catch {
    return null;
  }
}

/** Visible UTF-8 stays text, and all else becomes an escape such as `\xff`. Characters in `keep` stay as they are. */
export function printable(bytes: Bytes, keep = ''): string {
  return bytes.replace(UTF8_SEQUENCE, (sequence) => {
    const char = decodeUtf8(sequence);
    if (char !== null && (keep.includes(char) || !NEEDS_ESCAPE.test(char))) return char;
    return SHORT_ESCAPES[sequence] ?? Array.from(sequence, (byte) => `\\x${hex(byte)}`).join('');
  });
}

function unescapeByte(sequence: string, hexDigits: string | undefined): string | undefined {
  return hexDigits
    ? String.fromCharCode(Number.parseInt(hexDigits, 16))
    : Object.keys(SHORT_ESCAPES).find((char) => SHORT_ESCAPES[char] === sequence);
}

/**
 * Converts the escapes of printable() in a glob pattern to bytes. Each byte keeps its backslash, so that the
 * pattern matches it literally.
 */
export function parsePattern(text: string): Bytes {
  return encodeUtf8(text).replace(/\\(?:x([\da-fA-F]{2})|.)/g, (match, digits?: string) => {
    const byte = unescapeByte(match, digits);
    return byte === undefined ? match : `\\${byte}`;
  });
}

/** The inverse of printable(). @throws Error for a backslash that starts no escape. */
export function parseEscapes(text: string): Bytes {
  return encodeUtf8(text).replace(/\\(?:x([\da-fA-F]{2})|.?)/gs, (match, digits?: string) => {
    const byte = unescapeByte(match, digits);
    if (byte === undefined)
      throw new Error(`${printable(match, '\\')} is not an escape. Write a backslash as \\\\.`);
    return byte;
  });
}

/**
 * Formats a command as one line: escapes unprintable bytes, and quotes arguments that are empty or contain a
 * space or a double quote.
 */
export function formatCommand(args: readonly Bytes[]): string {
  const quote = (arg: Bytes): string =>
    /^$|[ "]/.test(arg) ? `"${printable(arg).replaceAll('"', '\\"')}"` : printable(arg);
  return args.map(quote).join(' ');
}

export function hexDump(bytes: Bytes, offset: number): string {
  const lines = (bytes.match(/.{1,16}/gs) ?? []).map((row, i) => {
    const address = (offset + 16 * i).toString(16).padStart(8, '0');
    return `${address}  ${Array.from(row, hex).join(' ').padEnd(47)}  ${row.replace(/[^ -~]/g, '.')}`;
  });
  return lines.join('\n');
}
