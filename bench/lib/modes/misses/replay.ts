/** A look-aside cache: it reads each key of a trace, and stores those that are missing. */
import { setTimeout as sleep } from 'node:timers/promises';
import { encode, type RespClient } from '../../servers/resp.js';
import type { Trace } from './traces.js';

/** In percent of the requests, and of their bytes. */
export interface Misses {
  readonly requests: number;
  readonly bytes: number;
}

export const BATCH = 64;

export async function replay(client: RespClient, trace: Trace, maxBytesPerSecond: number): Promise<Misses> {
  const { requests, sizes, lifetime } = trace;
  const began = performance.now();
  const storedAt = new Map<number, number>();
  const missed = { requests: 0, bytes: 0 };
  const filler = Buffer.alloc(
    sizes.reduce((a, b) => Math.max(a, b)),
    'x',
  );
  const setEnd = Buffer.from(lifetime ? '\r\n$2\r\nEX\r\n$5\r\n86400\r\n' : '\r\n');
  /** The parts of each request. */
  let writes: Buffer[][] = [];
  for (let at = 0; at < requests.length; at += BATCH) {
    // The servers go at their own pace, so a deadline is set when it is due.
    for (const [key, stored] of storedAt) {
      if (stored + lifetime! > at) break;
      storedAt.delete(key);
      writes.push([Buffer.from(encode(['PEXPIRE', `key:${key}`, '1']))]);
    }
    const keys = requests.slice(at, at + BATCH);
    const reads = Buffer.from(keys.map((key) => `STRLEN key:${key}\r\n`).join(''));
    const replies = await client.exchange([...writes.flat(), reads], writes.length + keys.length);
    const missing = new Set(keys.filter((_, i) => replies[writes.length + i] === '0'));
    writes = [];
    for (const key of missing) {
      const name = `key:${key}`;
      const head = `*${lifetime ? 5 : 3}\r\n$3\r\nSET\r\n$${name.length}\r\n${name}\r\n$${sizes[key]}\r\n`;
      writes.push([Buffer.from(head), filler.subarray(0, sizes[key]), setEnd]);
      missed.requests++;
      missed.bytes += sizes[key]!;
      storedAt.delete(key);
      if (lifetime) storedAt.set(key, at);
    }
    const aheadMs = began + (1000 * missed.bytes) / maxBytesPerSecond - performance.now();
    if (aheadMs > 100) await sleep(aheadMs);
  }
  const allBytes = requests.reduce((sum, key) => sum + sizes[key]!, 0);
  return { requests: (100 * missed.requests) / requests.length, bytes: (100 * missed.bytes) / allBytes };
}
