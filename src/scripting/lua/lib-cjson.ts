/** cjson: JSON for scripts, with the API and error messages of lua-cjson 2.1. */

// biome-ignore-all lint/complexity/noArguments: messages tell how many arguments there were, and rest parameters cost an array.

import { keepHiddenClasses } from './hidden-classes.js';
import { JsonDecoder } from './json-decoder.js';
import { JsonEncoder } from './json-encoder.js';
import type { JsonSettings } from './json-settings.js';
import { argumentError, checkInteger, checkString, library, NULL_POINTER, raiseDeferred } from './library.js';
import type { LuaTable } from './table.js';
import type { LuaFunction, LuaResult, LuaValue } from './value.js';

const MAX_INT = 0x7fffffff;

type Numbers = 'encodeMaxDepth' | 'decodeMaxDepth' | 'precision' | 'sparseRatio' | 'sparseSafe';
type Words = 'encodeInvalidNumbers' | 'decodeInvalidNumbers' | 'sparseConvert' | 'keepBuffer';

const DEFAULTS: Readonly<JsonSettings> = {
  encodeMaxDepth: 1000,
  decodeMaxDepth: 1000,
  precision: 14,
  encodeInvalidNumbers: 'off',
  decodeInvalidNumbers: 'on',
  sparseConvert: 'off',
  sparseRatio: 2,
  sparseSafe: 10,
  keepBuffer: 'on',
};

keepHiddenClasses(new JsonDecoder('', DEFAULTS));

/** Creates a cjson table with its own settings, which last as long as the table. */
export function cjsonLibrary(): LuaTable {
  const settings: JsonSettings = { ...DEFAULTS };
  const encoder = new JsonEncoder(settings);

  /** Stores a numeric setting if a value is given, and returns the current one. */
  const number = (
    which: Numbers,
    value: LuaValue,
    name: string,
    index: number,
    least: number,
    most: number,
  ) => {
    if (value !== undefined) {
      const wanted = checkInteger(value, index, name, index);
      if (wanted < least || wanted > most)
        argumentError(1, name, `expected integer between ${least} and ${most}`);
      settings[which] = wanted;
    }
    return settings[which];
  };

  const word = (which: Words, value: LuaValue, name: string, words: readonly string[]): LuaValue => {
    if (value !== undefined) {
      const wanted = typeof value === 'boolean' ? (value ? 'on' : 'off') : checkString(value, 1, name, 1);
      if (!words.includes(wanted)) argumentError(1, name, `invalid option '${wanted}'`);
      (settings as unknown as Record<string, string>)[which] = wanted;
    }
    const now = settings[which];
    return now === 'null' ? now : now === 'on';
  };

  /** Setters take up to `most` arguments, all optional. */
  const setter = (name: string, most: number, set: (...values: LuaValue[]) => LuaResult): LuaFunction => {
    return (...values: LuaValue[]) => {
      if (values.length > most) argumentError(most + 1, name, 'found too many arguments');
      return set(...values);
    };
  };

  const numberSetter = (name: string, which: Numbers, most: number) =>
    setter(name, 1, (value) => number(which, value, name, 1, 1, most));
  const wordSetter = (name: string, which: Words, words: readonly string[]) =>
    setter(name, 1, (value) => word(which, value, name, words));

  function encode(value: LuaValue): LuaResult {
    if (arguments.length !== 1) argumentError(1, 'encode', 'expected 1 argument');
    try {
      return encoder.encode(value);
    } catch (error) {
      return raiseDeferred(error);
    }
  }

  function decode(text: LuaValue): LuaResult {
    if (arguments.length !== 1) argumentError(1, 'decode', 'expected 1 argument');
    const json = checkString(text, 1, 'decode', 1);
    try {
      return new JsonDecoder(json, settings).decode();
    } catch (error) {
      return raiseDeferred(error);
    }
  }

  return library({
    _NAME: 'cjson',
    _VERSION: '2.1.0',
    null: NULL_POINTER,
    new: cjsonLibrary,
    encode,
    decode,
    encode_max_depth: numberSetter('encode_max_depth', 'encodeMaxDepth', MAX_INT),
    decode_max_depth: numberSetter('decode_max_depth', 'decodeMaxDepth', MAX_INT),
    encode_number_precision: numberSetter('encode_number_precision', 'precision', 14),
    encode_invalid_numbers: wordSetter('encode_invalid_numbers', 'encodeInvalidNumbers', [
      'off',
      'on',
      'null',
    ]),
    decode_invalid_numbers: wordSetter('decode_invalid_numbers', 'decodeInvalidNumbers', ['off', 'on']),
    encode_keep_buffer: wordSetter('encode_keep_buffer', 'keepBuffer', ['off', 'on']),
    encode_sparse_array: setter('encode_sparse_array', 3, (convert, ratio, safe) => [
      word('sparseConvert', convert, 'encode_sparse_array', ['off', 'on']),
      number('sparseRatio', ratio, 'encode_sparse_array', 2, 0, MAX_INT),
      number('sparseSafe', safe, 'encode_sparse_array', 3, 0, MAX_INT),
    ]),
  });
}
