/** `kvasir cluster restore`. */
import { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import type { Member } from '../../support/cluster.js';
import { infoField } from '../../support/replication.js';
import { addressOf, createCluster, route, startNode, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

/**
 * Written by release ba8581d from three shards: k0 to k99 with their numbers, `hash` whose field `a` has a TTL, `ttl` and the
 * expired `gone` in database 0, the list `k0` in database 2, and the library `lib`.
 */
const RELEASED = join(packageRoot, 'test/fixtures/cluster-backup');
const DEADLINE = 4_102_444_800_000;
const library = (result: number) =>
  `#!lua name=lib\nredis.register_function('answer', function() return ${result} end)`;

async function expectContents(nodes: readonly Member[]): Promise<void> {
  const numbers = Array.from({ length: 100 }, (_, i) => `${i}`);
  expect(
    await route(
      nodes,
      numbers.map((i) => ['GET', `k${i}`]),
    ),
  ).toEqual(numbers);
  expect(
    await route(nodes, [
      ['PEXPIRETIME', 'ttl'],
      ['HPEXPIRETIME', 'hash', 'FIELDS', 2, 'a', 'b'],
      ['EXISTS', 'gone'],
    ]),
  ).toEqual([DEADLINE, [DEADLINE, -1], 0]);
  expect(await route(nodes, [['LRANGE', 'k0', 0, -1]], 2)).toEqual([['x', 'y']]);
  for (const { client } of nodes) expect(await client.send('FCALL', 'answer', 0)).toBe(42);
}

function copyOfBackup(edit: (nodes: Record<string, unknown>[]) => void = () => {}) {
  const directory = temporaryDirectory();
  cpSync(RELEASED, directory, { recursive: true });
  const nodes = JSON.parse(readFileSync(join(directory, 'nodes.json'), 'utf8'));
  edit(nodes);
  writeFileSync(join(directory, 'nodes.json'), JSON.stringify(nodes));
  const snapshot = join(directory, readdirSync(directory).find((name) => name.endsWith('.rdb'))!);
  return { directory, snapshot };
}

test('a backup is restored into other shapes, and nothing is overwritten unasked', async () => {
  const [two, [primary, replica]] = await Promise.all([
    createCluster(2, 0, '--cluster-databases', '3'),
    createCluster(1, 1, '--cluster-databases', '3'),
  ]);
  const withoutSlots = await startNode('--cluster-databases', '3');
  await tool(0, 'add-node', addressOf(withoutSlots), addressOf(two[0]!));
  const restore = (code: number, ...options: string[]) =>
    tool(code, 'restore', addressOf(two[1]!), RELEASED, ...options);
  expect(await restore(0, '--dry-run')).toMatch(
    /103 keys and 1 function library.*Expired since the backup: 1 key/s,
  );
  await route(two, [
    ['SET', 'k1', 'mine'],
    ['SET', 'other', 'mine'],
  ]);
  expect(await withoutSlots.client.send('FUNCTION', 'LOAD', library(0))).toBe('lib');
  const refusal = await restore(1);
  for (const text of ["'k1' in database 0 exists", "library 'lib' exists", 'Nothing was written'])
    expect(refusal).toContain(text);
  expect(
    await route(two, [
      ['GET', 'k1'],
      ['GET', 'k2'],
    ]),
  ).toEqual(['mine', null]);
  expect(await restore(0, '--replace')).toContain('100% (104 of 104 keys)');
  await expectContents([...two, withoutSlots]);

  // Restoring again, as after an interruption: existing keys with equal values are not a conflict.
  await route(two, [['DEL', 'k5']]);
  await restore(0);

  // The directory keeps the files of an earlier backup.
  const { directory } = copyOfBackup();
  await tool(0, 'backup', addressOf(two[0]!), directory);
  expect(await tool(0, 'restore', addressOf(replica!), directory)).toContain(
    '104 keys and 1 function library restored',
  );
  await expectContents([primary!]);
  expect(await replica!.client.send('GET', 'other')).not.toBe(null);
  expect(await replica!.client.send('DEBUG', 'DIGEST')).toBe(await primary!.client.send('DEBUG', 'DIGEST'));
});

test('a restore that would drop data is refused', async () => {
  const [[node], [small]] = await Promise.all([
    createCluster(1, 0, '--cluster-databases', '3'),
    createCluster(1),
  ]);
  const { client } = node!;
  const restore = (code: number, ...args: string[]) => tool(code, 'restore', addressOf(node!), ...args);
  expect(await tool(1, 'restore', addressOf(small!), RELEASED)).toContain('has no database 2');
  expect(await small!.client.send('DBSIZE')).toBe(0);
  expect(await restore(1, temporaryDirectory())).toContain('nodes.json is missing');
  const damaged = copyOfBackup();
  truncateSync(damaged.snapshot, 200);
  expect(await restore(1, damaged.directory)).toContain(damaged.snapshot);
  rmSync(damaged.snapshot);
  expect(await restore(1, damaged.directory)).toContain('is missing');
  expect(
    await restore(1, copyOfBackup(([first]) => Object.assign(first!, { cluster_errors: 1 })).directory),
  ).toContain('had errors');
  // Edit the backup's slot map, so that the key "hash" is in the file of a node that has lost the key's slot.
  const slot = Number(await client.send('CLUSTER', 'KEYSLOT', 'hash'));
  const reassign = (importing: object) => (nodes: Record<string, unknown>[]) => {
    const holder = nodes.find(({ slots }) =>
      (slots as number[][]).some(([first, last]) => first! <= slot && slot <= last!),
    )!;
    const other = nodes.find((one) => one !== holder)!;
    Object.assign(holder, { importing });
    Object.assign(other, { current_epoch: 99, slots: [...(other.slots as unknown[]), [slot, slot]] });
  };
  const stray = copyOfBackup(reassign({})).directory;
  expect(await restore(1, stray)).toContain("did not own their slot: 1, such as 'hash'");
  await client.send('CONFIG', 'SET', 'maxmemory', 1);
  expect(await restore(1, RELEASED)).toContain('below its maxmemory');
  await client.send('CONFIG', 'SET', 'maxmemory', 0);
  expect(await client.pipeline([['DBSIZE'], ['FUNCTION', 'LIST']])).toEqual([0, []]);

  await restore(0, damaged.directory, '--allow-incomplete', '--skip-functions');
  expect(await client.send('DBSIZE')).toBeGreaterThan(0);
  expect(await client.pipeline([['FLUSHALL'], ['FUNCTION', 'LIST']])).toEqual(['OK', []]);
  await restore(0, stray, '--skip-stray-keys');
  expect(await client.send('EXISTS', 'hash')).toBe(0);
  await restore(0, copyOfBackup(reassign({ [slot]: 'source' })).directory);
  await expectContents([node!]);

  // Compressed strings and sorted sets take far more memory than their files.
  const limit = Number(await infoField(client, 'used_memory')) + 3_000_000;
  await client.send('CONFIG', 'SET', 'maxmemory', limit, 'maxmemory-policy', 'allkeys-lru');
  const members = Array.from({ length: 500 }, (_, i) => [i, i]).flat();
  for (const [command, args] of [
    ['SET', ['x'.repeat(50_000)]],
    ['ZADD', members],
  ] as const) {
    const directory = temporaryDirectory();
    await small!.client.pipeline([
      ['FLUSHALL'],
      ...Array.from({ length: 200 }, (_, i) => [command, `large${i}`, ...args]),
    ]);
    await tool(0, 'backup', addressOf(small!), directory);
    expect(await restore(1, directory)).toMatch(/below its maxmemory.*Nothing was written/s);
  }
  expect(await infoField(client, 'evicted_keys')).toBe('0');
});

test('a restore that is not verified keeps its undo copy', async () => {
  const [node] = (await createCluster(1, 0, '--cluster-databases', '3')) as [Member];
  await node.client.send('SET', 'k1', 'mine');
  // It changes the restored list before that is compared.
  const worker = await node.server.connect();
  await worker.send('SELECT', 2);
  const popped = worker.send('BLPOP', 'k0', 0);
  const undoDir = temporaryDirectory();
  const output = await tool(0, 'restore', addressOf(node), RELEASED, '--replace', '--undo-dir', undoDir);
  expect(await popped).toEqual(['k0', 'x']);
  expect(output).toMatch(/Keys that differ from the backup: 1.*kvasir backup restore.*restored\.\n/s);
  expect(readdirSync(undoDir)).toHaveLength(1);
});

test('a restore waits for the replicas although WAIT is forbidden', async () => {
  const [primary, replica] = (await createCluster(1, 1, '--cluster-databases', '3')) as [Member, Member];
  await primary.client.send('SET', 'k1', 'mine');
  await primary.client.send('ACL', 'SETUSER', 'default', '-wait');
  const undoDir = temporaryDirectory();
  const output = await tool(0, 'restore', addressOf(primary), RELEASED, '--replace', '--undo-dir', undoDir);
  expect(output).toContain('restored and verified');
  expect(await replica.client.send('INFO', 'keyspace')).toContain('db2:keys=');
  await expectContents([primary]);
});
