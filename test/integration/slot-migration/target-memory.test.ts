/** What a slot migration costs its target, and what unused databases cost a node. */
import { expect, onTestFinished, test } from 'vitest';
import { type Member, startCluster } from '../../support/cluster.js';
import { infoField } from '../../support/replication.js';
import { SANITIZED } from '../../support/sanitized.js';
import { jobReaches, startMigration } from '../../support/slot-migration.js';

async function start(primaries: number, ...options: string[]) {
  const members = await startCluster(primaries, 0, [...options, '--cluster-node-timeout', '15000']);
  for (const { server } of members) onTestFinished(() => server.kill());
  return members as [Member, Member];
}

const fill = ({ client }: Member, tag: string, count: number) =>
  client.pipeline(Array.from({ length: count }, (_, i) => ['SET', `{${tag}}${i}`, 'x'.repeat(4000)]));
const memory = async ({ client }: Member, field: string) => Number(await infoField(client, field, 'memory'));

/** The target is a full cache of 1000 keys. */
async function startFull(policy = 'allkeys-lru') {
  const [source, target] = await start(2, '--maxmemory-policy', policy, '--repl-backlog-size', '16kb');
  await fill(target, 'a', 1000);
  await target.client.pipeline(Array.from({ length: 500 }, (_, i) => ['EXPIRE', `{a}${i}`, 9999]));
  await target.client.send('CONFIG', 'SET', 'maxmemory', await memory(target, 'used_memory'));
  const keysLeft = async () => ((await target.client.send('KEYS', '{a}*')) as string[]).length;
  return { source, target, keysLeft };
}

const REFUSED = /^failed .*OOM.*the slots need about \d+ bytes/;

test.each([
  { policy: 'allkeys-lru', tooMany: 1100, fitting: 700 },
  { policy: 'volatile-lru', tooMany: 600, fitting: 300 },
])(
  'under $policy, $tooMany keys are refused at no cost, and $fitting fit',
  async ({ policy, tooMany, fitting }) => {
    const { source, target, keysLeft } = await startFull(policy);
    await fill(source, 'b', tooMany);
    await startMigration(source, target);
    for (const node of [source, target]) await jobReaches(node, REFUSED);
    expect(await keysLeft()).toBeGreaterThan(900);
    await source.client.send('FLUSHALL');
    await fill(source, 'b', fitting);
    await startMigration(source, target);
    await jobReaches(target, /^success/);
    expect(await keysLeft()).toBeGreaterThan(800 - fitting);
  },
);

test('a list is not judged by its first elements', async () => {
  const { source, target } = await startFull();
  await fill(source, 'c', 2000);
  await source.client.send('RPUSH', '{b}list', 'x'.repeat(1e6), ...Array(1500).fill('x'.repeat(1000)));
  await startMigration(source, target);
  await jobReaches(target, /^success/);
});

test('an import leaves less room for the next', async () => {
  const { source, target } = await startFull();
  await Promise.all([fill(source, 'b', 550), fill(source, 'f', 550)]);
  await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
  await startMigration(source, target);
  await jobReaches(source, /^waiting-to-pause/);
  const slot = Number(await source.client.send('CLUSTER', 'KEYSLOT', 'f'));
  await source.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', target.id);
  await jobReaches(target, REFUSED);
});

test.each([0, 100])(
  'an import of %i keys that outgrows the cache leaves it most of its keys',
  async (keys) => {
    const { source, target, keysLeft } = await startFull();
    if (keys > 0) await fill(source, 'b', keys);
    await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
    await startMigration(source, target);
    await jobReaches(source, /^waiting-to-pause/);
    await fill(source, 'b', 1500);
    await jobReaches(target, /^failed .*OOM/);
    expect(await keysLeft()).toBeGreaterThan(500);
  },
);

test('flushing an empty database does not fail a migration', async () => {
  const [source, target] = await start(2, '--cluster-databases', '4');
  await fill(source, 'b', 10);
  await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
  await startMigration(source, target);
  await jobReaches(source, /^waiting-to-pause/);
  for (const { client } of [source, target])
    await client.pipeline([['SELECT', 3], ['FLUSHDB'], ['SELECT', 0]]);
  await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 0);
  await jobReaches(source, /^success/);
  expect(await target.client.send('DBSIZE')).toBe(10);
});

test.skipIf(SANITIZED)(
  'a database takes memory only while it is used, and that memory is counted',
  async () => {
    const [[one], [many]] = await Promise.all([start(1), start(1, '--cluster-databases', '1024')]);
    expect((await memory(many, 'used_memory_rss')) - (await memory(one, 'used_memory_rss'))).toBeLessThan(
      30e6,
    );
    const empty = await memory(many, 'used_memory');
    await many.client.pipeline(
      Array.from({ length: 100 }, (_, db) => [
        ['SELECT', db],
        ['SET', 'k', 1],
      ]).flat(),
    );
    expect(await memory(many, 'used_memory')).toBeGreaterThan(empty + 600_000);
    await many.client.send('FLUSHALL', 'SYNC');
    expect(await memory(many, 'used_memory')).toBeLessThan(empty + 1e6);
  },
);

const inManySlots = (command: string, ...args: (string | number)[]) =>
  Array.from({ length: 10_000 }, (_, i) => [command, `key:${i}`, ...args]);

test("a slot's tables are counted, and freed with its last key", async () => {
  const [node] = await start(1);
  const empty = await memory(node, 'used_memory');
  const growth = async () => (await memory(node, 'used_memory')) - empty;
  await node.client.pipeline(inManySlots('SET', 1));
  expect(await growth()).toBeGreaterThan(1.5e6);
  await node.client.pipeline(inManySlots('PEXPIRE', 1));
  await expect.poll(growth).toBeLessThan(300_000);
  await node.client.pipeline(inManySlots('SET', 1, 'XX'));
  await expect.poll(growth).toBeLessThan(300_000);
});

test('the tables of emptied slots do not fill a small cache', async () => {
  const [node] = await start(1, '--maxmemory-policy', 'allkeys-lru');
  await node.client.send('CONFIG', 'SET', 'maxmemory', (await memory(node, 'used_memory')) + 1e6);
  expect(new Set(await node.client.pipeline(inManySlots('SET', 1, 'EX', 9000)))).toEqual(new Set(['OK']));
  expect(await node.client.send('DBSIZE')).toBeGreaterThan(1000);
});

test('a save keeps the keys of slots that are emptied meanwhile', async () => {
  const [{ client }] = await start(1, '--rdb-key-save-delay', '1000');
  await client.pipeline([...inManySlots('SET', 1), ['BGSAVE'], ...inManySlots('DEL')]);
  await client.send('CONFIG', 'SET', 'rdb-key-save-delay', 0);
  await expect.poll(() => infoField(client, 'rdb_bgsave_in_progress')).toBe('0');
  expect(await client.pipeline([['DEBUG', 'RELOAD', 'NOSAVE'], ['DBSIZE']])).toEqual(['OK', 10_000]);
});
