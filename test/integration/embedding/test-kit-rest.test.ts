/** Upstash's libraries with the test kit. */
import { Ratelimit } from '@upstash/ratelimit';
import { useServer } from 'kvasir';
import * as vitest from 'vitest';
import { restClient, upstash } from '../../support/rest.js';

const { expect, onTestFinished, test, vi } = vitest;
const server = useServer(vitest, { rest: true });
const redis = upstash(server.rest);

test.each([
  ['fixed window', Ratelimit.fixedWindow(2, '1 m')],
  ['sliding window', Ratelimit.slidingWindow(2, '1 m')],
  ['token bucket', Ratelimit.tokenBucket(2, '1 m', 2)],
])('@upstash/ratelimit: %s', async (_name, limiter) => {
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  expect(await redis.dbsize()).toBe(0);
  const limit = new Ratelimit({ redis, limiter, ephemeralCache: false, timeout: 0 });
  const take = async () => (await limit.limit('user')).success;
  expect([await take(), await take(), await take()]).toEqual([true, true, false]);
  vi.setSystemTime(Date.now() + 180_000);
  expect(await redis.keys('*')).toEqual([]);
  expect(await take()).toBe(true);
});

test('a reset comes after requests that were not awaited', async () => {
  const send = restClient(server.rest);
  const responses = Promise.all([send('/incr/a'), send('/incr/b'), send('/multi-exec', [['INCR', 'c']])]);
  await server.reset();
  expect((await responses).map(([status]) => status)).toEqual([200, 200, 200]);
  expect(await server.call('KEYS', '*')).toEqual([]);
});

test.each([1, 2])('the URL outlasts a test that closes the server (%i)', async () => {
  expect(await redis.incr('n')).toBe(1);
  await server.close();
});
