/** Changes only the whitespace of JSON text. Parsing and printing it would round big numbers and reorder members. */
import type { Bytes, Excerpt } from '../http/api/contract.js';
import { decodeUtf8 } from './bytes.js';

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^ \t\r\n{}[\],:"]+/g;
/** Without a limit, the size of the output would be quadratic in the nesting. */
const MAX_INDENT_LEVELS = 32;

/** The text of the bytes if they are a JSON object or array; else null. */
export function asJsonContainer(bytes: Bytes): string | null {
  const text = /^[ \t\r\n]*[[{]/.test(bytes) ? decodeUtf8(bytes) : null;
  return text !== null && jsonSyntaxError(text) === null ? text : null;
}

/** Whether the backslashes in a value are JSON's own escapes. Only the start of a truncated value can be checked. */
export function hasJsonEscapes({ bytes, length }: Excerpt): boolean {
  if (!bytes.includes('\\') || !/^[ \t\r\n[{]*"|^[ \t\r\n]*\[/.test(bytes)) return false;
  return bytes.length < length || jsonSyntaxError(decodeUtf8(bytes) ?? '') === null;
}

export function jsonSyntaxError(text: string): string | null {
  try {
    JSON.parse(text);
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

/** @param text valid JSON */
export function compactJson(text: string): string {
  return text.match(TOKEN)!.join('');
}

/** The tokens of valid JSON, with the whitespace between them as further items. */
export function indentedTokens(text: string): string[] {
  const tokens = text.match(TOKEN)!;
  const result: string[] = [];
  let depth = 0;
  for (const [i, token] of tokens.entries()) {
    const previous = tokens[i - 1];
    const opened = previous === '{' || previous === '[';
    const closes = token === '}' || token === ']';
    if (opened) depth++;
    if (closes) depth--;
    if (opened !== closes || previous === ',')
      result.push(`\n${'  '.repeat(Math.min(depth, MAX_INDENT_LEVELS))}`);
    else if (previous === ':') result.push(' ');
    result.push(token);
  }
  return result;
}

/** @param text valid JSON */
export function indentJson(text: string): string {
  return indentedTokens(text).join('');
}
