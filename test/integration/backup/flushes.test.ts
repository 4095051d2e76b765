import { expect, test } from 'vitest';
import { backedUp, rewriteAof, startServer, TestStore } from '../../support/backup.js';
import type { RespClient } from '../../support/resp-client.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const run = (client: RespClient, text: string) =>
  client.pipeline(text.split(', ').map((command) => command.split(' ')));

const lastFlush = async (store: TestStore): Promise<string> => (await store.list())[0]!.flushes.at(-1)!.time;

test('undoing a FLUSHDB leaves the other databases, and a second flush needs --at', async () => {
  const store = new TestStore();
  const { client, address } = await startServer(store.options);
  await backedUp(client);
  await run(client, 'SET k old, SELECT 3, SET k flushed, FLUSHDB, SELECT 0, SET k new');
  await backedUp(client);
  await store.restore(address, { beforeFlush: true, replace: true, at: await lastFlush(store) });
  expect(await run(client, 'GET k, SELECT 3, GET k')).toEqual(['new', 'OK', 'flushed']);
  await run(client, 'FLUSHALL');
  await backedUp(client);
  await run(client, 'FLUSHALL, SET k since');
  const later = await backedUp(client);
  const at = await lastFlush(store);
  const options = { beforeFlush: true, flush: true };
  await expect(store.restore(address, options)).rejects.toThrow('need the time of the flush');
  await expect(store.restore(address, { ...options, at: later })).rejects.toThrow(
    'need the time of the flush',
  );
  await expect(store.restore(address, { ...options, at })).rejects.toThrow('deleted no keys');
  expect(await client.send('GET', 'k')).toBe('since');
});

test('a flush from before a crash needs --at, because a later one may not be listed', async () => {
  const store = new TestStore();
  const options = [...store.options, '--dir', temporaryDirectory()];
  const first = await startServer(options);
  await backedUp(first.client);
  await first.client.pipeline([['SET', 'k', 'old'], ['FLUSHALL']]);
  await backedUp(first.client);
  const at = await lastFlush(store);
  await first.server.kill();
  const { client, address } = await startServer(options);
  await backedUp(client);
  await expect(store.restore(address, { beforeFlush: true, replace: true })).rejects.toThrow('not listed');
  await store.restore(address, { beforeFlush: true, replace: true, at });
  expect(await client.send('GET', 'k')).toBe('old');
});

test('a flush from before a gap needs its own time, and not that of a flush in the gap', async () => {
  const store = new TestStore();
  const { client, server, address } = await startServer([...store.options, '--backup-disk-limit', '1kb']);
  await backedUp(client);
  await run(client, 'SET k old, FLUSHALL');
  await backedUp(client);
  store.setReachable(false);
  await run(client, `SET k ${'x'.repeat(2000)}, FLUSHALL, SET k since`);
  const options = { beforeFlush: true, replace: true };
  await expect(store.restore(address, options)).rejects.toThrow('not listed');
  await rewriteAof(client);
  await server.logged(/has a gap/);
  store.setReachable(true);
  const at = await backedUp(client);
  await expect(store.restore(address, options)).rejects.toThrow('not listed');
  await expect(store.restore(address, { ...options, at })).rejects.toThrow('not listed');
  expect(await client.send('GET', 'k')).toBe('since');
});

test.each(['FLUSHALL, SET between 1, FLUSHALL', 'FLUSHDB, SELECT 0, FLUSHDB'])(
  'the flushes of one second are undone together: %s',
  async (flushes) => {
    const store = new TestStore();
    const { client, address } = await startServer(store.options);
    for (let isOneSecond = false; !isOneSecond;) {
      await backedUp(client);
      const replies = await run(client, `TIME, SELECT 0, SET k 0, SELECT 1, SET k 1, ${flushes}, TIME`);
      isOneSecond = (replies[0] as string[])[0] === (replies.at(-1) as string[])[0];
    }
    await backedUp(client);
    await store.restore(address, { beforeFlush: true, at: await lastFlush(store) });
    expect(await run(client, 'SELECT 0, GET k, SELECT 1, GET k')).toEqual(['OK', '0', 'OK', '1']);
  },
);

test('--flush does not empty a target for a backup without keys', async () => {
  const store = new TestStore();
  const [source, target] = await Promise.all([startServer(store.options), startServer([])]);
  await run(source.client, 'SET k old, FLUSHALL');
  await run(target.client, 'SET k own');
  await backedUp(source.client);
  await expect(store.restore(target.address, { flush: true })).rejects.toThrow('has no keys');
  expect(await target.client.send('GET', 'k')).toBe('own');
});

test('an index that was created again gets its aliases back, unless they are in use', async () => {
  const store = new TestStore();
  const { client, address } = await startServer(store.options);
  const create = 'FT.CREATE books SCHEMA title TEXT';
  await backedUp(client);
  await run(client, `${create}, FT.ALIASADD free books, FT.ALIASADD taken books, HSET b title x`);
  await run(client, `FLUSHALL, ${create}, FT.CREATE other PREFIX 1 o SCHEMA n TEXT, FT.ALIASADD taken other`);
  await backedUp(client);
  await store.restore(address, { beforeFlush: true });
  expect(await run(client, 'FT.SEARCH free x NOCONTENT, FT.SEARCH taken x')).toEqual([[1, 'b'], [0]]);
});
