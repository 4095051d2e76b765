/** Users' text in the output of the tools and the console. Names arrive as latin1 bytes. */

/**
 * Characters that must be escaped because they are invisible or ambiguous: controls, direction overrides,
 * line separators and the backslash.
 */
const NEEDS_ESCAPE = /[\p{C}\p{Zl}\p{Zp}\\]/u;
export const SHORT_ESCAPES: Readonly<Record<string, string>> = {
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\\': '\\\\',
};
const UTF8_SEQUENCE =
  /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[^ -[\]-~]/g;
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export const hex = (byte: string): string => byte.charCodeAt(0).toString(16).padStart(2, '0');

/** Null if the bytes are not UTF-8. */
export function decodeUtf8(bytes: string): string | null {
  try {
    return decoder.decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
  } catch {
    return null;
  }
}

/** Visible UTF-8 stays text, and all else becomes an escape such as `\xff`. Characters in `keep` stay as they are. */
export function printable(bytes: string, keep = ''): string {
  return bytes.replace(UTF8_SEQUENCE, (sequence) => {
    const char = decodeUtf8(sequence);
    if (char !== null && (keep.includes(char) || !NEEDS_ESCAPE.test(char))) return char;
    return SHORT_ESCAPES[sequence] ?? Array.from(sequence, (byte) => `\\x${hex(byte)}`).join('');
  });
}

/** For a whole message, which may quote a server's error: it keeps its lines, but cannot control the terminal. */
export function withoutControls(text: string): string {
  return text.replace(/[^\P{Cc}\n\t]/gu, (char) => `\\x${hex(char)}`);
}

/** A path or other text as one word of a shell command. */
export function shellWord(word: string): string {
  if (/^[\w./:@+,=-]+$/.test(word)) return word;
  if (!/\p{Cc}/u.test(word)) return `'${word.replaceAll("'", "'\\''")}'`;
  const bytes = String.fromCharCode(...new TextEncoder().encode(word));
  return `$'${printable(bytes).replaceAll("'", "\\'")}'`;
}

/** At most `limit` bytes from the start, without half a UTF-8 character at the end. */
export function startOf(bytes: string, limit: number): string {
  const start = bytes.slice(0, limit);
  if (!/^[\x80-\xbf]/.test(bytes.charAt(limit))) return start;
  const split = /(?:[\xc2-\xf4]|[\xe0-\xf4][\x80-\xbf]|[\xf0-\xf4][\x80-\xbf]{2})$/.exec(start.slice(-3));
  return start.slice(0, limit - (split?.[0].length ?? 0));
}
