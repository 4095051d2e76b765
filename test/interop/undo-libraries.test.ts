/** A function library that cannot be loaded again does not keep an undo from restoring the keys. */
import { expect, test } from 'vitest';
import { undoRestore } from '../support/backup.js';
import { run, startServer, startTool } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { temporaryDirectory } from '../support/tool-process.js';

type Started = Awaited<ReturnType<typeof startServer>>;

const JS_LIBRARY = "#!js name=lib\nserver.registerFunction('f', () => 1);";
const LUA_FUNCTION = "redis.register_function('f', function() return 1 end)";

/** Kills an import once it has overwritten the key `own`, and returns its output. */
async function importAndDie(target: Started, library?: string): Promise<string> {
  const source = await startServer('Kvasir');
  await run(target.client, 'SET own old');
  await run(source.client, 'SET own new');
  if (library !== undefined) await run(source.client, ['FUNCTION', 'LOAD', library]);
  const tool = startTool(['import', '--flush', '--replace', source.address, target.address], {
    TMPDIR: temporaryDirectory(),
  });
  await tool.printed('Ready to switch');
  tool.child.kill('SIGKILL');
  return (await tool.ended).output;
}

async function startWithStoredJavaScript(): Promise<Started> {
  const directory = temporaryDirectory();
  const first = await startServer('Kvasir', '--dir', directory);
  await run(first.client, ['FUNCTION', 'LOAD', JS_LIBRARY], 'SAVE');
  return startServer('Kvasir', '--dir', directory, '--js-functions-enabled', 'no');
}

test.skipIf(findRedisServer() === undefined).each(['+sync', '-sync'])(
  'the undo works on a Redis with a library that Kvasir refuses, with %s',
  async (permission) => {
    const target = await startServer('Redis');
    const library = `#!lua name=lib\nif redis.REDIS_VERSION_NUM < 0x070400 then error('too old') end\n${LUA_FUNCTION}`;
    await run(target.client, ['FUNCTION', 'LOAD', library], `ACL SETUSER default ${permission}`);
    await undoRestore(await importAndDie(target));
    expect(await run(target.client, 'GET own', 'FCALL f 0')).toEqual(['old', 1]);
  },
);

test('the undo works on a server that stores JavaScript, but loads none', async () => {
  const target = await startWithStoredJavaScript();
  await undoRestore(await importAndDie(target));
  expect(await target.client.send('GET', 'own')).toBe('old');
});

test('the undo restores the keys, and names an overwritten library that the server refuses', async () => {
  const target = await startWithStoredJavaScript();
  const output = await importAndDie(target, `#!lua name=lib\n${LUA_FUNCTION}`);
  await expect(undoRestore(output)).rejects.toThrow("Function library 'lib' is not restored");
  expect(await target.client.send('GET', 'own')).toBe('old');
});
