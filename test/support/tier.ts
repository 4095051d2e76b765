/** Servers with a tier, and values that can be checked. */
import { createHash } from 'node:crypto';
import { onTestFinished } from 'vitest';
import { type KvasirSettings, startKvasir } from './kvasir.js';
import { infoField } from './replication.js';
import { type RespClient, RespError } from './resp-client.js';

export const MB = 2 ** 20;
/** /tmp may be a tmpfs, which a tier refuses. */
export const TIER_DIR = '/var/tmp';
const FILE = ['--tier-dir', TIER_DIR, '--tier-size', '64mb'];
/** Holds 32 MB of values in its file. */
export const SMALL_TIER = [...FILE, '--maxmemory', '8mb', '--repl-backlog-size', '64kb'];
export const FORCED_TIER = [...FILE, '--debug-force-tier', 'yes'];

export async function startTiered(options: string[] = [], settings: KvasirSettings = {}) {
  const server = await startKvasir(
    [
      ...SMALL_TIER,
      '--save',
      '',
      '--enable-debug-command',
      'yes',
      '--repl-diskless-sync-delay',
      '0',
      ...options,
    ],
    settings,
  );
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

export const figure = async (client: RespClient, name: string) => Number(await infoField(client, name));

export const valueFor = (key: string, size: number) =>
  ''.padEnd(size, createHash('sha1').update(key).digest('hex'));

/** Writes the keys `prefix0`, `prefix1` and so on, and returns the errors. */
export async function fill(
  client: RespClient,
  prefix: string,
  keys: number,
  size: number,
  ...options: (string | number)[]
) {
  const errors: string[] = [];
  for (let from = 0; from < keys; from += 100) {
    const names = Array.from({ length: Math.min(100, keys - from) }, (_, i) => `${prefix}${from + i}`);
    for (const reply of await client.pipeline(
      names.map((key) => ['SET', key, valueFor(key, size), ...options]),
    ))
      if (reply instanceof RespError) errors.push(reply.message);
  }
  return errors;
}

/** Returns the keys of `fill` whose values are wrong or missing. */
export async function wrongKeys(client: RespClient, prefix: string, keys: number, size: number) {
  const wrong: string[] = [];
  const batch = Math.ceil(100_000 / size);
  for (let from = 0; from < keys; from += batch) {
    const names = Array.from({ length: Math.min(batch, keys - from) }, (_, i) => `${prefix}${from + i}`);
    const values = await client.pipeline(names.map((key) => ['GET', key]));
    wrong.push(...names.filter((key, i) => values[i] !== valueFor(key, size)));
  }
  return wrong;
}
