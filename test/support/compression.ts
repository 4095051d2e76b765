import { onTestFinished } from 'vitest';
import { openAddon } from '../../src/native/addon.js';
import { startKvasir } from './kvasir.js';
import { generatedRecord } from './records.js';
import type { RespClient } from './resp-client.js';

export const CAN_COMPRESS = openAddon().compressionProblem() === '';
export const FORCED_COMPRESSION = ['--value-compression', 'dictionary', '--debug-force-compression', 'yes'];

export async function startCompressing(setting: string, ...options: string[]) {
  const common = ['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0'];
  const server = await startKvasir(['--value-compression', setting, ...common, ...options]);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

/** All keys are in the slot 3300. */
export async function storeRecords(client: RespClient, count: number, kind = 0) {
  for (let from = 0; from < count; from += 100)
    await client.pipeline(
      Array.from({ length: 100 }, (_, i) => ['SET', `{b}${from + i}`, generatedRecord(from + i, kind)]),
    );
}

/** Runs `store` without maxmemory, under which its values would stay plain. */
export async function compressedAtOnce(client: RespClient, store: () => Promise<unknown>) {
  const [, limit] = (await client.send('CONFIG', 'GET', 'maxmemory')) as string[];
  await client.send('CONFIG', 'SET', 'maxmemory', 0);
  await store();
  await client.send('CONFIG', 'SET', 'maxmemory', limit);
}
