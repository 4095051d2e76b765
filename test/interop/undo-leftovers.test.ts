/** The undo copy after an interrupted restore, and when standard output has failed. */
import { expect, test } from 'vitest';
import { undoRestore } from '../support/backup.js';
import { run, startFollowing, startServer } from '../support/moving.js';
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
