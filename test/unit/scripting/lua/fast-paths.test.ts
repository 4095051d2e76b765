import { expect, test } from 'vitest';
import { LuaState } from '../../../../src/scripting/lua/state.js';

const state = new LuaState();

function outcome(source: string): unknown {
  try {
    return state.run(state.load(source, '@script'));
  } catch (error) {
    return error;
  }
}

test('a direct call of error reports what a stack trace does', () => {
  const calls = ["'x'", '1.5', '', 'true', "'x', 0", "'x', 1", "'x', 2", "'x', 3", "'x', {}", "\n'x'\n"];
  for (const call of calls.flatMap((args) => [`error(${args})`, `return error(${args})`])) {
    for (const use of ['f()', 'return pcall(f)', 'return coroutine.resume(coroutine.create(f))']) {
      const source = `local function f()\n${call}\nend\n${use}`;
      expect(outcome(source), source).toEqual(outcome(`local error = error ${source}`));
    }
  }
});

test('an uncaught error has its position after pcall has returned or failed', () => {
  const source = 'pcall(type, 1) pcall(pcall, error) pcall(error, {})\nerror("x", 0)';
  expect(outcome(source)).toMatchObject({ value: 'x', position: { line: 2 } });
});

test('cjson rounds decimal fractions correctly', () => {
  const decode = state.load('return cjson.decode(...)[1]', '@script');
  for (const digits of ['999999999999999999', '123456789012345678', '900719925474099301']) {
    for (let length = 1; length <= digits.length; length++) {
      for (let point = 0; point <= length; point++) {
        const text = `${digits.slice(0, point) || 0}.${digits.slice(point, length)}`;
        expect(state.run(decode, [`[${text}]`]), text).toEqual([Number(text)]);
      }
    }
  }
});

const recode = state.load('return cjson.encode(cjson.decode(...))', '@script');

function expectRoundTrip(value: unknown): void {
  const text = JSON.stringify(value);
  expect(state.run(recode, [text])).toEqual([text]);
}

test.each([1, 16, 17, 32, 33, 600])('cjson keeps the names and order of %i members', (length) => {
  const items = Array.from({ length }, (_, i) => [i, { [`${'n'.repeat(i % 15)}\n`]: [-i] }]);
  expectRoundTrip([items, Object.fromEntries(items.map((item, i) => [`${i}n${'n'.repeat(i % 15)}`, item]))]);
});

test("cjson writes each kind of value across the end of the encoder's buffer", () => {
  for (const value of [2 ** 31 - 1, 2 ** 31, -1.5, false, 'é'.repeat(33), '\x01'.repeat(33)])
    for (let length = 16_170; length < 16_390; length++) expectRoundTrip(['x'.repeat(length), value]);
});

test('cjson rounds integers to its precision', () => {
  const source =
    'local j = cjson.new() j.encode_number_precision(9) return j.encode({123456789, 1234567891})';
  expect(outcome(source)).toEqual(['[123456789,1.23456789e+09]']);
});
