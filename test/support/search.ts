/** Helpers for the tests of FT.* commands. */
import { afterAll, beforeAll, beforeEach, expect } from 'vitest';
import { type RunningKvasir, startKvasir } from './kvasir.js';
import { type RespArgument, type RespClient, RespError, type RespValue } from './resp-client.js';

/** The arguments of a command that has no spaces inside them. */
export const words = (text: string) => text.split(' ');

/** The test client sends and reads strings as latin1. */
export const utf8 = (text: string) => Buffer.from(text).toString('latin1');

export const floats = (...values: number[]) => Buffer.from(Float32Array.from(values).buffer);

export function pairs(flat: RespValue | undefined): Record<string, RespValue> {
  const list = flat as RespValue[];
  return Object.fromEntries(list.flatMap((name, i) => (i % 2 === 0 ? [[String(name), list[i + 1]!]] : [])));
}

/** Sends the commands as one pipeline. None may fail. */
export async function must(
  client: RespClient,
  ...commands: (string | RespArgument[])[]
): Promise<RespValue[]> {
  const replies = await client.pipeline(commands.map((one) => (typeof one === 'string' ? words(one) : one)));
  expect(replies.filter((reply) => reply instanceof RespError)).toEqual([]);
  return replies;
}

/** The keys that a query on the index `i` finds, in the order of the reply. Checks the total too. */
export async function ranked(
  client: RespClient,
  query: string,
  ...options: RespArgument[]
): Promise<string[]> {
  const [reply] = await must(client, ['FT.SEARCH', 'i', query, 'NOCONTENT', 'LIMIT', 0, 100_000, ...options]);
  const [total, ...keys] = reply as [number, ...string[]];
  expect(total).toBe(keys.length);
  return keys;
}

/** Like ranked(), in dialect 2 and sorted. */
export async function found(
  client: RespClient,
  query: string,
  ...options: RespArgument[]
): Promise<string[]> {
  return (await ranked(client, query, 'DIALECT', 2, ...options)).sort();
}

export async function indexInfo(client: RespClient, index = 'i'): Promise<Record<string, RespValue>> {
  return pairs((await must(client, ['FT.INFO', index]))[0]);
}

export const failsWith = (text: string) => ({ message: expect.stringContaining(text) });

/** Numbers in [0, 1) from a seed. */
export function randomNumbers(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state * 48271) % 2147483647;
    return state / 2147483647;
  };
}

/** One server for the tests of a file, emptied before each. */
export function searchServer(options: string[] = []): { server: RunningKvasir; client: RespClient } {
  const fixture = {} as { server: RunningKvasir; client: RespClient };
  beforeAll(async () => {
    fixture.server = await startKvasir(['--enable-debug-command', 'yes', ...options]);
    fixture.client = await fixture.server.connect();
  });
  beforeEach(async () => {
    // Without SYNC, used_memory could still count the keys of the previous test.
    await must(fixture.client, 'SELECT 0', 'FLUSHALL SYNC');
  });
  afterAll(async () => {
    fixture.client.close();
    await fixture.server.stop();
  });
  return fixture;
}
