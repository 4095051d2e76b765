/** cmsgpack: MessagePack for scripts, with the API and error messages of lua-cmsgpack 0.4. */

// biome-ignore-all lint/complexity/noArguments: messages tell how many arguments there were, and rest parameters cost an array.

import { keepHiddenClasses } from './hidden-classes.js';
import {
  argumentError,
  checkInteger,
  checkString,
  DeferredError,
  library,
  MAX_STACK,
  raise,
  raiseDeferred,
} from './library.js';
import { encodeMessagePack } from './msgpack-encoder.js';
import { checkWrite } from './operations.js';
import { LuaTable } from './table.js';
import type { LuaResult, LuaValue } from './value.js';

/** The nesting limit of Lua's stack when decoding. */
const MAX_DEPTH = 2000;

const TOO_MANY = 'stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)';

const view = new DataView(new ArrayBuffer(8));

class Decoder {
  at: number;

  constructor(
    readonly data: string,
    from: number,
  ) {
    this.at = from;
  }

  /** Appends up to `most` decoded values. `given` is the call's argument count, for the stack limit. */
  read(values: LuaValue[], most: number, given: number): void {
    try {
      for (let i = 0; i < most && this.at < this.data.length; i++) {
        if (given + i >= MAX_STACK) throw new DeferredError(TOO_MANY);
        values.push(this.#value(1));
      }
    } catch (error) {
      raiseDeferred(error);
    }
  }

  #value(depth: number): LuaValue {
    const code = this.data.charCodeAt(this.#skip(1));
    if (code < 0x80) return code;
    if (code < 0x90) return this.#map(code & 15, depth);
    if (code < 0xa0) return this.#array(code & 15, depth);
    if (code < 0xc0) return this.#take(code & 31);
    if (code >= 0xe0) return code - 256;
    switch (code) {
      case 0xc0:
        return undefined;
      case 0xc2:
        return false;
      case 0xc3:
        return true;
      case 0xca:
        return this.#view(4).getFloat32(0);
      case 0xcb:
        return this.#view(8).getFloat64(0);
      case 0xcc:
      case 0xcd:
      case 0xce:
        return this.#length(1 << (code - 0xcc));
      case 0xcf:
        // uint64 is read as signed.
        return Number(this.#view(8).getBigInt64(0));
      case 0xd0:
        return this.#view(1).getInt8(0);
      case 0xd1:
        return this.#view(2).getInt16(0);
      case 0xd2:
        return this.#view(4).getInt32(0);
      case 0xd3:
        return Number(this.#view(8).getBigInt64(0));
      case 0xd9:
      case 0xda:
      case 0xdb:
        return this.#take(this.#length(1 << (code - 0xd9)));
      case 0xdc:
      case 0xdd:
        return this.#array(this.#length(code === 0xdc ? 2 : 4), depth);
      case 0xde:
      case 0xdf:
        return this.#map(this.#length(code === 0xde ? 2 : 4), depth);
      default:
        throw new DeferredError('Bad data format in input.');
    }
  }

  /** Returns the offset of the skipped bytes. */
  #skip(count: number): number {
    const { at } = this;
    if (at + count > this.data.length) throw new DeferredError('Missing bytes in input.');
    this.at = at + count;
    return at;
  }

  #take(count: number): string {
    return this.data.slice(this.#skip(count), this.at);
  }

  #view(size: number): DataView {
    const start = this.#skip(size);
    for (let i = 0; i < size; i++) view.setUint8(i, this.data.charCodeAt(start + i));
    return view;
  }

  /** Reads an unsigned number of 1, 2 or 4 bytes. */
  #length(size: number): number {
    let value = 0;
    for (let at = this.#skip(size); at < this.at; at++) value = value * 256 + this.data.charCodeAt(at);
    return value;
  }

  #array(length: number, depth: number): LuaTable {
    if (depth > MAX_DEPTH) throw new DeferredError('stack overflow (in function mp_decode_to_lua_array)');
    const table = new LuaTable();
    for (let i = 1; i <= length; i++) table.set(i, this.#value(depth + 1));
    return table;
  }

  #map(length: number, depth: number): LuaTable {
    if (depth > MAX_DEPTH) throw new DeferredError('stack overflow (in function mp_decode_to_lua_hash)');
    const table = new LuaTable();
    for (let i = 0; i < length; i++) {
      const key = this.#value(depth + 1);
      const value = this.#value(depth + 1);
      checkWrite(table, key);
      table.set(key, value);
    }
    return table;
  }
}

function pack(...values: LuaValue[]): LuaResult {
  if (values.length === 0) argumentError(0, 'pack', 'MessagePack pack needs input.');
  return encodeMessagePack(values);
}

function every(data: string, given: number): LuaResult {
  const values: LuaValue[] = [];
  new Decoder(data, 0).read(values, Infinity, given);
  return values;
}

function unpack(data: LuaValue): LuaResult {
  return every(checkString(data, 1, 'unpack', arguments.length), arguments.length);
}

/** Returns the next offset (-1 at the end of the data), followed by up to `limit` values read from `offset`. */
function some(data: string, limit: number, offset: number, given: number): LuaResult {
  if (offset < 0 || limit < 0)
    raise(`Invalid request to unpack with offset of ${offset | 0} and limit of ${data.length}.`);
  if (offset > data.length) raise(`Start offset ${offset | 0} greater than input length ${data.length}.`);
  if (limit === 0 && offset === 0) return every(data, given);
  const decoder = new Decoder(data, offset);
  const values: LuaValue[] = [0];
  decoder.read(values, limit, given);
  values[0] = decoder.at === data.length ? -1 : decoder.at;
  return values;
}

function unpackOne(data: LuaValue, offset?: LuaValue): LuaResult {
  const from = offset === undefined ? 0 : checkInteger(offset, 2, 'unpack_one', 2);
  return some(checkString(data, 1, 'unpack_one', arguments.length), 1, from, arguments.length);
}

function unpackLimit(data: LuaValue, limit: LuaValue, offset?: LuaValue): LuaResult {
  const most = checkInteger(limit, 2, 'unpack_limit', arguments.length);
  const from = offset === undefined ? 0 : checkInteger(offset, 3, 'unpack_limit', 3);
  return some(checkString(data, 1, 'unpack_limit', arguments.length), most, from, arguments.length);
}

export function cmsgpackLibrary(): LuaTable {
  return library({
    _NAME: 'cmsgpack',
    _VERSION: 'lua-cmsgpack 0.4.0',
    _COPYRIGHT: 'See the license of Kvasir',
    _DESCRIPTION: 'MessagePack for Lua scripts in Kvasir',
    pack,
    unpack,
    unpack_limit: unpackLimit,
    unpack_one: unpackOne,
  });
}

keepHiddenClasses(new Decoder('', 0));
