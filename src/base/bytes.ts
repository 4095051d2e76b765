// Configuration text is bytes, carried as latin1 strings: one UTF-16 unit per byte, so that a password or a path in
// any encoding survives CONFIG SET, CONFIG GET and CONFIG REWRITE unchanged.

/** The bytes of a latin1 string, for file system calls. */
export function toPath(bytes: string): Buffer {
  return Buffer.from(bytes, 'latin1');
}

/** Converts a JavaScript string (a process argument, a working directory) to its UTF-8 bytes as a latin1 string. */
export function fromUtf8(text: string): string {
  return Buffer.from(text, 'utf8').toString('latin1');
}

export function toUtf8(bytes: string): string {
  return Buffer.from(bytes, 'latin1').toString('utf8');
}

/** Truncates at the first NUL, as C does. */
export function cString(bytes: string): string {
  const end = bytes.indexOf('\0');
  return end < 0 ? bytes : bytes.slice(0, end);
}

/**
 * Replaces each byte in `from` with the byte at the same index in `to`. Used instead of String.replace(), which aborts the
 * process on a string with hundreds of millions of matches.
 */
class ByteMap {
  readonly #table = Uint8Array.from({ length: 256 }, (_, byte) => byte);

  /** `present` matches any of the bytes in `from`. */
  constructor(
    private readonly present: RegExp,
    from: string,
    to: string,
  ) {
    for (let i = 0; i < from.length; i++) this.#table[from.charCodeAt(i)] = to.charCodeAt(i);
  }

  apply(text: string): string {
    if (!this.present.test(text)) return text;
    const bytes = Buffer.from(text, 'latin1');
    for (let i = 0; i < bytes.length; i++) bytes[i] = this.#table[bytes[i]!]!;
    return bytes.toString('latin1');
  }
}

const NOT_ASCII = /[\x80-\uffff]/;
const UPPER = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ';
const LOWER = UPPER.toLowerCase();
const TO_LOWER = new ByteMap(/[A-Z]/, UPPER, LOWER);
const TO_UPPER = new ByteMap(/[a-z]/, LOWER, UPPER);
const TO_ONE_LINE = new ByteMap(/[\r\n]/, '\r\n', '  ');

/** Lower case of the ASCII letters only, as tolower(3) in the C locale; toLowerCase would also change À to à. */
export function asciiLower(bytes: string): string {
  return NOT_ASCII.test(bytes) ? TO_LOWER.apply(bytes) : bytes.toLowerCase();
}

export function asciiUpper(bytes: string): string {
  return NOT_ASCII.test(bytes) ? TO_UPPER.apply(bytes) : bytes.toUpperCase();
}

/** Replaces CR and LF with spaces, because they would end a RESP error or status line. */
export function oneLine(bytes: string): string {
  return TO_ONE_LINE.apply(bytes);
}

/**
 * Removes `characters` from both ends. Uses loops, because a regular expression anchored at the end takes
 * quadratic time.
 */
export function trimBytes(bytes: string, characters: string): string {
  let from = 0;
  let to = bytes.length;
  while (from < to && characters.includes(bytes[from]!)) from++;
  while (from < to && characters.includes(bytes[to - 1]!)) to--;
  return bytes.slice(from, to);
}

const hexEscape = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`;
/** The chunk size for escaping, because replace() keeps a list of all its matches in memory. */
const ESCAPED_AT_ONCE = 1 << 16;

function escapeMatches(bytes: string, pattern: RegExp): string {
  // replace() with a callback is slow even without a match.
  if (bytes.search(pattern) < 0) return bytes;
  let escaped = '';
  for (let at = 0; at < bytes.length; at += ESCAPED_AT_ONCE)
    escaped += bytes.slice(at, at + ESCAPED_AT_ONCE).replace(pattern, hexEscape);
  return escaped;
}

/**
 * Writes control characters other than tab as `\xHH`, so that a value cannot end its line or send escape
 * sequences to a terminal.
 */
export function escapeControls(bytes: string): string {
  return escapeMatches(bytes, /[^\t -~\x80-\uffff]/g);
}

/** For a value in a list such as `ip=...,port=...`: also escapes the separators. */
export function escapeListValue(bytes: string): string {
  return escapeMatches(bytes, /[^ -~\x80-\uffff]|[,=]/g);
}
