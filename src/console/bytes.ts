/** Converts between byte strings and the text that people read and type. */
import { decodeUtf8, hex, printable, SHORT_ESCAPES, startOf } from '../base/printable.js';
import type { Bytes } from '../http/api/contract.js';

export { decodeUtf8, hex, printable, startOf };

export function encodeUtf8(text: string): Bytes {
  return Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('');
}

/** The inverse of encodeUtf8(), for bytes that may not be text because they come from a URL. */
export function asTyped(bytes: Bytes): string {
  return decodeUtf8(bytes) ?? printable(bytes, '\\');
}

/** Escapes the spaces at both ends of a printable() text, which would not be seen. */
export function withVisibleEnds(text: string): string {
  const escaped = (spaces: string): string => encodeUtf8(spaces).replace(/./gs, (byte) => `\\x${hex(byte)}`);
  const start = text.length - text.trimStart().length;
  const end = Math.max(start, text.trimEnd().length);
  return escaped(text.slice(0, start)) + text.slice(start, end) + escaped(text.slice(end));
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
