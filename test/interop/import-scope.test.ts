/** `kvasir import` deletes and overwrites no more than its arguments suggest, and changes nothing that it copies. */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { run, runImport, startFollowing, startServer } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';

const startPair = () => Promise.all([startServer('Kvasir'), startServer('Kvasir')]);

test('a URL that names database 0 keeps the import out of the other databases', async () => {
  const [source, target] = await startPair();
  await run(source.client, 'SET page 1');
  await run(target.client, 'SELECT 3', 'SET session mine');
  const [from, to] = [`redis://${source.address}`, `redis://${target.address}`];
  for (const urls of [
    [`${from}/0`, to],
    [from, `${to}/0`],
    [from, `${to}?db=0`],
  ])
    expect(await runImport(1, ...urls, '--flush', '--no-follow')).toContain(
      'the target has keys in database 3',
    );

  const following = await startFollowing(from, `${to}/0`, '--replace');
  await run(source.client, 'SELECT 3', 'SET session theirs');
  expect(await following.ended).toMatchObject({
    code: 1,
    output: expect.stringContaining('names database 0'),
  });
  expect(await runImport(1, from, `${to}/0`, '--replace')).toMatch(
    /source has keys in database 3.*Nothing was written/s,
  );
  expect(await target.client.send('GET', 'session')).toBe('mine');
});

test.skipIf(findRedisServer() === undefined)(
  "a stream that is too large for RESTORE keeps its groups' lag on Redis",
  async () => {
    const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Redis')]);
    for (let i = 1; i <= 34; i++)
      await run(source.client, ['XADD', 'events', `${i}-1`, 'body', randomBytes(1 << 20)]);
    await run(
      source.client,
      'XGROUP CREATE events read 30-1 ENTRIESREAD 30',
      'XGROUP CREATE events pending 0',
      'XREADGROUP GROUP pending worker COUNT 2 STREAMS events >',
      'XGROUP CREATE events unknown 5-1',
    );
    await runImport(0, source.address, target.address, '--scan');
    const groups = await source.client.send('XINFO', 'GROUPS', 'events');
    expect(await target.client.send('XINFO', 'GROUPS', 'events')).toEqual(groups);
  },
);

test('without --flush and --replace, a URL that names database 0 still copies every database', async () => {
  const [source, target] = await startPair();
  await run(source.client, 'SELECT 3', 'SET session theirs');
  const urls = [source, target].map(({ address }) => `redis://${address}/0`);
  expect(await runImport(0, ...urls, '--no-follow')).toContain('covers all databases');
  await run(target.client, 'SELECT 3');
  expect(await target.client.send('GET', 'session')).toBe('theirs');
});

test.each([
  [['MOVE k 3']],
  [['COPY k k DB 3']],
  [['SWAPDB 0 3']],
  [['FLUSHDB', 'SELECT 3', 'FLUSHDB', 'SET k stop']],
])('with a URL that names database 0, %j does not reach another database', async (commands) => {
  const [source, target] = await startPair();
  await run(source.client, 'SET k theirs');
  const following = await startFollowing(source.address, `redis://${target.address}/0`, '--flush');
  await run(target.client, 'SELECT 3', 'SET k mine');
  await run(source.client, ...commands);
  expect(await following.ended).toMatchObject({
    code: 1,
    output: expect.stringContaining('names database 0'),
  });
  expect(await target.client.send('GET', 'k')).toBe('mine');
  await run(target.client, 'SELECT 0');
  expect(await target.client.send('DBSIZE')).toBe(commands[0] === 'FLUSHDB' ? 0 : 1);
});

test.each(['FLUSHDB', 'SWAPDB 1 0'])("a followed %s keeps the target's own index", async (command) => {
  const [source, target] = await startPair();
  await run(source.client, 'HSET book:1 title old');
  await run(target.client, 'FT.CREATE books PREFIX 1 book: SCHEMA title TEXT');
  const following = await startFollowing(source.address, target.address);
  await run(source.client, command);
  expect(await following.ended).toMatchObject({ code: 1, output: expect.stringContaining('index "books"') });
  expect(await target.client.send('FT._LIST')).toEqual(['books']);
});
