/** A primary and its replicas with `durable-replication`, outside a cluster. They end with the test. */
import { expect, onTestFinished } from 'vitest';
import { startKvasir } from './kvasir.js';
import { infoField } from './replication.js';
import type { RespClient } from './resp-client.js';
import { WAIT_MS } from './timeouts.js';

export const DURABLE = ['--durable-replication', 'yes', '--cluster-node-timeout', '600000'];
export const QUICK_SYNC = ['--repl-diskless-sync-delay', '0', '--save', ''];

export async function start(...options: string[]) {
  const server = await startKvasir([...QUICK_SYNC, ...options]);
  onTestFinished(() => server.kill());
  return { server, admin: await server.connect() };
}

export const shows = (client: RespClient, name: string, value: string | number) =>
  expect.poll(() => infoField(client, name), { timeout: WAIT_MS }).toBe(String(value));

export async function shard(replicaCount: number, ...options: string[]) {
  const primary = await start(...DURABLE, ...options);
  const replicas = [];
  for (let i = 0; i < replicaCount; i++)
    replicas.push(await start(...DURABLE, '--replicaof', '127.0.0.1', `${primary.server.port}`));
  await shows(primary.admin, 'durable_in_sync_replicas', replicaCount);
  const { pid } = replicas[0]!.server;
  return {
    ...primary,
    replicas,
    stall: () => process.kill(pid, 'SIGSTOP'),
    resume: () => process.kill(pid, 'SIGCONT'),
  };
}
