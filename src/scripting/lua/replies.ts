/** Converts command replies to Lua values, and script results to replies, by Valkey's rules. */

import { oneLine } from '../../base/bytes.js';
import { formatDouble, type RespVersion } from '../../base/reply.js';
import type { ProgramReply, ReplyValue } from '../../native/scripts.js';
import { keepHiddenClasses } from './hidden-classes.js';
import { HUGE_STRING_ERROR, HugeString } from './huge-string.js';
import { TableIteration } from './iteration.js';
import { toInteger } from './library.js';
import { LongText } from './long-text.js';
import { LuaTable } from './table.js';
import type { LuaValue } from './value.js';

const fields = (name: string, value: LuaValue): LuaTable => LuaTable.ofFields([name, value]);

/**
 * Returns the table for a command's error. The error statistics have counted that error already, so the table
 * is marked not to count again if the script returns it.
 */
export function errorTable(text: string): LuaTable {
  const table = fields('err', text);
  table.setField('ignore_error_stats_update', true);
  return table;
}

/** A null reply becomes false in RESP2, since nil would end a table, and nil in RESP3. Arrays are converted in place. */
export function luaOf(reply: ReplyValue, resp: RespVersion): LuaValue {
  if (typeof reply !== 'object') return reply;
  if (reply === null) return resp === 2 ? false : undefined;
  if (Array.isArray(reply)) {
    const items = reply as LuaValue[];
    for (let i = 0; i < reply.length; i++)
      if (typeof reply[i] !== 'string') items[i] = luaOf(reply[i]!, resp);
    return new LuaTable(items);
  }
  if ('ok' in reply) return fields('ok', reply.ok);
  if ('err' in reply) return errorTable(reply.err);
  if (reply instanceof Buffer) return HugeString.of(reply);
  if ('double' in reply) return fields('double', reply.double);
  if ('bigNumber' in reply) return fields('big_number', reply.bigNumber);
  if ('verbatim' in reply) {
    const text = fields('string', reply.verbatim);
    text.setField('format', reply.format);
    return fields('verbatim_string', text);
  }
  const inner = new LuaTable();
  if ('map' in reply) {
    for (let i = 0; i < reply.map.length; i += 2) {
      const key = luaOf(reply.map[i]!, resp);
      if (key !== undefined) inner.set(key, luaOf(reply.map[i + 1]!, resp));
    }
    return fields('map', inner);
  }
  for (const member of reply.set) {
    const key = luaOf(member, resp);
    if (key !== undefined) inner.set(key, true);
  }
  return fields('set', inner);
}

/** The maximum table nesting, which matches the limit of Valkey's Lua stack. */
const MAX_LEVELS = 1990;

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;

/** The end of the previous line and the header of a bulk string. */
const bulkSeparator = (length: number): string => `\r\n$${length}\r\n`;
const SHORT_SEPARATORS = Array.from({ length: 256 }, (_, length) => bulkSeparator(length));

/** Encodes the results of scripts and functions for one client. */
export class ResultWriter {
  /** resp: the client's protocol. spoken: the protocol that the script selected with setresp(). */
  constructor(
    private readonly resp: RespVersion,
    private readonly scriptResp: RespVersion,
  ) {}

  write(value: LuaValue): ProgramReply {
    if (typeof value === 'string' || Number.isSafeInteger(value)) return value as string | number;
    if (value instanceof LuaTable && typeof value.getField('err') === 'string') {
      const counted = value.getField('ignore_error_stats_update') !== undefined;
      return { encoded: `${counted ? '!' : '-'}${oneLine(value.getField('err') as string)}\r\n` };
    }
    if (value instanceof HugeString) return value.bytes;
    if (!(value instanceof LuaTable)) return { encoded: this.#scalar(value) };
    const out = new LongText();
    this.#append(out, value, 0);
    return { encoded: out.toString() };
  }

  #null(): string {
    return this.resp === 3 ? '_\r\n' : '$-1\r\n';
  }

  #scalar(value: LuaValue): string {
    switch (typeof value) {
      case 'string':
        return bulk(value);
      case 'number':
        return `:${Number.isSafeInteger(value) ? value : BigInt(toInteger(value))}\r\n`;
      case 'boolean':
        if (this.scriptResp === 3) {
          return this.resp === 3 ? (value ? '#t\r\n' : '#f\r\n') : value ? ':1\r\n' : ':0\r\n';
        }
        return value ? ':1\r\n' : this.#null();
    }
    return value instanceof HugeString ? `-ERR ${HUGE_STRING_ERROR}\r\n` : this.#null();
  }

  #append(out: LongText, value: LuaValue, depth: number): void {
    if (!(value instanceof LuaTable)) out.add(this.#scalar(value));
    else if (depth > MAX_LEVELS) out.add('-ERR reached lua stack limit\r\n');
    else {
      const special = this.#special(value);
      if (special === null) this.#array(out, value, depth);
      else if (typeof special === 'string') out.add(special);
      else this.#members(out, special, depth, special === value.getField('map'));
    }
  }

  /**
   * Handles a table that represents another reply type. Returns its encoding, or the members of a map or set;
   * null for an ordinary table.
   */
  #special(table: LuaTable): string | LuaTable | null {
    if (table.places === 0) return null;
    const err = table.getField('err');
    if (typeof err === 'string') return `-${oneLine(err)}\r\n`;
    const ok = table.getField('ok');
    if (typeof ok === 'string') return `+${oneLine(ok)}\r\n`;
    const double = table.getField('double');
    if (typeof double === 'number') {
      return this.resp === 3 ? `,${formatDouble(double)}\r\n` : bulk(formatDouble(double));
    }
    const map = table.getField('map');
    if (map instanceof LuaTable) return map;
    const set = table.getField('set');
    if (set instanceof LuaTable) return set;
    const big = table.getField('big_number');
    if (typeof big === 'string') return this.resp === 3 ? `(${oneLine(big)}\r\n` : bulk(oneLine(big));
    const verbatim = table.getField('verbatim_string');
    return verbatim instanceof LuaTable ? this.#verbatim(verbatim) : null;
  }

  #verbatim(table: LuaTable): string | null {
    const text = table.getField('string');
    const format = table.getField('format');
    if (typeof text !== 'string' || typeof format !== 'string') return null;
    if (this.resp === 2) return bulk(text);
    return `=${text.length + 4}\r\n${format.slice(0, 3).padEnd(3)}:${text}\r\n`;
  }

  /** A map's keys and values, or a set's keys. */
  #members(out: LongText, table: LuaTable, depth: number, map: boolean): void {
    const count = table.count();
    out.add(this.resp === 3 ? `${map ? '%' : '~'}${count}\r\n` : `*${map ? count * 2 : count}\r\n`);
    for (const entry = new TableIteration(table); entry.advance();) {
      this.#append(out, entry.key, depth + 1);
      if (map) this.#append(out, entry.value, depth + 1);
    }
  }

  #array(out: LongText, table: LuaTable, depth: number): void {
    let count = table.isSequence ? table.items.length : 0;
    while (table.get(count + 1) !== undefined) count++;
    out.add(`*${count}`);
    // A fast path for leading strings, because most arrays hold nothing else. It appends only two pieces of
    // text per string.
    let i = 1;
    for (let item = table.get(i); typeof item === 'string'; item = table.get(++i)) {
      const { length } = item;
      out.add(length < SHORT_SEPARATORS.length ? SHORT_SEPARATORS[length]! : bulkSeparator(length));
      out.add(item);
    }
    out.add('\r\n');
    for (; i <= count; i++) this.#append(out, table.get(i), depth + 1);
  }
}

keepHiddenClasses(new ResultWriter(2, 2));
