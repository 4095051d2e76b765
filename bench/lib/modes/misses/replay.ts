/** A look-aside cache: it reads each key of a trace, and stores those that are missing. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { RespClient } from '../../servers/resp.js';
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
  let writes: string[][] = [];
  for (let at = 0; at < requests.length; at += BATCH) {
    // The servers go at their own pace, so a deadline is set when it is due.
    for (const [key, stored] of storedAt) {
      if (stored + lifetime! > at) break;
      storedAt.delete(key);
      writes.push(['PEXPIRE', `key:${key}`, '1']);
    }
    const keys = requests.slice(at, at + BATCH);
    const replies = await client.pipeline([...writes, ...keys.map((key) => ['STRLEN', `key:${key}`])]);
    const missing = new Set(keys.filter((_, i) => replies[writes.length + i] === '0'));
    writes = [];
    for (const key of missing) {
      writes.push(['SET', `key:${key}`, 'x'.repeat(sizes[key]!), ...(lifetime ? ['EX', '86400'] : [])]);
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
