/** Servers that share a directory. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer, type ServerOptions } from 'kvasir';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { KvasirProcess } from '../../support/kvasir-process.js';

type Embedded = ReturnType<typeof createServer>;

let dir: string;
const servers: Embedded[] = [];
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'kvasir-lock-'));
});
afterEach(async () => {
  for (const server of servers.splice(0)) await server.close({ save: false });
  rmSync(dir, { recursive: true });
});

async function listen(options: ServerOptions = {}): Promise<Embedded> {
  const server = createServer({ dir, save: '', appendonly: true, appendfsync: 'always', ...options });
  servers.push(server);
  await server.listen();
  return server;
}

const rewritten = (server: Embedded) =>
  expect.poll(() => server.call('INFO', 'persistence')).toContain('aof_rewrite_in_progress:0');

test('a second server on the same AOF is refused until the first has closed', async () => {
  const first = await listen();
  await expect(listen()).rejects.toMatchObject({
    code: 'ERR_KVASIR_LOAD',
    message: expect.stringContaining('Give each server its own dir'),
  });
  await first.call('SET', 'k', 'v');
  await first.close();
  expect(await (await listen()).call('GET', 'k')).toBe('v');
});

test('the lock holds across processes, and ends with its process', async () => {
  const first = await KvasirProcess.start(dir, ['--appendonly', 'yes']);
  try {
    const second = await KvasirProcess.launch(dir, ['--appendonly', 'yes']);
    expect(await second.exited).toBe(1);
    expect(second.log).toContain('Another server is using the append-only file');
  } finally {
    await first.kill();
  }
  await listen();
});

test('AOFs with different names share a directory', async () => {
  const names = [{}, { appendfilename: 'other.aof' }, { appenddirname: 'other' }];
  for (const [i, name] of names.entries()) await (await listen(name)).call('SET', 'k', `${i}`);
  for (const server of servers.splice(0)) await server.close();
  for (const [i, name] of names.entries()) expect(await (await listen(name)).call('GET', 'k')).toBe(`${i}`);
});

test('a server without an AOF runs beside the owner, and takes over only when the owner has let go', async () => {
  const owner = await listen();
  const other = await listen({ appendonly: false });
  await expect(other.call('CONFIG', 'SET', 'appendonly', 'yes')).rejects.toThrow('Unable to turn on AOF');
  await expect(other.call('BGREWRITEAOF')).rejects.toThrow("Can't execute an AOF background rewriting");
  await owner.call('INCR', 'n');
  await owner.call('BGREWRITEAOF');
  await rewritten(owner);
  await owner.call('CONFIG', 'SET', 'appendonly', 'no');
  await other.call('SET', 'n', 'other');
  await other.call('CONFIG', 'SET', 'appendonly', 'yes');
  await rewritten(other);
  await other.close();
  expect(await (await listen()).call('GET', 'n')).toBe('other');
});
