/** Imports and restores into a cluster whose shards are not all in the same state. */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { backedUp, backupTool, TestStore, undoRestore } from '../../support/backup.js';
import type { Member } from '../../support/cluster.js';
import { run, startRelay, startServer, startTool } from '../../support/moving.js';
import { infoField } from '../../support/replication.js';
import { addressOf, createCluster, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

/** The first shard has the key `b`, and the second `a`. The source has a newer `b`. */
async function start(...options: string[]) {
  const members = await createCluster(2, 0, '--repl-diskless-sync-delay', '0', ...options);
  const [first, second] = members as [Member, Member];
  await run(first.client, 'SET b own');
  await run(second.client, 'SET a own');
  const store = new TestStore();
  const source = await startServer('Kvasir', ...store.options);
  await run(source.client, 'SET b new');
  return { first, second, seed: addressOf(first), store, source };
}

test.each([
  ['import', '--flush'],
  ['import', '--replace'],
  ['backup restore', '--flush'],
  ['backup restore', '--replace'],
] as const)('%s %s deletes nothing if one shard takes no writes', async (command, option) => {
  const { first, second, seed, store, source } = await start();
  if (option === '--replace') await run(source.client, 'SET a new');
  if (command === 'backup restore') await backedUp(source.client);
  await run(second.client, 'CONFIG SET min-replicas-to-write 1');
  const args = command === 'import' ? [source.address, seed, '--no-follow'] : [store.path, seed];
  const { code, output } = await startTool([...command.split(' '), ...args, option]).ended;
  expect([code, output]).toEqual([1, expect.stringMatching(/NOREPLICAS.*Nothing was written/s)]);
  expect([await first.client.send('GET', 'b'), await second.client.send('GET', 'a')]).toEqual(['own', 'own']);
});

test('--replace passes a shard that takes no writes and gets no key, and warns that the undo would not', async () => {
  const { first, second, seed, source } = await start();
  await run(second.client, 'CONFIG SET min-replicas-to-write 1');
  const { code, output } = await startTool(['import', source.address, seed, '--no-follow', '--replace'])
    .ended;
  expect([code, output]).toEqual([0, expect.stringMatching(/The undo will be refused.*NOREPLICAS/)]);
  expect(await first.client.send('GET', 'b')).toBe('new');
});

test('a library that differs between the shards is named before anything is deleted', async () => {
  const { first, second, seed, store, source } = await start();
  for (const [i, { client }] of [first, second].entries())
    await run(client, [
      'FUNCTION',
      'LOAD',
      `#!lua name=lib\nredis.register_function('f', function() return ${i} end)`,
    ]);
  await backedUp(source.client);
  expect(await store.restore(seed, { flush: true })).toMatch(
    /cannot restore this: Function library 'lib' differs/,
  );
});

test('the undo fails until an unassigned slot no longer keeps it from creating an index', async () => {
  const { first, second, seed, store, source } = await start('--cluster-require-full-coverage', 'no');
  await run(first.client, 'FT.CREATE own SCHEMA n NUMERIC');
  for (const { client } of [first, second]) await run(client, 'CLUSTER DELSLOTS 1');
  await backedUp(source.client);
  const output = await store.restore(seed, { flush: true });
  expect(output).toContain('cannot restore this: The search indexes, until every slot');

  const command = /^ {2}kvasir backup (restore .*)/m.exec(output)![1]!.split(' ');
  const failed = await backupTool(command, { TMPDIR: temporaryDirectory() });
  expect(failed).toMatchObject({ code: 1, stderr: expect.stringContaining('indexes are not all restored') });
  expect(await first.client.send('GET', 'b')).toBe('own');

  await run(first.client, 'CLUSTER ADDSLOTS 1');
  await expect.poll(() => second.client.send('CLUSTER', 'INFO')).toContain('cluster_slots_assigned:16384');
  await undoRestore(output);
  expect(await first.client.send('FT._LIST')).toEqual(['own']);
});

test('cluster import works for a user without INFO', async () => {
  const { first, second, seed, source } = await start();
  await run(source.client, 'RENAME b {b}2');
  for (const { client } of [first, second]) await run(client, 'ACL SETUSER default -info');
  await tool(0, 'import', seed, '--from', source.address);
  expect([await source.client.send('DBSIZE'), await first.client.send('GET', '{b}2')]).toEqual([0, 'new']);
});

test.each([true, false])("cluster import without DUMP keeps a client's write: %s", async (writes) => {
  const { first, seed, source } = await start('--maxmemory', '100mb', '--maxmemory-policy', 'allkeys-lru');
  await run(source.client, 'RENAME b {b}2');
  await run(first.client, 'ACL SETUSER default -dump');
  let written: Promise<unknown> | undefined;
  // The source's first reply after the copy.
  const relay = await startRelay(source.port, async (chunk) => {
    if (writes && (await first.client.send('EXISTS', '{b}2')) === 1)
      written ??= run(first.client, 'SET {b}2 newer');
    await written;
    return chunk;
  });
  await tool(writes ? 1 : 0, 'import', seed, '--from', relay);
  expect([await source.client.send('DBSIZE'), await first.client.send('GET', '{b}2')]).toEqual(
    writes ? [1, 'newer'] : [0, 'new'],
  );
});

test('cluster import without INFO deletes nothing from its source if a copy is evicted', async () => {
  const { first, seed, source } = await start('--maxmemory', '8mb', '--maxmemory-policy', 'allkeys-lru');
  await run(source.client, 'FLUSHALL', 'DEBUG POPULATE 150 {b} 100000');
  await run(first.client, 'ACL SETUSER default -info');
  expect(await tool(1, 'import', seed, '--from', source.address)).toContain('has evicted or deleted');
  expect(await source.client.send('DBSIZE')).toBe(150);
});

test('cluster import overwrites nothing for a user without INFO and DUMP', async () => {
  const { first, second, seed, source } = await start();
  await run(source.client, 'RENAME b {b}2');
  for (const { client } of [first, second]) await run(client, 'ACL SETUSER default -info -dump');
  expect(await tool(0, 'import', seed, '--from', source.address)).toContain('Moving 1 key');
  expect([await source.client.send('DBSIZE'), await first.client.send('GET', '{b}2')]).toEqual([0, 'new']);
});

test.each(['source', 'cluster'])(
  'cluster import moves a value above the limit on replies of the %s',
  async (side) => {
    const { first, seed, source } = await start('--maxmemory', '200mb', '--maxmemory-policy', 'allkeys-lru');
    await run(source.client, 'DEL b', ['SET', '{b}2', randomBytes(8 << 20)]);
    const { client } = side === 'source' ? source : first;
    await run(client, ['CONFIG', 'SET', 'client-output-buffer-limit', 'normal 1mb 0 0']);
    await tool(0, 'import', seed, '--from', source.address);
    expect([await source.client.send('DBSIZE'), await first.client.send('STRLEN', '{b}2')]).toEqual([
      0,
      8 << 20,
    ]);
  },
);

test('cluster import allows for the time by which a slow transfer extends a TTL', async () => {
  const { first, seed, source } = await start('--maxmemory', '200mb', '--maxmemory-policy', 'allkeys-lru');
  await run(source.client, 'DEL b', 'SET {b}1 v', 'SET {b}2 v');
  await run(source.client, 'EXPIRE {b}1 1000', 'EXPIRE {b}2 1000');
  // Delays the first RESTORE.
  await run(first.client, 'CLIENT PAUSE 3000 WRITE');
  await tool(0, 'import', seed, '--from', source.address);
  expect(await source.client.send('DBSIZE')).toBe(0);
});

test('a key that expires while cluster import compares it is no conflict', async () => {
  const { seed, source } = await start('--maxmemory', '200mb', '--maxmemory-policy', 'allkeys-lru');
  await run(source.client, 'RENAME b {b}2');
  let isCompared = false;
  const expire = async (chunk: string) => {
    if (isCompared) await run(source.client, 'PEXPIRE {b}2 0');
    return chunk;
  };
  const relay = await startRelay(source.port, expire, (request) => {
    isCompared ||= request.includes('PTTL');
    return request;
  });
  await tool(0, 'import', seed, '--from', relay);
  expect(isCompared).toBe(true);
});

test('cluster import finishes from a full source that refuses DEL in a transaction, as Redis 7.0 does', async () => {
  const { first, seed, source } = await start();
  await run(source.client, 'ACL SETUSER default -del');
  const relay = await startRelay(source.port, (chunk) =>
    chunk.replace(/-NOPERM .*'del'.*/, "-OOM command not allowed when used memory > 'maxmemory'."),
  );
  await tool(0, 'import', seed, '--from', relay, '--replace');
  expect([await source.client.send('DBSIZE'), await first.client.send('GET', 'b')]).toEqual([0, 'new']);
});

test('cluster import --replace goes on without a copy if a primary takes no further connection', async () => {
  const { first, seed, source } = await start();
  const clients = Number(await infoField(first.client, 'connected_clients', 'clients'));
  // One for the tool, and one for the source.
  await run(first.client, `CONFIG SET maxclients ${clients + 2}`);
  expect(await tool(0, 'import', seed, '--from', source.address, '--replace')).toContain(
    'Going on without an undo copy',
  );
  expect(await first.client.send('GET', 'b')).toBe('new');
});
