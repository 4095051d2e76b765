/** The fault injector that the persistence tests and the torture test rely on. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { FaultyDisk } from '../support/faulty-disk.js';

const PRELUDE = `
  const attempt = (call) => { try { console.log(call() ?? 'ok'); } catch (error) { console.log(error.code); } };
  const syncDirectory = () => fs.fsyncSync(fs.openSync('.'));
  const fd = fs.openSync('a', 'w');`;

let disk: FaultyDisk;
beforeEach(() => {
  disk = new FaultyDisk();
});
afterEach(() => disk.remove());

async function run(script: string): Promise<string[]> {
  const child = spawn(process.execPath, ['-e', PRELUDE + script], {
    cwd: disk.directory,
    env: { ...process.env, ...disk.env },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'close')]);
  expect(code).toBe(0);
  return output.split('\n').slice(0, -1);
}

const contents = () =>
  Object.fromEntries(
    readdirSync(disk.directory).map((name) => [name, readFileSync(join(disk.directory, name), 'latin1')]),
  );

test('a power loss keeps only synced bytes and synced directory entries', async () => {
  await run(`
    fs.writeSync(fd, 'synced'); fs.fdatasyncSync(fd); syncDirectory(); fs.writeSync(fd, ' dirty');
    fs.writeFileSync('b', 'new', { flush: true }); fs.renameSync('b', 'a');`);
  expect(contents()).toEqual({ a: 'new' });
  disk.losePower();
  expect(contents()).toEqual({ a: 'synced' });
  disk.losePower();
  expect(contents()).toEqual({ a: 'synced' });
});

test('a power loss can keep unsynced entries and a part of the tail', async () => {
  await run(`fs.writeSync(fd, '1234');`);
  disk.losePower({ entries: true, tail: 0.5 });
  expect(contents()).toEqual({ a: '12' });
});

test('a failed sync loses the dirty bytes that are not written again, although the next sync succeeds', async () => {
  const fault = disk.fail('sync', { path: 'a', once: true });
  const output = await run(`
    fs.writeSync(fd, 'abcd'); attempt(() => fs.fsyncSync(fd));
    fs.writeSync(fd, 'ef'); fs.writeSync(fd, 'A', 0); attempt(() => fs.fsyncSync(fd));`);
  expect(output).toEqual(['EIO', 'ok']);
  expect(fault.armed).toBe(false);
  expect(disk.calls()).toEqual([
    { call: 'fsync', outcome: 'failed', path: 'a', size: 4 },
    { call: 'fsync', outcome: 'ok', path: 'a', size: 6 },
  ]);
  expect(contents()).toEqual({ a: 'Abcdef' });
  disk.dropCaches();
  expect(contents()).toEqual({ a: 'A\0\0\0ef' });
});

test('a full disk gives a short write and then ENOSPC; renames and directory syncs fail by path', async () => {
  disk.fill(3);
  disk.fail('rename', { path: 'b' });
  disk.fail('directory-sync', { path: '.' });
  const output = await run(`
    attempt(() => fs.writevSync(fd, [Buffer.from('12'), Buffer.from('34')])); attempt(() => fs.writeSync(fd, '4'));
    attempt(() => fs.renameSync('a', 'b')); attempt(() => fs.renameSync('a', 'c')); attempt(syncDirectory);`);
  expect(output).toEqual(['3', 'ENOSPC', 'EIO', 'ok', 'EIO']);
  expect(contents()).toEqual({ c: '123' });
});

test('a held sync on a pool thread ends with the fault', async () => {
  const fault = disk.hold('sync', { once: true });
  const finished = run(`fs.fsync(fd, (error) => console.log(error));`);
  await expect.poll(() => disk.calls().map((call) => call.outcome)).toEqual(['held']);
  fault.end();
  expect(await finished).toEqual(['null']);
  expect(disk.calls().map((call) => call.outcome)).toEqual(['held', 'ok']);
});
