/** A library that Valkey cannot load is refused by FUNCTION LOAD, but stays usable where an earlier release has stored it. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { encodeRequest } from '../../../src/base/request.js';
import { openAddon } from '../../../src/native/addon.js';
import { startKvasir } from '../../support/kvasir.js';
import { startTool } from '../../support/moving.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const library = (body: string) => `#!lua name=lib\nserver.register_function('f', function() ${body} end)`;
const WIDE = library(`return select('#', ${Array(300).fill(1)})`);

async function start(...options: string[]) {
  const server = await startKvasir(options);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

test('FUNCTION LOAD refuses it and keeps the present library', async () => {
  const { client } = await start();
  await client.send('FUNCTION', 'LOAD', library('return 1'));
  for (const [source, reason] of [
    [WIDE, 'user_function:2: function or expression too complex'],
    [library("return '\0'"), 'zero byte'],
    [`${library('')} server.register_function('F', function() end)`, 'only in case'],
    [library('').replace('\n', '\0\n'), 'zero byte'],
    [library('').replace("'f'", '1e15'), 'as a string'],
  ] as const) {
    const reply = await client.send('FUNCTION', 'LOAD', 'REPLACE', source);
    expect(reply).toMatchObject({ message: expect.stringContaining(reason) });
  }
  expect(await client.send('FCALL', 'f', 0)).toBe(1);
  expect(await client.send('EVAL', `return select('#', ${Array(300).fill(1)})`, 0)).toBe(300);
});

test('it comes through FUNCTION RESTORE, replication, an RDB file and an import', async () => {
  const { server, client } = await start('--repl-diskless-sync-delay', '0');
  expect(await client.send('FUNCTION', 'RESTORE', openAddon().libraryPayload(Buffer.from(WIDE)))).toBe('OK');
  await server.logged(/Function library 'lib': .*Valkey cannot load/);
  await client.send('SAVE');
  const copies = await Promise.all([
    start('--replicaof', '127.0.0.1', `${server.port}`),
    start('--dir', server.directory),
    start(),
  ]);
  const target = `127.0.0.1:${copies[2].server.port}`;
  const imported = await startTool(['import', join(server.directory, 'dump.rdb'), target]).ended;
  expect(imported).toMatchObject({ code: 0 });
  for (const copy of copies)
    await expect.poll(async () => `${await copy.client.send('FUNCTION', 'LIST')}`).toContain('lib');
}, 60_000);

test('it comes through a logged FUNCTION LOAD', async () => {
  const directory = temporaryDirectory();
  const folder = join(directory, 'appendonlydir');
  mkdirSync(folder);
  writeFileSync(join(folder, 'appendonly.aof.manifest'), 'file appendonly.aof.1.incr.aof seq 1 type i\n');
  writeFileSync(join(folder, 'appendonly.aof.1.incr.aof'), encodeRequest(['FUNCTION', 'LOAD', WIDE]));
  const { client } = await start('--dir', directory, '--appendonly', 'yes');
  expect(await client.send('FCALL', 'f', 0)).toBe(300);
});

test('libraries that Valkey accepts load, so that its files do', async () => {
  const { client } = await start();
  const named = (args: string) => `#!lua name=lib\nserver.register_function{${args}}`;
  const callback = 'callback = function() return 1 end';
  const readOnly = (flags: string) => named(`function_name = 'f', ${callback}, flags = {${flags}}`);
  for (const source of [
    named("Function_Name = 'f', CALLBACK = function() return 1 end, Flags = {'no-writes'}"),
    readOnly("'NO-WRITES'"),
    readOnly("'no-writes', nil, 'ignored'"),
    `${readOnly("'no-writes'")}\0 ignored`,
    `${readOnly("'no-writes'")} local a ${Array(200).fill('a')} = 1`,
  ]) {
    expect(await client.send('FUNCTION', 'LOAD', 'REPLACE', source), source).toBe('lib');
    expect(await client.send('FCALL_RO', 'f', 0)).toBe(1);
  }
});
