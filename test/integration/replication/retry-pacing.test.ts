/** Retries after lasting failures are rate-limited. A slow machine only makes the measured intervals longer. */
import { execFileSync } from 'node:child_process';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField, linked } from '../../support/replication.js';
import { SANITIZED } from '../../support/sanitized.js';

async function start(...options: string[]) {
  const server = await startKvasir(options);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

test('a replica without primaryauth tries about once a second, and links once it has the password', async () => {
  const [primary, replica] = await Promise.all([start('--repl-diskless-sync-delay', '0'), start()]);
  await primary.client.send('CONFIG', 'SET', 'requirepass', 'secret');
  await primary.client.send('CONFIG', 'RESETSTAT');
  const attempts = async () => Number(await infoField(primary.client, 'total_connections_received'));
  const began = performance.now();
  await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
  await expect.poll(attempts).toBeGreaterThan(3);
  expect(await attempts()).toBeLessThanOrEqual(3.1 + (performance.now() - began) / 1000);
  await replica.client.send('CONFIG', 'SET', 'primaryauth', 'secret');
  await linked(replica.client);
});

test.skipIf(SANITIZED)(
  'a listener without free descriptors logs once a second, and accepts when there are some',
  async () => {
    const { server, client } = await start();
    await client.send('PING');
    const limitFiles = (count: number) =>
      execFileSync('prlimit', [`--pid=${server.pid}`, `--nofile=${count}:`]);
    const errors = () => server.log.split('Accepting client connection: Too many open files').length - 1;
    const began = performance.now();
    limitFiles(3);
    const late = await server.connect();
    await expect.poll(errors).toBeGreaterThan(1);
    expect(await client.send('PING')).toBe('PONG');
    expect(errors()).toBeLessThanOrEqual(2.1 + (performance.now() - began) / 1000);
    limitFiles(1000);
    expect(await late.send('PING')).toBe('PONG');
  },
);
