/** An undo without --flush, which is printed for a target that refuses FLUSHALL and by cluster import. */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { backedUp, TestStore, undoRestore } from '../support/backup.js';
import { run, startServer, startTool } from '../support/moving.js';
import { infoField } from '../support/replication.js';
import { findValkeyServer } from '../support/valkey.js';

const names = (prefix, count) => Array.from({ length: count }, (_, i) => `${prefix}${i}`);
const fill = (client, keys, bytes) =>
  Promise.all(keys.map((key) => client.send('SET', key, randomBytes(bytes))));
const values = (client, keys) => Promise.all(keys.map((key) => client.send('GETRANGE', key, '0', '15')));
const usedMemory = async (client) => Number(await infoField(client, 'used_memory', 'memory'));

/** Restores what `write` stores over the target, whose user lacks FLUSHALL. Returns the output. */
async function overwrite(target, write) {
  const store = new TestStore();
  const source = await startServer('Kvasir', ...store.options);
  await write(source.client);
  await backedUp(source.client);
  await run(target.client, 'ACL SETUSER default -flushall');
  const { code, output } = await startTool(['backup', 'restore', store.path, target.address, '--replace'])
    .ended;
  expect(code, output).toBe(0);
  return output;
}

test('it restores more than its buffers on a full server that refuses CONFIG', async () => {
  const target = await startServer('Kvasir', '--maxmemory', '100mb');
  const keys = names('k', 1000);
  await fill(target.client, keys, 10_000);
  const own = await values(target.client, keys);
  await run(target.client, `CONFIG SET maxmemory ${(await usedMemory(target.client)) + 3_000_000}`);
  const output = await overwrite(target, (client) => fill(client, keys, 10_000));
  await fill(target.client, names('added', 400), 10_000);
  expect(await target.client.send('SET', 'more', 'v')).toMatchObject({
    message: expect.stringMatching(/^OOM/),
  });
  await run(target.client, 'ACL SETUSER default -config');
  await undoRestore(output);
  expect(await values(target.client, keys)).toEqual(own);
});

test.skipIf(findValkeyServer() === undefined)(
  'it makes room for its keys beside the added ones',
  async () => {
    const target = await startServer('Valkey', '--maxmemory', '32mb');
    const keys = names('k', 2000);
    await fill(target.client, keys, 10_000);
    const own = await values(target.client, keys);
    const output = await overwrite(target, (client) => fill(client, keys, 10));
    expect(output).toContain('needs room beside them');
    await fill(target.client, names('added', 2000), 6000);
    await undoRestore(output);
    expect(await values(target.client, keys)).toEqual(own);
  },
);

test('it raises maxmemory by little for one key', async () => {
  const target = await startServer('Kvasir', '--maxmemory', '40mb');
  await run(target.client, 'SET k own');
  const output = await overwrite(target, (client) => run(client, 'SET k new'));
  await fill(target.client, names('added', 4000), 10_000);
  const raised = Number(/Raising maxmemory .* to (\d+)/.exec(await undoRestore(output))![1]);
  expect(raised).toBeLessThan(45 << 20);
});

test.each(['+sync', '-sync'])('it deletes a key whose saved TTL has run out (%s)', async (rule) => {
  const target = await startServer('Kvasir');
  const output = await overwrite(target, async (client) => {
    await run(client, 'SET lock new');
    await run(
      target.client,
      `ACL SETUSER default ${rule}`,
      'SET k own',
      'SET lock own PX 6000',
      'SET clock v PX 6000',
    );
  });
  expect(output).toContain('Overwritten on the target: 1 key.');
  await expect.poll(() => target.client.send('EXISTS', 'clock'), { timeout: 10_000 }).toBe(0);
  await undoRestore(output);
  expect(await target.client.send('MGET', 'k', 'lock')).toEqual(['own', null]);
});
