/** Servers that use one directory, at once or in turn, each keep their own data. */
import { chmodSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { temporaryDirectory } from '../../support/tool-process.js';
import { UNPRIVILEGED } from '../../support/unprivileged.js';

const PLAIN = ['--save', '3600 1'];
const PROTECTED = [...PLAIN, '--enable-protected-configs', 'yes'];
/** An AOF that is not asked for. */
const IMPLIED = [...PLAIN, '--appendfsync', 'always'];
const AOF_ONLY = ['--appendonly', 'yes', '--save', ''];

async function start(dir: string, options: string[]) {
  const server = await KvasirProcess.start(dir, options);
  onTestFinished(() => server.kill());
  return { client: await server.connect(), stop: () => server.kill('SIGTERM') };
}

/** Returns the keys at the start. */
async function run(dir: string, options: string[], ...commands: string[][]) {
  const { client, stop } = await start(dir, options);
  const [keys] = await client.pipeline([['KEYS', '*'], ...commands]);
  await stop();
  return keys;
}

test("a plain look at Valkey's directory leaves the AOF to its owner", async () => {
  const [dir, owner] = [temporaryDirectory(), [...AOF_ONLY, '--dbfilename', 'app.rdb']];
  await run(dir, owner, ['SET', 'owner', '1']);
  rmSync(join(dir, 'appendonlydir', 'appendonly.aof.app.rdb.order'));
  for (const options of [PLAIN, PLAIN, owner]) expect(await run(dir, options)).toEqual(['owner']);
});

test('a server that found the AOF in use does not retire it later', async () => {
  const [dir, reader] = [temporaryDirectory(), ['--save', '']];
  const owner = await start(dir, AOF_ONLY);
  await owner.client.send('SET', 'owner', '1');
  const second = await start(dir, reader);
  await owner.stop();
  expect(await second.client.pipeline([['SET', 'second', '1'], ['SAVE']])).toEqual(['OK', 'OK']);
  await second.stop();
  expect(await run(dir, reader)).toEqual(['second']);
  expect(await run(dir, AOF_ONLY)).toEqual(['owner']);
});

test.each(['--appendfilename', '--appenddirname'])(
  'a save does not keep down a server of another %s',
  async (option) => {
    const dir = temporaryDirectory();
    const named = (name: string) => [...AOF_ONLY, option, name];
    for (const name of ['a', 'b']) await run(dir, named(name), ['SET', name, '1']);
    for (const name of ['a', 'b', 'a']) expect(await run(dir, named(name), ['SAVE'])).toEqual([name]);
  },
);

test("a server that moves into a stopped one's directory keeps that AOF, and leaves it its snapshot", async () => {
  const dir = temporaryDirectory();
  await run(dir, IMPLIED, ['SET', 'resident', '1']);
  const move = ['CONFIG', 'SET', 'dbfilename', 'moved.rdb', 'dir', dir];
  await run(temporaryDirectory(), [...IMPLIED, ...PROTECTED], ['SET', 'moved', '1'], move);
  expect(await run(dir, PLAIN)).toEqual(['resident']);
  expect(await run(dir, [...PLAIN, '--dbfilename', 'moved.rdb'])).toEqual(['moved']);
  const [kept = ''] = readdirSync(join(dir, 'unloaded'));
  expect(await run(join(dir, 'unloaded', kept), AOF_ONLY)).toEqual(['resident']);
});

test("a server that moves into a running one's directory saves at its stop", async () => {
  const dir = temporaryDirectory();
  await start(dir, PLAIN);
  const move = ['CONFIG', 'SET', 'dbfilename', 'moved.rdb', 'dir', dir];
  await run(temporaryDirectory(), PROTECTED, ['SET', 'moved', '1'], move);
  expect(await run(dir, [...PLAIN, '--dbfilename', 'moved.rdb'])).toEqual(['moved']);
});

test('a snapshot that a stop has saved under another name does not follow the AOF', async () => {
  const dir = temporaryDirectory();
  await run(dir, PROTECTED, ['SET', 'saved', '1'], ['CONFIG', 'SET', 'dbfilename', 'backup.rdb']);
  expect(await run(dir, PLAIN, ['DEL', 'saved'], ['SET', 'later', '1'])).toEqual(['saved']);
  expect(await run(dir, [...PLAIN, '--dbfilename', 'backup.rdb'])).toEqual(['saved']);
  expect(await run(dir, PLAIN)).toEqual(['later']);
});

test('after a clean stop, commands that a new setting makes invalid do not stop the start', async () => {
  const dir = temporaryDirectory();
  const used = ['SELECT 9', 'SET gone 1', 'DEL gone', 'SELECT 0', 'SET kept 1'];
  await run(dir, IMPLIED, ...used.map((line) => line.split(' ')));
  const smaller = [...PLAIN, '--databases', '1'];
  const server = await KvasirProcess.start(dir, smaller);
  onTestFinished(() => server.kill());
  await server.kill();
  expect(await run(dir, smaller)).toEqual(['kept']);
});

test('a plain server starts beside an AOF directory that it may not enter', async () => {
  const dir = temporaryDirectory();
  await run(dir, IMPLIED, ['SET', 'first', '1']);
  chmodSync(join(dir, 'appendonlydir'), 0);
  onTestFinished(() => chmodSync(join(dir, 'appendonlydir'), 0o700));
  for (const [dbfilename, keys] of Object.entries({ 'dump.rdb': ['first'], 'other.rdb': [] })) {
    const options = [...PLAIN, '--dbfilename', dbfilename];
    const server = await KvasirProcess.launch(dir, options, { wrapper: UNPRIVILEGED });
    onTestFinished(() => server.kill());
    await server.ready();
    expect(await (await server.connect()).pipeline([['KEYS', '*'], ['SAVE']])).toEqual([keys, 'OK']);
    await server.kill();
  }
});
