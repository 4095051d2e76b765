/** The struct library: converts between Lua values and binary records. struct-format.ts describes the formats. */

// biome-ignore-all lint/complexity/noArguments: messages tell how many arguments there were, and rest parameters cost an array.

import { detach } from '../../native/joined.js';
import { checked } from './allocation.js';
import { argumentError, checkInteger, checkString, library, MAX_STACK, raise } from './library.js';
import { type Field, PackInput, paddingBefore, parseFormat, UnpackInput } from './struct-format.js';
import type { LuaTable } from './table.js';
import type { LuaResult, LuaValue } from './value.js';

const MAX_CACHED_FORMATS = 64;
const MAX_CACHED_LENGTH = 64;
const cache = new Map<string, readonly Field[]>();

function rejectOption(option: string, caller: string): never {
  return argumentError(1, caller, `invalid format option '${option}'`);
}

function fieldsOf(format: string, caller: string): Iterable<Field> {
  const known = cache.get(format);
  if (known !== undefined) return known;
  const fields = parseFormat(format, (option) => rejectOption(option, caller));
  return format.length > MAX_CACHED_LENGTH ? fields : cacheWhenComplete(format, fields);
}

function* cacheWhenComplete(format: string, fields: Iterable<Field>): Generator<Field> {
  const seen: Field[] = [];
  for (const field of fields) {
    seen.push(field);
    yield field;
  }
  if (cache.size === MAX_CACHED_FORMATS) cache.clear();
  cache.set(detach(format), seen);
}

function pack(format: LuaValue, ...values: LuaValue[]): LuaResult {
  const input = new PackInput(values);
  let record = '';
  for (const field of fieldsOf(checkString(format, 1, 'pack', arguments.length), 'pack'))
    record += '\0'.repeat(paddingBefore(field, record.length)) + field.encode(input);
  return checked(record);
}

/** Returns the values, then the position of the first unread byte. */
function unpack(format: LuaValue, record: LuaValue, position: LuaValue = 1): LuaResult {
  const given = arguments.length;
  const text = checkString(format, 1, 'unpack', given);
  const input = new UnpackInput(
    checkString(record, 2, 'unpack', given),
    checkInteger(position, 3, 'unpack', given) - 1,
  );
  if (input.offset === -1) argumentError(3, 'unpack', 'offset must be 1 or greater');
  // The position must be inside the record even if the format has no field.
  if (text !== '' && text[0] !== '\0') input.take(0);
  for (const field of fieldsOf(text, 'unpack')) {
    if (given + input.values.length + 2 > MAX_STACK) raise('stack overflow (too many results)');
    input.offset += paddingBefore(field, input.offset);
    field.decode(input);
  }
  input.values.push(input.offset + 1);
  return input.values;
}

/** Unlike pack() and unpack(), it skips unknown letters and digits. */
function size(format: LuaValue): LuaResult {
  const fields = parseFormat(checkString(format, 1, 'size', arguments.length), (option) => {
    if (!/[a-z\d]/i.test(option)) rejectOption(option, 'size');
  });
  let total = 0;
  for (const field of fields) {
    if (typeof field.width === 'string')
      argumentError(1, 'size', `option '${field.width}' has no fixed size`);
    total += paddingBefore(field, total) + field.width;
  }
  return total;
}

export function structLibrary(): LuaTable {
  return library({ pack, size, unpack });
}
