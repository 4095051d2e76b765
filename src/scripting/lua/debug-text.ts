/** Values and replies as the debugger shows them, in Valkey's notation. */

import { formatDouble, type RespVersion } from '../../base/reply.js';
import { quote } from '../../config/quoting.js';
import type { ReplyValue } from '../../native/scripts.js';
import { numberText } from './number-text.js';
import { LuaTable } from './table.js';
import { LuaObject, type LuaValue } from './value.js';

const MAX_DEPTH = 10;
const TOO_DEEP = '<max recursion level reached! Nested table?>';

export function valueText(value: LuaValue, depth = 0): string {
  if (depth === MAX_DEPTH) return TOO_DEEP;
  if (typeof value === 'number') return numberText(value);
  if (value instanceof LuaTable) return tableText(value, depth);
  if (value instanceof LuaObject) return `"${value.type}"`;
  return typeof value === 'function' ? '"function"' : String(value ?? 'nil');
}

/** {a; b; } if the keys are 1, 2 and so on, {[key]=value; } otherwise. */
function tableText(table: LuaTable, depth: number): string {
  let list = '';
  let entries = '';
  let count = 0;
  let isList = true;
  for (let entry = table.next(undefined); entry !== undefined; entry = table.next(entry[0])) {
    const [key, value] = entry;
    if (key !== ++count) isList = false;
    const text = valueText(value, depth + 1);
    list += `${text}; `;
    entries += `[${valueText(key, depth + 1)}]=${text}; `;
  }
  return `{${isList ? list : entries}}`;
}

export function replyText(reply: ReplyValue, resp: RespVersion): string {
  if (typeof reply === 'string') return quote(reply);
  if (typeof reply === 'number') return `${reply}`;
  if (typeof reply === 'boolean') return `#${reply}`;
  if (reply === null) return resp === 3 ? '(null)' : 'NULL';
  const list = (items: readonly ReplyValue[]) => items.map((item) => replyText(item, resp));
  if (Array.isArray(reply)) return `[${list(reply).join(',')}]`;
  if (reply instanceof Buffer) return `(${reply.length} bytes)`;
  if ('ok' in reply) return quote(`+${reply.ok}`);
  if ('err' in reply) return quote(`-${reply.err}`);
  if ('double' in reply) return `(double) ${formatDouble(reply.double)}`;
  if ('bigNumber' in reply) return `(${reply.bigNumber}`;
  if ('verbatim' in reply) return quote(reply.verbatim);
  if ('set' in reply) return `~(${list(reply.set).join(',')})`;
  const pairs: string[] = [];
  const texts = list(reply.map);
  for (let i = 0; i < texts.length; i += 2) pairs.push(`${texts[i]} => ${texts[i + 1]}`);
  return `{${pairs.join(',')}}`;
}
