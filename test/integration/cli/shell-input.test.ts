/** Commands on standard input run in the database that they select, however their file was saved. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { inputLines } from '../../../src/cli/shell/input.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import type { RespClient } from '../../support/resp-client.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

let server: RunningKvasir;
let client: RespClient;
beforeAll(async () => {
  server = await startKvasir();
  client = await server.connect();
});
afterAll(() => server.kill());
beforeEach(() => client.pipeline([['FLUSHALL'], ['SELECT', 0], ['SET', 'a', 'kept']]));

const cli = (input: Buffer | string, ...options: string[]) =>
  new ToolProcess([...KVASIR, 'cli', '-p', server.port, ...options]).finish(
    Buffer.from(input).toString('latin1'),
  );

const LINES = 'SELECT 3\nDEL a\nSET b "é"\n';
const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le');
const FORMS: [string, Buffer][] = [
  ['a byte-order mark and CRLF', Buffer.from(`\ufeff${LINES.replaceAll('\n', '\r\n')}`)],
  ['concatenated marks', Buffer.from(LINES.replace(/^(?=.)/gm, '\ufeff'))],
  ['UTF-16LE', utf16(LINES)],
  ['UTF-16BE', utf16(LINES).swap16()],
  ['CR', Buffer.from(LINES.replaceAll('\n', '\r'))],
];

async function linesOf(bytes: Buffer): Promise<string[]> {
  async function* oneByOne() {
    for (const byte of bytes) yield Buffer.of(byte);
  }
  const lines: string[] = [];
  for await (const line of inputLines(oneByOne()))
    if (line !== '') lines.push(Buffer.from(line, 'latin1').toString());
  return lines;
}

test.each(FORMS)('lines with %s', async (_, bytes) => {
  expect(await linesOf(bytes)).toEqual(['SELECT 3', 'DEL a', 'SET b "é"']);
});

test('a quoted CR stays in its line', async () => {
  expect(await linesOf(Buffer.from('SET a "x\ry"'))).toEqual(['SET a "x\ry"']);
});

test.each([
  ['lines', FORMS[0]![1], []],
  ['--pipe of RESP', '\ufeff*2\r\n$6\r\nSELECT\r\n$1\r\n3\r\nDEL a\r\nSET b é\r\n', ['--pipe']],
  ['--pipe of UTF-16', utf16(LINES), ['--pipe']],
])('a leading SELECT applies: %s', async (_, input, options) => {
  expect((await cli(input, ...options)).code).toBe(0);
  const replies = await client.pipeline([
    ['GET', 'a'],
    ['SELECT', 3],
    ['STRLEN', 'b'],
  ]);
  expect(replies).toEqual(['kept', 'OK', 2]);
});

test.each(['SELECT 99', 'select 3;', 'SELECT\u00a03', 'SELECT "3'])('nothing runs after %s', async (line) => {
  expect(await cli(`${line}\nFLUSHDB\n`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('The rest was not run'),
  });
  expect(await client.send('GET', 'a')).toBe('kept');
});

test.each(['# Select the defaults', '-- SELECT 3', '// select 3', 'SELECT 0'])(
  'a failed line that would not change the database does not end the run: %s',
  async (line) => {
    await client.send('ACL', 'SETUSER', 'app', 'on', '>secret', '~*', '+@all', '-select');
    expect((await cli(`${line}\nSET a changed\n`, '--user', 'app', '-a', 'secret')).code).toBe(0);
    expect(await client.send('GET', 'a')).toBe('changed');
  },
);

test('an empty -s is ignored if -h names the server', async () => {
  expect(await cli('', '-h', '127.0.0.1', '-s', '', 'GET', 'a')).toMatchObject({ code: 0, stdout: 'kept\n' });
});

test.each(['-h', '-s'])('an empty %s does not mean this machine', async (option) => {
  expect(await cli('', option, '', 'FLUSHDB')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('is empty'),
  });
  expect(await client.send('GET', 'a')).toBe('kept');
});

test('--eval takes a script with a byte-order mark', async () => {
  const file = join(temporaryDirectory(), 'script.lua');
  writeFileSync(file, utf16('return 42\r\n'));
  expect((await cli('', '--eval', file)).stdout).toBe('42\n');
});

test('--pipe ends when the server closes the connection, although its input stays open', async () => {
  const tool = new ToolProcess([...KVASIR, 'cli', '-p', server.port, '--pipe']);
  tool.child.stdin.write('QUIT\r\n');
  expect((await tool.exited).code).toBe(1);
});
