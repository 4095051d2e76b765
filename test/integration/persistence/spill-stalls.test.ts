/** The event loop never waits for a spill file. Each read of such a file ends with a `write-back` check, which can be held. */
import { expect, test } from 'vitest';
import { DiskServer } from '../../support/disk-servers.js';

const script = (call: string) => ['EVAL', `for i = 1, 150 do server.call(${call}) end`, 0];
const value = (size: number) => `i .. string.rep('x', ${size})`;

test.each([
  ['short strings', `'SET', i, ${value(15_000)}`, `'DEL', i`],
  ['long strings', `'SET', i, ${value(20_000)}`, `'DEL', i`],
  ['list nodes', `'RPUSH', 'k', ${value(7000)}`, `'LSET', 'k', -i, 'new'`],
  ['stream nodes', `'XADD', 'k', i, 'f', ${value(7000)}`, `'XDEL', 'k', i`],
])('readers are served while spilled %s wait for the disk', async (_, add, change) => {
  const server = await DiskServer.start('--snapshot-memory-limit', '1mb', '--enable-debug-command', 'yes');
  const { client, disk } = server;
  const held = (call: string) =>
    expect
      .poll(() =>
        disk.calls().some((one) => one.call === call && one.outcome === 'held' && one.path.startsWith('#')),
      )
      .toBe(true);
  await client.send(...script(add));
  // This string fills the save's queue, so the scan does not reach the other keys.
  await client.pipeline([
    ['SWAPDB', 0, 1],
    ['SETRANGE', 'first', 2_000_000, 'x'],
    ['SELECT', 1],
  ]);
  const digest = await client.send('DEBUG', 'DIGEST');
  const output = disk.hold('write', { path: 'temp-*.rdb' });
  const writes = disk.hold('write', { path: '#*' });
  await client.send('BGSAVE');
  await expect.poll(() => disk.calls().some(({ outcome }) => outcome === 'held')).toBe(true);
  expect(await client.send(...script(change))).toBe(null);
  await held('write');
  expect(await client.send('GET', 'other')).toBe(null);
  writes.end();
  await expect.poll(async () => Number(await server.info('snapshot_spilled_bytes'))).toBeGreaterThan(100_000);

  const reads = disk.hold('write-back', { path: '#*' });
  output.end();
  await held('sync_file_range');
  expect(await client.send('GET', 'other')).toBe(null);
  reads.end();
  await expect.poll(() => server.info('rdb_bgsave_in_progress')).toBe('0');
  expect(
    await client.pipeline([
      ['DEBUG', 'RELOAD', 'NOSAVE'],
      ['DEBUG', 'DIGEST'],
    ]),
  ).toEqual(['OK', digest]);
});

test('a bulk load waits for a stalled spill, and small writes go on', async () => {
  const server = await DiskServer.start('--snapshot-memory-limit', '8mb', '--enable-debug-command', 'yes');
  const { client, disk } = server;
  await client.send('DEBUG', 'POPULATE', 5000, 'key', 4000);
  const stall = disk.hold('write');
  await client.send('BGSAVE');
  const loader = await server.process.connect();
  const loaded = loader.pipeline(
    Array.from({ length: 5000 }, (_, i) => ['SET', `key:${i}`, 'y'.repeat(1000)]),
  );
  await expect.poll(() => server.info('postponed_for_spill')).toBe('1');
  expect(
    await client.pipeline([
      ['INCR', 'hits'],
      ['INCR', 'hits'],
    ]),
  ).toEqual([1, 2]);
  stall.end();
  expect(new Set(await loaded)).toEqual(new Set(['OK']));
});
