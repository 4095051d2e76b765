/** Who may load JavaScript, and what the standalone server gives up for it. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { type KvasirSettings, startKvasir } from '../../support/kvasir.js';
import { type RespArgument, RespError } from '../../support/resp-client.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const JS = "#!js name=js\nserver.registerFunction('f', () => 1, { flags: ['no-writes'] })";
const LUA = "#!lua name=lua\nserver.register_function('g', function() return 2 end)";

async function start(options: string[], settings?: KvasirSettings) {
  const server = await startKvasir(options, settings);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

test('by default, only administrators load JavaScript', async () => {
  const options = ['--appendonly', 'yes', '--repl-diskless-sync-delay', '0'];
  const [{ server, client }, replica] = await Promise.all([start(options), start(options)]);
  await replica.client.send('REPLICAOF', '127.0.0.1', server.port);
  await expect.poll(() => replica.client.send('INFO')).toContain('master_link_status:up');
  expect(await client.send('FUNCTION', 'LOAD', JS)).toBe('js');
  const dump = String(await client.send('FUNCTION', 'DUMP'));
  const attempts: RespArgument[][] = [
    ['FUNCTION', 'LOAD', 'REPLACE', JS.replace('#!js', '#!JS')],
    ['FUNCTION', 'RESTORE', dump, 'FLUSH'],
  ];
  const user = await server.connect();
  for (const rules of ['+@write +@scripting +@transaction', '+@all -@dangerous', '+@all -acl']) {
    await client.send('ACL', 'SETUSER', 'app', 'reset', 'on', '>secret', '~*', ...rules.split(' '));
    await user.send('AUTH', 'app', 'secret');
    const inTransaction = (await user.pipeline([['MULTI'], ...attempts, ['EXEC']])).at(-1) as unknown[];
    for (const reply of [...(await user.pipeline(attempts)), ...inTransaction])
      expect(reply instanceof RespError && reply.message).toContain('js-functions-enabled is admin');
    expect(
      await user.pipeline([
        ['FUNCTION', 'LOAD', 'REPLACE', LUA],
        ['FCALL', 'f', 0],
      ]),
    ).toEqual(['lua', 1]);
  }
  await client.send('ACL', 'SETUSER', 'app', '+acl|setuser');
  expect(await user.pipeline(attempts)).toEqual(['js', 'OK']);
  await expect.poll(() => replica.client.send('FCALL_RO', 'f', 0)).toBe(1);
  await server.restart();
  expect(await (await server.connect()).send('FCALL', 'f', 0)).toBe(1);
});

test('an administrator is recognized when rename-command has renamed ACL', async () => {
  const { client } = await start(['--js-functions-enabled', 'admin', '--rename-command', 'ACL', 'users']);
  expect(await client.send('FUNCTION', 'LOAD', JS)).toBe('js');
  await client.send('USERS', 'SETUSER', 'default', '-@admin');
  expect(await client.send('FUNCTION', 'LOAD', 'REPLACE', JS)).toMatchObject({
    message: expect.stringContaining('js-functions-enabled is admin'),
  });
});

test('a function runs the command that it names, whatever rename-command has named another', async () => {
  const { client } = await start(['--rename-command', 'APPEND', 'x,y']);
  const body = "[server.call('SET', 'k', 'a'), server.call('x,y', 'k', 'b'), server.call('GET', 'k')]";
  await client.send('FUNCTION', 'LOAD', `#!js name=js\nserver.registerFunction('f', () => ${body})`);
  expect(await client.send('FCALL', 'f', 0)).toEqual(['OK', 2, 'ab']);
});

test('no object of the standalone server compiles code, but Lua and JavaScript still load', async () => {
  const probe = join(temporaryDirectory(), 'probe.cjs');
  writeFileSync(
    probe,
    `process.on('SIGWINCH', () => {
      const samples = [Object, () => {}, async () => {}, function* () {}, async function* () {}];
      const outcomes = [Function, eval, ...samples.map((sample) => sample.constructor)].map((compile) => {
        try { compile('1'); return 'compiled' } catch (error) { return error.name }
      });
      console.log('probe:', [...new Set(outcomes)].join(), samples[2] instanceof Function);
    });`,
  );
  const { server, client } = await start([], { nodeFlags: ['--require', probe] });
  process.kill(server.pid, 'SIGWINCH');
  expect((await server.logged(/probe: (.*)\n/))[1]).toBe('EvalError true');
  expect(
    await client.pipeline([
      ['EVAL', 'return 6 * 7', 0],
      ['FUNCTION', 'LOAD', JS],
    ]),
  ).toEqual([42, 'js']);
});

test('a library with names that differ only in case can be deleted', async () => {
  const { client } = await start([]);
  await client.send('FUNCTION', 'LOAD', `${JS}; server.registerFunction('F', () => 2)`);
  expect(await client.send('FUNCTION', 'DELETE', 'js')).toBe('OK');
  expect(await client.send('FCALL', 'f', 0)).toMatchObject({ message: 'ERR Function not found' });
});

const OPEN = ['--protected-mode', 'no', '--bind', '0.0.0.0'];

test.each([
  [[], true],
  [['--protected-mode', 'no'], true],
  [['--bind', '0.0.0.0'], true],
  [OPEN, false],
  [[...OPEN, '--js-functions-enabled', 'admin'], true],
])('with the options %j, the default user loads JavaScript: %s', async (options, loads) => {
  const { client } = await start(options);
  expect(await client.send('FUNCTION', 'LOAD', JS)).toEqual(
    loads
      ? 'js'
      : expect.objectContaining({ message: expect.stringContaining('js-functions-enabled admin') }),
  );
});

test.each([
  ['CONFIG SET protected-mode no', ['--bind', '0.0.0.0']],
  ['CONFIG SET bind 0.0.0.0', ['--protected-mode', 'no']],
  ['ACL SETUSER default nopass', [...OPEN, '--requirepass', 'secret']],
])('after %s opens a server, JavaScript stays off', async (command, options) => {
  const config = join(temporaryDirectory(), 'kvasir.conf');
  writeFileSync(config, '');
  const { client } = await start(options, { config });
  await client.send('AUTH', 'default', 'secret');
  expect(await client.send('FUNCTION', 'LOAD', JS)).toBe('js');
  expect(await client.send(...command.split(' '))).toBe('OK');
  await client.send('CONFIG', 'SET', 'requirepass', 'mine');
  expect(await client.send('FUNCTION', 'LOAD', 'REPLACE', JS)).toBeInstanceOf(RespError);
  await client.send('CONFIG', 'REWRITE');
  expect(readFileSync(config, 'utf8')).toMatch(/^js-functions-enabled no$/m);
});

test('an open server keeps the JavaScript of its primary without running it', async () => {
  const primary = await start(['--repl-diskless-sync-delay', '0']);
  await primary.client.send('FUNCTION', 'LOAD', JS);
  const { server, client } = await start([...OPEN, '--replicaof', '127.0.0.1', `${primary.server.port}`]);
  await server.logged(/library 'js' is kept without functions.*js-functions-enabled admin/);
  await expect
    .poll(() => client.send('FCALL_RO', 'f', 0))
    .toMatchObject({ message: 'ERR Function not found' });
});
