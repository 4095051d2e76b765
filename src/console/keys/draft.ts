/** The notations in which a value is edited. Text that is not changed converts back to the same bytes. */
import type { Bytes } from '../../http/api/contract.js';
import { decodeUtf8, encodeUtf8, parseEscapes, printable } from '../bytes.js';
import { asJsonContainer, compactJson, indentJson, jsonSyntaxError } from '../json.js';

export type Notation = 'json' | 'text' | 'escaped';

export interface Draft {
  readonly notation: Notation;
  readonly text: string;
}

/** Null if a text area would hide or change some of the bytes. For example, it drops carriage returns. */
function asPlainText(bytes: Bytes): string | null {
  const text = decodeUtf8(bytes);
  return text === printable(bytes, '\n\t\\') ? text : null;
}

/** @throws Error if the bytes cannot be written in this notation. */
export function toDraft(bytes: Bytes, notation: Notation): Draft {
  if (notation === 'escaped') return { notation, text: printable(bytes) };
  const text = notation === 'text' ? asPlainText(bytes) : decodeUtf8(bytes);
  if (text === null) throw new Error('The value has binary or invisible characters, so it needs escapes.');
  return { notation, text: notation === 'json' ? indentJson(checkJson(text)) : text };
}

/** @throws Error if the text is not valid in its notation. */
export function fromDraft({ notation, text }: Draft): Bytes {
  if (notation === 'escaped') return parseEscapes(text);
  return encodeUtf8(notation === 'json' ? compactJson(checkJson(text)) : text);
}

/** JSON is saved without whitespace, so a string opens as JSON only if it is stored that way. */
export function openDraft(bytes: Bytes, isDocument: boolean): Draft {
  const json = isDocument ? decodeUtf8(bytes) : asJsonContainer(bytes);
  if (json !== null && compactJson(json) === json) return toDraft(bytes, 'json');
  return toDraft(bytes, asPlainText(bytes) === null ? 'escaped' : 'text');
}

function checkJson(text: string): string {
  const error = jsonSyntaxError(text);
  if (error !== null) throw new Error(`This is not valid JSON: ${error}`);
  return text;
}
