/** Upstash's libraries with the test kit. */
import { Ratelimit } from '@upstash/ratelimit';
import { useServer } from 'kvasir';
import * as vitest from 'vitest';
import { upstash } from '../../support/rest.js';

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

test.each([1, 2])('the URL outlasts a test that closes the server (%i)', async () => {
  expect(await redis.incr('n')).toBe(1);
  await server.close();
});
