/** The undo copy after an interrupted restore, and when standard output has failed. */
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { undoRestore } from '../support/backup.js';
import { run, startFollowing, startServer, startTool } from '../support/moving.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../support/tool-process.js';

test('the undo does not mix a value with the part that an interrupted restore has left', async () => {
  const source = await startServer('Kvasir');
  const { client, address } = await startServer('Kvasir', '--proto-max-bulk-len', '1mb');
  await run(client, 'DEBUG POPULATE 1 other');
  for (let i = 0; i < 100; i++)
    await client.send('HSET', 'large', i, crypto.getRandomValues(Buffer.alloc(6000)));
  const before = await client.send('DEBUG', 'DIGEST');
  await run(client, 'HSET large:kvasir-restoring-0 stale 1');
  const tool = await startFollowing('--flush', source.address, address);
  tool.child.kill('SIGKILL');
  await undoRestore((await tool.ended).output);
  expect(await client.send('DEBUG', 'DIGEST')).toBe(before);
});

test.each(['> /dev/full', '| true'])('the copy is named on standard error after %s', async (redirection) => {
  const source = await startServer('Kvasir');
  const target = await startServer('Kvasir');
  await run(target.client, 'SET own old');
  const words = ['import', '--flush', '--no-follow', source.address, target.address];
  const { stderr } = await new ToolProcess(['sh', '-c', `"$@" ${redirection}`, 'sh', ...KVASIR, ...words], {
    TMPDIR: temporaryDirectory(),
  }).finish();
  expect(stderr).toMatch(/^ {2}kvasir backup restore \S+kvasir-undo-/m);
});

/** Runs `import --flush` as "$@" of a shell script. The target has the key `own`. */
async function importInShell(script: string) {
  const source = await startServer('Kvasir');
  const { client, address } = await startServer('Kvasir');
  await run(client, 'SET own old');
  const TMPDIR = temporaryDirectory();
  const words = ['import', '--flush', '--no-follow', source.address, address];
  const tool = new ToolProcess(['sh', '-c', script, 'sh', ...KVASIR, ...words], { TMPDIR });
  const copies = () => readdirSync(TMPDIR).filter((name) => name.startsWith('kvasir-undo-'));
  return { client, tool, copies, TMPDIR };
}

test.each(['> /dev/full 2>&1', '2>&1 | true'])('nothing is deleted after %s', async (redirection) => {
  const { client, tool, copies } = await importInShell(`"$@" ${redirection}`);
  await tool.finish();
  expect(await client.send('DBSIZE')).toBe(1);
  expect(copies()).toEqual([]);
});

test("nothing is deleted while the copy's name waits for a full pipe", async () => {
  const reader = 'for i in $(seq 300); do [ -e "$TMPDIR/read" ] || sleep 0.1; done; tr -d "\\0"';
  const { client, tool, copies, TMPDIR } = await importInShell(
    `{ head -c 1000000 /dev/zero & "$@"; } | { ${reader}; }`,
  );
  await expect.poll(copies, { timeout: 20_000 }).toHaveLength(1);
  await sleep(1500);
  const keys = await client.send('DBSIZE');
  writeFileSync(join(TMPDIR, 'read'), '');
  expect((await tool.finish()).stdout).toContain('The import is complete.');
  expect([keys, await client.send('DBSIZE')]).toEqual([1, 0]);
});

test.each([
  ['> /dev/full', 'old'],
  ['| true', 'old'],
  ['> /dev/full 2>&1', 'new'],
  ['2>&1 | true', 'new'],
])('backup restore names its copy or deletes nothing after %s', async (redirection, value) => {
  const source = await startServer('Kvasir');
  const { client, address } = await startServer('Kvasir');
  await run(client, 'SET own old');
  const importer = await startFollowing('--flush', source.address, address);
  importer.child.kill('SIGKILL');
  const words = /^ {2}kvasir (backup restore .*)$/m.exec((await importer.ended).output)![1]!.split(' ');
  await run(client, 'SET own new');
  const { stderr } = await new ToolProcess(['sh', '-c', `"$@" ${redirection}`, 'sh', ...KVASIR, ...words], {
    TMPDIR: temporaryDirectory(),
  }).finish();
  expect(await run(client, 'GET own')).toEqual([value]);
  expect(/^ {2}kvasir backup restore /m.test(stderr)).toBe(value === 'old');
});

test('a second import is refused where the first could not turn on import-mode', async () => {
  const [first, second, target] = await Promise.all([1, 2, 3].map(() => startServer('Kvasir')));
  await run(first.client, 'SET a 1');
  await run(target.client, 'ACL SETUSER u on >p ~* &* +@all -config');
  const url = `redis://u:p@${target.address}`;
  await startFollowing(first.address, url);
  const { code, output } = await startTool(['import', '--flush', '--no-follow', second.address, url]).ended;
  expect([code, output]).toEqual([1, expect.stringContaining('another import is running')]);
  expect(await target.client.send('GET', 'a')).toBe('1');
});

test('an import keeps the copy of one that began after it', async () => {
  const [first, second, target] = await Promise.all([1, 2, 3].map(() => startServer('Kvasir')));
  await run(first.client, 'SET a 1');
  await run(target.client, 'ACL SETUSER u on >p ~* &* +@all -client|list -config');
  const url = `redis://u:p@${target.address}`;
  const following = await startFollowing(first.address, url);
  const { output } = await startTool(['import', '--flush', '--no-follow', second.address, url]).ended;
  following.child.kill('SIGINT');
  await following.ended;
  await undoRestore(output.replace(url, target.address));
  expect(await target.client.send('GET', 'a')).toBe('1');
});
