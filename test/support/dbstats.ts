/** INFO dbstats, and its comparison with DEBUG RECOUNT. */
import { expect } from 'vitest';
import { parseFields, parseInfo } from '../../src/base/info-text.js';
import type { RunningKvasir } from './kvasir.js';
import type { RespClient } from './resp-client.js';

const NO_ROW = {
  keys: 0,
  bytes: 0,
  maxmemory: 0,
  commands: 0,
  usec: 0,
  hits: 0,
  misses: 0,
  evictions: 0,
  refusals: 0,
};

export async function dbstats(client: RespClient, db: number): Promise<typeof NO_ROW> {
  const row = parseInfo(String(await client.send('INFO', 'dbstats')))[`dbstats_${db}`];
  if (row === undefined) return NO_ROW;
  return {
    ...NO_ROW,
    ...Object.fromEntries(Object.entries(parseFields(row)).map(([name, n]) => [name, Number(n)])),
  };
}

/** Checks the running totals of all databases against their data, and returns them. */
export async function expectRecountToAgree(client: RespClient): Promise<number[]> {
  const replies = await client.pipeline([['MULTI'], ['INFO', 'dbstats'], ['DEBUG', 'RECOUNT'], ['EXEC']]);
  const [info, recounted] = replies[3] as [string, number[]];
  const rows = parseInfo(info);
  expect(recounted.map((_, db) => Number(parseFields(rows[`dbstats_${db}`] ?? '').bytes ?? 0))).toEqual(
    recounted,
  );
  return recounted;
}

export async function clientInDatabase(server: RunningKvasir, db: number): Promise<RespClient> {
  const client = await server.connect();
  await client.send('SELECT', db);
  return client;
}
