/** Encodes the reply values that scripts and functions exchange with the server. */

import { oneLine } from '../base/bytes.js';
import { formatDouble, type RespVersion } from '../base/reply.js';
import type { ReplyValue } from '../native/scripts.js';
import { LongText } from './lua/long-text.js';

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;

type Collection = Extract<ReplyValue, unknown[] | { map: unknown } | { set: unknown }>;

const isCollection = (value: ReplyValue): value is Collection =>
  typeof value === 'object' && value !== null && (Array.isArray(value) || 'map' in value || 'set' in value);

/** Long strings are not copied: the result refers to them. @throws RangeError or LuaError if it is too long for a string */
export function encodeReplyValue(value: ReplyValue, resp: RespVersion): string {
  if (!isCollection(value)) return encodeScalar(value, resp);
  const out = new LongText();
  append(out, value, resp);
  return out.toString();
}

function append(out: LongText, value: ReplyValue, resp: RespVersion): void {
  if (!isCollection(value)) {
    out.add(encodeScalar(value, resp));
    return;
  }
  const items = Array.isArray(value) ? value : 'map' in value ? value.map : value.set;
  if (resp === 2 || Array.isArray(value)) out.add(`*${items.length}\r\n`);
  else out.add('map' in value ? `%${items.length / 2}\r\n` : `~${items.length}\r\n`);
  for (const item of items) append(out, item, resp);
}

function encodeScalar(value: Exclude<ReplyValue, Collection>, resp: RespVersion): string {
  if (typeof value === 'string') return bulk(value);
  if (typeof value === 'number') return `:${value}\r\n`;
  if (value === null) return resp === 3 ? '_\r\n' : '$-1\r\n';
  if (typeof value === 'boolean')
    return resp === 3 ? (value ? '#t\r\n' : '#f\r\n') : value ? ':1\r\n' : ':0\r\n';
  if ('ok' in value) return `+${oneLine(value.ok)}\r\n`;
  if ('err' in value) return `-${oneLine(value.err)}\r\n`;
  if ('double' in value) {
    const text = formatDouble(value.double);
    return resp === 3 ? `,${text}\r\n` : bulk(text);
  }
  if ('bigNumber' in value) return resp === 3 ? `(${oneLine(value.bigNumber)}\r\n` : bulk(value.bigNumber);
  if (resp === 2) return bulk(value.verbatim);
  return `=${value.verbatim.length + 4}\r\n${value.format}:${value.verbatim}\r\n`;
}
