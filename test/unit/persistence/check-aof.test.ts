import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { AofCheck } from '../../../src/persistence/check-aof.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const WITHOUT_ADDON = { checkRdb: () => expect.unreachable(), findDamage: () => -1 };
const WHOLE = '*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n';
const TORN = `${WHOLE}*2\r\n$4\r\nIN`;

test.each([
  ['a manifest with a byte-order mark', '\ufefffile first seq 1 type i\n', null],
  ['a configuration file', '# comment\r\nport 6379\n', null],
  ['an AOF whose line ends were converted', WHOLE.replaceAll('\r', '').repeat(2), null],
  ['a torn first command', '*2\r\n$4\r\nIN', ''],
  ['the zeros of a crash', '\0'.repeat(100), ''],
  ['a torn first command before zeros', `*2\r\n$4\r\nIN${'\0'.repeat(4000)}`, ''],
  ['a torn first length before zeros', `*2${'\0'.repeat(4000)}`, ''],
  ['a torn offset before zeros', `${WHOLE}#OFFSET:2${'\0'.repeat(4000)}`, WHOLE],
  ['a torn timestamp before zeros', `${WHOLE}#TS:1${'\0'.repeat(100)}`, WHOLE],
])('--fix empties only what a crash has left: %s', (_, text, left) => {
  const file = join(temporaryDirectory(), 'file');
  writeFileSync(file, text);
  const io = { out: () => {}, ask: () => 'y', ...WITHOUT_ADDON };
  expect(new AofCheck(io, { fix: true, truncateTo: null }).run(file)).toBe(left === null ? 1 : 0);
  expect(readFileSync(file, 'utf8')).toBe(left ?? text);
});

test.each([
  { later: '', status: 0, left: WHOLE },
  { later: WHOLE, status: 1, left: TORN },
])('--fix cuts a torn increment only if the later ones are empty (exit status $status)', (example) => {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-check-aof-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = (name: string) => join(directory, name);
  writeFileSync(path('first'), TORN);
  writeFileSync(path('second'), example.later);
  writeFileSync(path('manifest'), 'file first seq 1 type i\nfile second seq 2 type i\n');
  const io = { out: () => {}, ask: () => 'y', ...WITHOUT_ADDON };
  expect(new AofCheck(io, { fix: true, truncateTo: null }).run(path('manifest'))).toBe(example.status);
  expect(readFileSync(path('first'), 'latin1')).toBe(example.left);
});

test('--fix cuts a torn offset annotation, and keeps a whole one', () => {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-check-aof-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'appendonly.aof');
  const batch = `${WHOLE}#OFFSET:21\r\n`;
  const io = { out: () => {}, ask: () => 'y', ...WITHOUT_ADDON };
  for (const [text, left] of [
    [batch, batch],
    [`${batch}*2\r`, batch],
    [batch.slice(0, -3), WHOLE],
  ] as const) {
    writeFileSync(path, text);
    expect(new AofCheck(io, { fix: true, truncateTo: null }).run(path)).toBe(0);
    expect(readFileSync(path, 'latin1')).toBe(left);
  }
});

test.each(['', '#OFFSET:9\r\n'])('a timestamp before the whole log truncates nothing, after %j', (start) => {
  const path = join(temporaryDirectory(), 'appendonly.aof');
  const first = `${start}#TS:10\r\n${WHOLE}#OFFSET:30\r\n`;
  const text = `${first}#TS:20\r\n${WHOLE}`;
  const io = { out: () => {}, ask: () => 'y', ...WITHOUT_ADDON };
  const truncate = (truncateTo: number) => [
    new AofCheck(io, { fix: false, truncateTo }).run(path),
    readFileSync(path, 'latin1'),
  ];
  writeFileSync(path, text);
  expect(truncate(5)).toEqual([1, text]);
  expect(truncate(15)).toEqual([0, first]);
});

test('--fix leaves a file alone that a server has written to during the question', () => {
  const path = join(temporaryDirectory(), 'appendonly.aof');
  writeFileSync(path, TORN);
  const ask = () => {
    appendFileSync(path, 'CR\r\n$1\r\nn\r\n');
    return 'y';
  };
  const io = { out: () => {}, ask, ...WITHOUT_ADDON };
  expect(new AofCheck(io, { fix: true, truncateTo: null }).run(path)).toBe(1);
  expect(readFileSync(path, 'latin1')).toBe(WHOLE + WHOLE);
});

test('a directory gets an error message', () => {
  const lines: string[] = [];
  const io = { out: (line: string) => lines.push(line), ask: () => '', ...WITHOUT_ADDON };
  expect(new AofCheck(io, { fix: false, truncateTo: null }).run(temporaryDirectory())).toBe(1);
  expect(lines.join()).toContain('Is a directory');
});

test('counts lines and finds an open transaction, wherever a command meets the end of the buffer', () => {
  const path = join(temporaryDirectory(), 'appendonly.aof');
  const [multi, exec] = ['*1\r\n$5\r\nMulti\r\n', '*1\r\n$4\r\nexec\r\n'];
  const tail = `${WHOLE}${multi}${WHOLE}${exec}`;
  for (let before = 0; before <= tail.length; before++) {
    const length = 2 ** 20 - before - '*1\r\n$1048000\r\n\r\n'.length;
    const whole = `*1\r\n$${length}\r\n${'x'.repeat(length)}\r\n${tail}`;
    writeFileSync(path, `${whole}${multi}${WHOLE}`);
    let output = '';
    const io = { out: (text) => (output += text), ask: () => '', ...WITHOUT_ADDON };
    expect(new AofCheck(io, { fix: false, truncateTo: null }).run(path)).toBe(1);
    expect(output).toContain('Reached EOF before reading EXEC for MULTI');
    expect(output).toContain(`ok_up_to=${whole.length}, ok_up_to_line=28,`);
  }
});
