/** Every element can be drawn, also from a table that a partial clean-up in scan order has left uneven. */
import { expect, test } from 'vitest';
import { startServer } from '../../support/moving.js';

const names = Array.from({ length: 4000 }, (_, i) => `user:${i}`);
const pairs = names.flatMap((name) => [name, '1']);
const DRAWS_EACH = 30;

test.each([
  { fill: ['SADD', 'k', ...names], scan: ['SSCAN', 'k'], remove: ['SREM', 'k'], draw: ['SRANDMEMBER', 'k'] },
  { fill: ['HSET', 'k', ...pairs], scan: ['HSCAN', 'k'], remove: ['HDEL', 'k'], draw: ['HRANDFIELD', 'k'] },
  {
    fill: ['ZADD', 'k', ...pairs.toReversed()],
    scan: ['ZSCAN', 'k'],
    remove: ['ZREM', 'k'],
    draw: ['ZRANDMEMBER', 'k'],
  },
  { fill: ['MSET', ...pairs], scan: ['SCAN'], remove: ['DEL'], draw: ['RANDOMKEY'] },
])('$draw.0 reaches all that are left', async ({ fill, scan, remove, draw }) => {
  const { client } = await startServer('Kvasir');
  await client.send(...fill);
  let left = names.length;
  for (let cursor = '0'; left > 400;) {
    const [next, found] = (await client.send(...scan, cursor, 'COUNT', 50)) as [string, string[]];
    left -= Number(await client.send(...remove, 'missing', ...found));
    cursor = next;
  }
  expect(new Set(await client.pipeline(Array(left * DRAWS_EACH).fill(draw))).size).toBe(left);
});
