/** A reply to DUMP takes memory, so a tool must not make a nearly full cache evict keys by reading them back. */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { undoRestore } from '../support/backup.js';
import type { Member } from '../support/cluster.js';
import { run, startRelay, startServer, startTool } from '../support/moving.js';
import { infoField } from '../support/replication.js';
import { addressOf, createCluster } from '../support/tool-cluster.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const SLOW = { timeout: 20_000 };

/** 20 MB in small values, and 4 MB in the key that SCAN returns first, which is thus copied while there is room. */
async function startSource(kind) {
  const source = await startServer(kind);
  await Promise.all(
    Array.from({ length: 2000 }, (_, i) => source.client.send('SET', `k${i}`, randomBytes(10_000))),
  );
  const [, keys] = await source.client.send('SCAN', '0', 'COUNT', '10');
  await run(source.client, ['SET', keys[0], randomBytes(4_000_000)]);
  return source;
}

async function limit(client, free, policy = 'allkeys-lru') {
  const used = Number(await infoField(client, 'used_memory', 'memory'));
  await run(client, `CONFIG SET maxmemory ${used + free} maxmemory-policy ${policy}`);
}

test.skipIf(findValkeyServer() === undefined).each(['server', 'file'])(
  'import from a %s verifies a cache without making it evict',
  async (kind) => {
    const [source, target] = await Promise.all([startSource('Valkey'), startServer('Valkey')]);
    await run(source.client, 'SAVE');
    const [, dir] = await source.client.send('CONFIG', 'GET', 'dir');
    await run(target.client, 'SET own v');
    await limit(target.client, 28_000_000);
    const from = kind === 'file' ? [`${dir}/dump.rdb`] : [source.address, '--no-follow'];
    const { code, output } = await startTool(['import', from[0], target.address, ...from.slice(1)]).ended;
    expect([code, await infoField(target.client, 'evicted_keys', 'stats')], output).toEqual([0, '0']);
  },
);

test('cluster import deletes nothing if a primary has no room to read its largest copy back', async () => {
  const [[primary], source] = await Promise.all([createCluster(1, 0), startSource('Kvasir')]);
  await limit(primary.client, 28_000_000);
  const args = ['cluster', 'import', addressOf(primary), '--from', source.address];
  const { code, output } = await startTool(args).ended;
  expect([code, output]).toEqual([1, expect.stringContaining('may have to evict keys')]);
  expect([await source.client.send('DBSIZE'), await primary.client.send('DBSIZE')]).toEqual([2000, 2000]);
  await run(primary.client, 'CONFIG SET maxmemory 200mb');
  expect([(await startTool(args).ended).code, await source.client.send('DBSIZE')]).toEqual([0, 0]);
});

test('cluster import asks a cache for its snapshot again if that connection is lost', async () => {
  const [primary] = (await createCluster(1, 0)) as [Member];
  const source = await startServer('Kvasir', '--repl-diskless-sync-delay', '600');
  await run(source.client, 'SET a 1');
  await limit(source.client, 100_000_000);
  const args = ['cluster', 'import', addressOf(primary), '--from', source.address];
  const { ended } = startTool([...args, '--undo-dir', temporaryDirectory()]);
  await expect.poll(() => infoField(source.client, 'connected_slaves'), SLOW).toBe('1');
  await run(source.client, 'CLIENT KILL TYPE replica', 'CONFIG SET repl-diskless-sync-delay 0');
  const { code, output } = await ended;
  expect([code, output]).toEqual([0, expect.stringContaining('Removing the copy of the source')]);
});

test.each([true, false])(
  'cluster import keeps a copy of the source if the cluster forbids INFO (it loses keys: %s)',
  async (loses) => {
    const [[primary], source] = await Promise.all([createCluster(1, 0), startServer('Kvasir')]);
    await run(source.client, 'SET a 1', 'SET b 2', 'SET c 3');
    await run(primary.client, 'ACL SETUSER default -info');
    // The reply to the first deletion from the source.
    const relay = await startRelay(source.port, async (chunk) => {
      if (loses && chunk.endsWith('*1\r\n:1\r\n')) await run(primary.client, 'FLUSHALL');
      return chunk;
    });
    const args = ['cluster', 'import', addressOf(primary), '--from', relay];
    const { code, output } = await startTool(args, { TMPDIR: temporaryDirectory() }).ended;
    expect([code, output]).toEqual(
      loses
        ? [1, expect.stringContaining('and perhaps keys that the source no longer has')]
        : [0, expect.stringContaining('The copy of the source is kept')],
    );
    await undoRestore(output);
    expect(await source.client.send('MGET', 'a', 'b', 'c')).toEqual(['1', '2', '3']);
  },
);

test.skipIf(findValkeyServer() === undefined).each([
  ['Kvasir', 'noeviction'],
  ['Valkey', 'noeviction'],
  ['Valkey', 'allkeys-lru'],
] as const)('an undo without --flush needs no margin on %s under %s', async (kind, policy) => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer(kind)]);
  const keys = Array.from({ length: 300 }, (_, i) => `k${i}`);
  await Promise.all(keys.map((key) => source.client.send('SET', key, 'new')));
  await Promise.all(keys.map((key) => target.client.send('SET', key, randomBytes(10_000))));
  await limit(target.client, 700_000, policy);
  const args = ['import', source.address, target.address, '--replace', '--undo-dir', temporaryDirectory()];
  const following = startTool(args);
  await following.printed('Ready to switch');
  following.child.kill('SIGKILL');
  const copy = /backup restore (\S+)/.exec((await following.ended).output)![1]!;
  await expect
    .poll(() => target.client.send('CONFIG', 'GET', 'import-mode'), SLOW)
    .toEqual(['import-mode', 'no']);
  // It takes the room that was free.
  await run(target.client, ['SET', 'ballast', randomBytes(700_000)]);
  const evicted = await infoField(target.client, 'evicted_keys', 'stats');
  const undo = ['backup', 'restore', copy, target.address, '--replace', '--match', '*'];
  const { code, output } = await startTool(undo, { TMPDIR: temporaryDirectory() }).ended;
  expect([code, await infoField(target.client, 'evicted_keys', 'stats')], output).toEqual([0, evicted]);
  const lengths = await Promise.all(keys.map((key) => target.client.send('STRLEN', key)));
  expect(lengths.filter((length) => length !== 10_000)).toEqual([]);
});
