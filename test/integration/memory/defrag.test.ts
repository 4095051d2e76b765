/** Active defragmentation returns memory, obeys its parameters and leaves the data as it was. */
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { until } from '../../support/replication.js';
import { SANITIZED } from '../../support/sanitized.js';

const slabTest = test.skipIf(SANITIZED);

const MB = 2 ** 20;

async function start(...options) {
  const server = await startKvasir(['--save', '', '--enable-debug-command', 'yes', ...options]);
  onTestFinished(() => server.stop());
  const client = await server.connect();
  const info = async (name) =>
    Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(String(await client.send('INFO')))[1]);
  const reaches = (name, good) => until(name, () => info(name), good);
  /** Writes about 60 MB and deletes nine keys in ten. */
  const fragment = async (size = 600) => {
    const keys = 60_000_000 / size;
    await client.send('DEBUG', 'POPULATE', keys, '{k}', size);
    await reaches('allocator_allocated', (bytes) => bytes > 55 * MB);
    const rss = await info('used_memory_rss');
    const names = (from) => Array.from({ length: 9 }, (_, i) => `{k}:${from + i}`);
    await client.pipeline(Array.from({ length: keys / 10 }, (_, i) => ['DEL', ...names(i * 10)]));
    return rss;
  };
  return { client, info, reaches, fragment };
}

slabTest.each([600, 60_000])('by default, the memory of deleted values of %i B comes back', async (size) => {
  const { reaches, fragment } = await start();
  const rss = await fragment(size);
  await reaches('used_memory_rss', (bytes) => bytes < rss - 30 * MB);
});

slabTest.each([
  ['activedefrag', 'no', ['CONFIG', 'SET', 'activedefrag', 'yes']],
  ['active-defrag-ignore-bytes', '100mb', ['MEMORY', 'PURGE']],
])('with %s %s, nothing moves until %j', async (name, value, command) => {
  const { client, info, reaches, fragment } = await start(`--${name}`, value);
  await fragment();
  const digest = await client.send('DEBUG', 'DIGEST');
  await reaches('allocator_frag_bytes', (bytes) => bytes > 40 * MB);
  expect(await info('active_defrag_hits')).toBe(0);
  expect(String(await client.send('MEMORY', 'DOCTOR'))).toContain('activedefrag');

  await client.send(...command);
  await reaches('allocator_frag_bytes', (bytes) => bytes < 2 * MB);
  await reaches('active_defrag_running', (percent) => percent === 0);
  expect(await info('active_defrag_key_hits')).toBeGreaterThan(5000);
  expect(await info('total_active_defrag_time')).toBeGreaterThan(0);
  expect(await info('current_active_defrag_time')).toBe(0);
  expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
  await client.send('CONFIG', 'RESETSTAT');
  expect(await info('active_defrag_hits')).toBe(0);
});

slabTest('a cluster node defragments during a save', async () => {
  const { client, info, reaches, fragment } = await start('--cluster-enabled', 'yes', '--activedefrag', 'no');
  await client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
  await until(
    'the cluster state',
    () => client.send('CLUSTER', 'INFO'),
    (text) => String(text).includes('cluster_state:ok'),
  );
  await fragment();
  await reaches('allocator_frag_bytes', (bytes) => bytes > 40 * MB);
  const digest = await client.send('DEBUG', 'DIGEST');
  await client.send('CONFIG', 'SET', 'rdb-key-save-delay', 10_000);
  await client.send('BGSAVE');
  await client.send('CONFIG', 'SET', 'activedefrag', 'yes');
  await reaches('allocator_frag_bytes', (bytes) => bytes < 2 * MB);
  expect(await info('rdb_bgsave_in_progress')).toBe(1);
  await client.send('BGSAVE', 'CANCEL');
  await reaches('rdb_bgsave_in_progress', (saving) => saving === 0);
  // The cancelled save left its "visited" bits on entries that defragmentation has moved. The next save
  // relies on those bits.
  await client.send('CONFIG', 'SET', 'rdb-key-save-delay', 0);
  await client.send('DEBUG', 'RELOAD');
  expect(await client.send('DEBUG', 'DIGEST')).toBe(digest);
});

slabTest('a pass keeps to active-defrag-cycle-max, and ends when activedefrag is turned off', async () => {
  const slow = ['--active-defrag-cycle-max', '2', '--active-defrag-cycle-us', '0'];
  const { client, info, reaches, fragment } = await start('--activedefrag', 'yes', ...slow);
  await fragment();
  await reaches('active_defrag_running', (percent) => percent === 2);
  await client.send('CONFIG', 'SET', 'activedefrag', 'no');
  expect(await info('active_defrag_running')).toBe(0);
});
