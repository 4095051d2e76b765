/** The server checks that the CPU and the kernel support a feature before it uses it. */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { SANITIZED } from '../../support/sanitized.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const CLOCK_SOURCE = '/sys/devices/system/clocksource/clocksource0/current_clocksource';
const QEMU = 'qemu-x86_64-static';

const isX64 = process.arch === 'x64';
const canMount = spawnSync('unshare', ['--mount', 'true']).status === 0;
const hasQemu = spawnSync(QEMU, ['--version']).status === 0;

test.runIf(isX64 && canMount)('the TSC is not used if the kernel has another clock source', async () => {
  const file = join(temporaryDirectory(), 'clocksource');
  writeFileSync(file, 'hpet\n');
  const wrapper = ['unshare', '--mount', 'sh', '-c', `mount --bind "$0" ${CLOCK_SOURCE} && exec "$@"`, file];
  const server = await startKvasir([], { wrapper });
  onTestFinished(() => server.kill());
  expect(server.log).toContain('monotonic clock: POSIX clock_gettime');
});

test.runIf(isX64 && hasQemu && !SANITIZED)('a CPU without SSE4.2 is refused with a message', async () => {
  const server = await KvasirProcess.launch(temporaryDirectory(), [], {
    wrapper: [QEMU, '-cpu', 'core2duo'],
  });
  onTestFinished(() => server.kill());
  expect(await server.exited).toBe(1);
  expect(server.log).toContain('Kvasir needs a CPU with SSE4.2');
});

test.runIf(canMount)('the server starts without /proc', async () => {
  const wrapper = ['unshare', '--mount', 'sh', '-c', 'mount -t tmpfs none /proc && exec "$@"', 'sh'];
  const server = await startKvasir([], { wrapper });
  onTestFinished(() => server.kill());
  const client = await server.connect();
  expect(await client.send('EVAL', 'return 1', 0)).toBe(1);
  expect(`${await client.send('INFO', 'everything')}`).toContain('used_memory:');
});
