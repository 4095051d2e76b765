/** A stored JavaScript library may not load as it did when it was accepted. That must cost neither the data nor the library. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { encodeRequest } from '../../../src/base/request.js';
import { cgroupOf } from '../../support/cgroup.js';
import { startKvasir } from '../../support/kvasir.js';
import { startTool } from '../../support/moving.js';
import { dumpPayload, string } from '../../support/rdb-bytes.js';
import { infoField } from '../../support/replication.js';
import { SANITIZED } from '../../support/sanitized.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const js = (topLevel = '') =>
  `#!js name=js\n${topLevel}\nserver.registerFunction('f', () => 1, { flags: ['no-writes'] })`;
const LUA =
  "#!lua name=lua\nserver.register_function{function_name = 'f', callback = function() return 2 end, flags = {'no-writes'}}";
const NOT_FOUND = { message: 'ERR Function not found' };

async function start(...options: string[]) {
  const server = await startKvasir(['--repl-diskless-sync-delay', '0', ...options]);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

/** Returns a directory whose AOF has a key, these libraries, and `more` commands. */
function aofDirectory(libraries: string[], ...more: (string | Buffer)[][]): string {
  const directory = temporaryDirectory();
  const aof = join(directory, 'appendonlydir');
  const commands = [['SET', 'k', 'v'], ...libraries.map((source) => ['FUNCTION', 'LOAD', source]), ...more];
  mkdirSync(aof);
  writeFileSync(join(aof, 'appendonly.aof.manifest'), 'file appendonly.aof.1.incr.aof seq 1 type i\n');
  writeFileSync(join(aof, 'appendonly.aof.1.incr.aof'), Buffer.concat(commands.map(encodeRequest)));
  return directory;
}

const startFromAof = (libraries: string[], ...options: string[]) =>
  start('--dir', aofDirectory(libraries), '--appendonly', 'yes', ...options);

/** Returns servers that have got the libraries from the AOF, from an RDB file and from a primary. */
async function everyArrival(...libraries: string[]) {
  const holder = await startFromAof(libraries, '--js-functions-enabled', 'no');
  await holder.client.send('SAVE');
  const [, directory] = (await holder.client.send('CONFIG', 'GET', 'dir')) as string[];
  const servers = await Promise.all([
    startFromAof(libraries),
    start('--dir', directory!),
    start('--replicaof', '127.0.0.1', `${holder.server.port}`, '--repl-diskless-load', 'swapdb'),
  ]);
  const dump = await holder.client.send('FUNCTION', 'DUMP');
  for (const { client } of servers) {
    await expect.poll(() => client.send('GET', 'k')).toBe('v');
    expect(await client.send('FUNCTION', 'DUMP')).toBe(dump);
  }
  return servers;
}

test('a library that throws is kept without functions, and can be replaced', async () => {
  const failing = js("throw new Error('expired')");
  const servers = await everyArrival(failing);
  for (const { server, client } of servers) {
    await server.logged(/Function library 'js' failed to load: .*expired/);
    expect(await client.send('FCALL_RO', 'f', 0)).toMatchObject(NOT_FOUND);
  }
  const { client } = servers[0];
  expect(await client.send('FUNCTION', 'LOAD', 'REPLACE', failing)).toMatchObject({
    message: expect.stringContaining('expired'),
  });
  await client.send('FUNCTION', 'LOAD', 'REPLACE', js());
  expect(await client.send('FCALL', 'f', 0)).toBe(1);
});

test.skipIf(SANITIZED)('a library that lacked memory at the start is loaded once it fits', async () => {
  // A stored library's growth counts from the watchdog's first check, and is refused at a later one if it exceeds 16 MB.
  // Each wait lets that thread get a core on a busy machine, and both fit into a retry's time limit.
  const wait =
    'for (let i = 0, last = 0, end = Date.now() + 100; i < 30 || last < end; ) if (last !== Date.now()) { last = Date.now(); i++; }';
  const table = js(`${wait} const table = new Uint8Array(30 << 20); ${wait} table[0] = 1;`);
  const env = cgroupOf(48 << 20);
  const server = await startKvasir(['--dir', aofDirectory([table]), '--appendonly', 'yes'], {
    env,
    nodeFlags: ['--max-old-space-size=256'],
  });
  onTestFinished(() => server.kill());
  await server.logged(/Function library 'js' failed to load: not enough memory/);
  const client = await server.connect();
  // Less than the reserve that a client's script must leave.
  const limit = Number(await infoField(client, 'used_memory_rss', 'memory')) + (50 << 20);
  writeFileSync(join(env.FAKE_CGROUP, 'memory.max'), `${limit}\n`);
  await expect.poll(() => client.send('FCALL', 'f', 0)).toBe(1);
});

test('a library may take longer than FUNCTION LOAD allows', async () => {
  for (const { client } of await everyArrival(js('for (const end = Date.now() + 600; Date.now() < end; );')))
    expect(await client.send('FCALL_RO', 'f', 0)).toBe(1);
});

test('a library that hangs inside a built-in is kept without functions', async () => {
  const { server, client } = await startFromAof([js("/^([a-z]+)+\\1$/.test('a'.repeat(60) + '!')")]);
  await server.logged(/Function library 'js' failed to load: FUNCTION LOAD timeout/);
  expect(await client.send('GET', 'k')).toBe('v');
});

test('a library may pass script-memory-limit, but not fill the heap', async () => {
  const filling = (count: number) => js(`const all = Array.from({ length: ${count} }, () => new Array(1e6))`);
  const load = async (count: number) => {
    const options = [
      '--dir',
      aofDirectory([filling(count)]),
      '--appendonly',
      'yes',
      '--script-memory-limit',
      '1mb',
    ];
    const server = await startKvasir(options, { nodeFlags: ['--max-old-space-size=128'] });
    onTestFinished(() => server.kill());
    return { server, client: await server.connect() };
  };
  expect(await (await load(8)).client.send('FCALL', 'f', 0)).toBe(1);
  const { server, client } = await load(60);
  await server.logged(/Function library 'js' failed to load: not enough memory/);
  expect(await client.send('GET', 'k')).toBe('v');
});

test('a Lua library keeps the function name that it took while JavaScript was disabled', async () => {
  const servers = await everyArrival(js(), LUA);
  for (const { client } of servers) expect(await client.send('FCALL_RO', 'f', 0)).toBe(2);
  const { client } = servers[0];
  await client.send('FUNCTION', 'DELETE', 'js');
  expect(await client.send('FCALL', 'f', 0)).toBe(2);
  expect(await client.send('FUNCTION', 'LOAD', js())).toMatchObject({
    message: 'ERR Function f already exists',
  });
});

test('FUNCTION RESTORE refuses a payload with two libraries of one name', async () => {
  const { client } = await start();
  const record = (name: string) =>
    `\xf5${string(`#!js name=js\nserver.registerFunction('${name}', () => 1)`)}`;
  expect(await client.send('FUNCTION', 'RESTORE', dumpPayload(11, record('f') + record('g')))).toMatchObject({
    message: "ERR Library 'js' already exists",
  });
  expect(await client.send('FUNCTION', 'LIST')).toEqual([]);
});

test('a replayed payload with two libraries of one name leaves the other libraries stored', async () => {
  const library = (name: string) => `#!js name=twice\nserver.registerFunction('${name}', () => 1)`;
  const payload = dumpPayload(11, `\xf5${string(library('g'))}\xf5${string(library('h'))}`);
  const directory = aofDirectory([js(), library('g')], ['FUNCTION', 'RESTORE', payload, 'REPLACE']);
  const { client } = await start('--dir', directory, '--appendonly', 'yes');
  expect(await client.send('FCALL', 'h', 0)).toBe(1);
  await client.send(
    'FUNCTION',
    'RESTORE',
    Buffer.from(`${await client.send('FUNCTION', 'DUMP')}`, 'latin1'),
    'FLUSH',
  );
  expect(await client.send('FUNCTION', 'LIST')).toHaveLength(2);
});

test('import asks whether the target can load JavaScript, not whether it has any', async () => {
  const [source, empty, disabled] = await Promise.all([
    start(),
    start(),
    startFromAof([js()], '--js-functions-enabled', 'no'),
  ]);
  await source.client.pipeline([['FUNCTION', 'LOAD', js()], ['SAVE']]);
  const file = join(source.server.directory, 'dump.rdb');
  const importTo = (port: number) => startTool(['import', file, `127.0.0.1:${port}`, '--flush']).ended;
  expect(await importTo(empty.server.port)).toMatchObject({ code: 0 });
  expect(await empty.client.send('FCALL', 'f', 0)).toBe(1);
  expect(await importTo(disabled.server.port)).toEqual({
    code: 1,
    output: expect.stringContaining('no engine'),
  });
  expect(await disabled.client.send('GET', 'k')).toBe('v');
});
