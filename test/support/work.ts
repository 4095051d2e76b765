/** A workload with known replies. */

import { expect } from 'vitest';
import type { RespClient } from './resp-client.js';

/**
 * Writes and reads short and long values under keys specific to `who`, with and without pipelining. Throws on
 * a wrong reply.
 */
export async function work(client: RespClient, who: number, rounds: number): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    const size = who % 10 === 0 ? 1 << 20 : who * 37 + round;
    const value = `${who}:${round}:`.padEnd(size, 'x');
    const key = `key:${who}`;
    const replies = await client.pipeline([
      ['SET', key, value],
      ['GET', key],
      ...Array.from({ length: 20 }, () => ['INCR', `count:${who}`]),
      ['STRLEN', key],
    ]);
    expect(replies[1] === value).toBe(true);
    expect(replies.slice(2, 22)).toEqual(Array.from({ length: 20 }, (_, i) => round * 21 + i + 1));
    expect(replies[22]).toBe(value.length);
    expect(await client.send('INCR', `count:${who}`)).toBe((round + 1) * 21);
  }
}
