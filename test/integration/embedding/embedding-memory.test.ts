/** Servers in one process account for their memory separately. */
import { expect, onTestFinished, test } from 'vitest';
import { createServer } from '../../../dist/bundle/index.js';
import { until } from '../../support/replication.js';

const MB = 2 ** 20;

async function start(options) {
  const server = createServer({ 'enable-debug-command': 'yes', ...options });
  onTestFinished(() => server.close());
  await server.listen();
  return server;
}

const info = async (server, name) =>
  Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(await server.call('INFO'))[1]);

test.each([false, true])("one server's data does not count in another (worker: %s)", async (worker) => {
  const big = await start({ worker });
  const small = await start({ maxmemory: '10mb', 'maxmemory-policy': 'allkeys-lru' });
  await small.call('SETRANGE', 'mine', 2 * MB, 'x');
  const [bigBefore, smallBefore] = [await info(big, 'used_memory'), await info(small, 'used_memory')];
  const expectSmallUnchanged = async () => {
    expect(await small.call('SET', 'more', 1)).toBe('OK');
    expect(await small.call('EXISTS', 'mine')).toBe(1);
    expect(Math.abs((await info(small, 'used_memory')) - smallBefore)).toBeLessThan(MB / 4);
    expect(await info(small, 'lazyfreed_objects')).toBe(0);
  };

  // Allocate each kind of memory: slabs, mapped tables, large objects and the script cache.
  await big.call('DEBUG', 'POPULATE', 400_000);
  await big.call('SETRANGE', 'long', 20 * MB, 'x');
  await big.call('SCRIPT', 'LOAD', `return '${'x'.repeat(MB)}'`);
  expect(await info(big, 'used_memory')).toBeGreaterThan(bigBefore + 30 * MB);
  await expectSmallUnchanged();

  await big.call('SCRIPT', 'FLUSH');
  await big.call('FLUSHALL', 'ASYNC');
  await until(
    'used_memory',
    () => info(big, 'used_memory'),
    (used) => Math.abs(used - bigBefore) < MB / 4,
  );
  await expectSmallUnchanged();

  await big.call('DEBUG', 'POPULATE', 100_000);
  await big.close();
  await expectSmallUnchanged();
});

test('a further server takes no large array buffer', async () => {
  await start();
  const before = process.memoryUsage().arrayBuffers;
  for (let i = 0; i < 4; i++) await start();
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(2 * MB);
});
