/** A container that is resized while the server runs. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cgroupOf } from '../../support/cgroup.js';
import { startKvasir } from '../../support/kvasir.js';
import { RespError } from '../../support/resp-client.js';
import { SANITIZED } from '../../support/sanitized.js';

const MB = 1 << 20;

/** `reads` tries a read that needs over 16 MB of working memory. */
async function start(limit: number, ...options: string[]) {
  const env = cgroupOf(limit);
  const server = await startKvasir(['--enable-debug-command', 'yes', ...options], { env });
  onTestFinished(() => server.kill());
  const client = await server.connect();
  await client.pipeline(
    Array.from({ length: 120 }, () => ['RPUSH', 'list', ...Array(1000).fill('x'.repeat(200))]),
  );
  return {
    server,
    client,
    write: (file: string, text: string | number) => writeFileSync(join(env.FAKE_CGROUP, file), `${text}\n`),
    reads: async () => !((await client.send('LRANGE', 'list', 0, -1)) instanceof RespError),
  };
}

test.skipIf(SANITIZED)('a raised limit counts at once when maxmemory is raised too', async () => {
  const { client, write, reads, server } = await start(64 * MB, '--maxmemory', '50mb');
  expect(await reads()).toBe(false);
  write('memory.max', 2048 * MB);
  await client.send('CONFIG', 'SET', 'maxmemory', '1gb');
  await server.logged(/changed from 64 MB to 2048 MB/);
  await expect.poll(reads).toBe(true);
  expect(server.log).not.toContain('The kernel will kill');
});

test.skipIf(SANITIZED)(
  'a lowered limit is noticed without a command, and a maxmemory above it gets a warning',
  async () => {
    const { write, reads, server } = await start(2048 * MB, '--maxmemory', '1gb');
    expect(await reads()).toBe(true);
    write('memory.max', 64 * MB);
    await server.logged(/maxmemory is 1024 MB, but the memory limit .* is 64 MB/);
    await expect.poll(reads).toBe(false);
  },
);

test.skipIf(SANITIZED)("the memory of the container's sockets counts", async () => {
  const { write, reads } = await start(2048 * MB);
  write('memory.stat', `anon 0\nsock ${2000 * MB}`);
  await expect.poll(reads).toBe(false);
  write('memory.stat', 'anon 0\nsock 0');
  await expect.poll(reads).toBe(true);
});
