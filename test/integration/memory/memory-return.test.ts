/** Memory outside the slabs, and memory freed in the background, returns to the system. */
import { test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { until } from '../../support/replication.js';
import { SANITIZED } from '../../support/sanitized.js';

const MB = 2 ** 20;
const slabTest = test.skipIf(SANITIZED);

async function start({ onTestFinished }, ...options) {
  const server = await startKvasir(['--save', '', '--enable-debug-command', 'yes', ...options]);
  onTestFinished(() => server.stop());
  const client = await server.connect();
  const info = async (name) =>
    Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(String(await client.send('INFO', 'memory')))[1]);
  const reaches = (name, good) => until(name, () => info(name), good, 40_000);
  return { client, reaches, idle: await info('used_memory_rss') };
}

slabTest.concurrent.for([
  ['strings', (key, value) => ['SET', key, value]],
  ['hash values', (key, value) => ['HSETEX', key, 'EX', 1000, 'FIELDS', 1, 'f', value]],
  ['list elements', (key, value) => ['RPUSH', key, value]],
  ['sorted set members', (key, value) => ['ZADD', key, 1, value]],
  ['stream entries', (key, value) => ['XADD', key, '*', 'f', value]],
])('%s of 9 KB are compacted', async ([, write], context) => {
  const { client, reaches } = await start(context, '--activedefrag', 'no');
  const keys = Array.from({ length: 4000 }, (_, i) => `k${i}`);
  await client.pipeline(keys.map((key) => write(key, key.padEnd(9000, '.'))));
  await client.send('DEL', ...keys.filter((_, i) => i % 2));
  await reaches('allocator_frag_bytes', (bytes) => bytes > 6 * MB);
  const digest = await client.send('DEBUG', 'DIGEST');
  await client.send('CONFIG', 'SET', 'activedefrag', 'yes', 'active-defrag-ignore-bytes', '1mb');
  await reaches('allocator_frag_bytes', (bytes) => bytes < 4 * MB);
  context.expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
});

slabTest.concurrent.for([200, 20_000])(
  'FLUSHALL ASYNC returns values of %i B without activedefrag',
  async (size, context) => {
    const { client, reaches, idle } = await start(context, '--activedefrag', 'no');
    await client.send('DEBUG', 'POPULATE', 100_000_000 / size, 'k', size);
    await reaches('used_memory_rss', (bytes) => bytes > idle + 80 * MB);
    await client.send('FLUSHALL', 'ASYNC');
    await reaches('used_memory_rss', (bytes) => bytes < idle + 40 * MB);
  },
);

slabTest.concurrent('the JavaScript heap shrinks after scripts', { timeout: 60_000 }, async (context) => {
  const { client, reaches, idle } = await start(context);
  const script = 'local t = {} for i = 1, 80000 do t[i] = {i} end';
  for (let i = 0; i < 50; i++) await client.send('EVAL', script, 0);
  await reaches('used_memory_rss', (bytes) => bytes > idle + 20 * MB);
  await reaches('used_memory_rss', (bytes) => bytes < idle + 15 * MB);
});
