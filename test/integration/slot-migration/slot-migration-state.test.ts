/** Slot migrations that meet earlier state or other work on their nodes. */
import { randomBytes } from 'node:crypto';
import { afterEach, expect, test } from 'vitest';
import {
  type Member,
  meet,
  memberOptions,
  startCluster,
  up,
  waitUntilAllKnown,
} from '../../support/cluster.js';
import { DiskServer } from '../../support/disk-servers.js';
import { freePort } from '../../support/kvasir.js';
import { infoField, linked, same, until } from '../../support/replication.js';
import { jobReaches, SLOT, startMigration } from '../../support/slot-migration.js';

let members: Member[] = [];
afterEach(async () => {
  for (const { server } of members.splice(0)) await server.kill();
});

async function start(primaries: number, replicas = 0): Promise<[Member, Member]> {
  members = await startCluster(primaries, replicas, ['--cluster-node-timeout', '60000']);
  for (const { client } of members.slice(primaries)) await linked(client);
  return [members[0]!, members[1]!];
}

const setSlot = ({ client }: Member, ...words: string[]) => client.send('CLUSTER', 'SETSLOT', SLOT, ...words);
const keysInSlot = ({ client }: Member) => client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT);
const migrateKey = (from: Member, to: Member, key: string, ...options: string[]) =>
  from.client.send('MIGRATE', '127.0.0.1', to.server.port, key, 0, 30_000, ...options);
const hold = ({ client }: Member, step: 'PAUSE' | 'FAILOVER', on: number) =>
  client.send('DEBUG', 'SLOTMIGRATION', `PREVENT-${step}`, on);
const reaches = ({ client }: Member, name: string, value: string) =>
  until(
    name,
    () => infoField(client, name),
    (now) => now === value,
  );

/** Moves SLOT, and returns while the source still deletes its keys. */
async function moveLargeSlot(source: Member, target: Member): Promise<void> {
  await source.client.send('EVAL', "for i = 0, 19999 do redis.call('SET', '{b}:' .. i, 'x') end", 1, 'b');
  await startMigration(source, target);
  // Poll without a delay, because the deletion might finish during one.
  for (;;) {
    const reply = await source.client.send('GET', '{b}:0');
    if (typeof reply !== 'string') return;
  }
}

test('an import does not merge into keys that an abandoned key-by-key migration left', async () => {
  const [source, target] = await start(2);
  await source.client.send('RPUSH', 'b', 1, 2);
  await setSlot(target, 'IMPORTING', source.id);
  expect(await migrateKey(source, target, 'b', 'COPY')).toBe('OK');
  await setSlot(target, 'STABLE');
  await startMigration(source, target);
  await jobReaches(source, /^failed .*already has keys in slot 3300/);
  expect(await target.client.send('DBSIZE')).toBe(1);
  await target.client.send('CLUSTER', 'FLUSHSLOT', SLOT);
  await startMigration(source, target);
  await jobReaches(source, /^success/);
  expect(await target.client.send('LRANGE', 'b', 0, -1)).toEqual(['1', '2']);
});

test('a slot returns key by key while its old keys are being deleted', async () => {
  const [source, target] = await start(2);
  await moveLargeSlot(source, target);
  const replies = await source.client.pipeline([
    ['CLUSTER', 'SETSLOT', SLOT, 'IMPORTING', target.id],
    ['CLUSTER', 'COUNTKEYSINSLOT', SLOT],
  ]);
  expect(replies).toEqual(['OK', 0]);
  expect(await migrateKey(target, source, '{b}:0')).toBe('OK');
  expect(await keysInSlot(source)).toBe(1);
});

test('a slot returns atomically while its old keys are being deleted', async () => {
  const [source, target] = await start(2);
  await moveLargeSlot(source, target);
  await startMigration(target, source);
  await jobReaches(target, /^success/);
  expect(await keysInSlot(source)).toBe(20_000);
});

test('a manual failover succeeds while the source deletes the keys of a slot', async () => {
  const [source, target] = await start(2, 1);
  const replica = members[2]!;
  for (const { client } of members)
    await client.send('CONFIG', 'SET', 'cluster-manual-failover-timeout', 60_000);
  await moveLargeSlot(source, target);
  expect(await replica.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
  await reaches(replica, 'role', 'master');
  await until(
    'the deletion',
    () => keysInSlot(replica),
    (count) => count === 0,
  );
});

test('a key that was sampled for eviction before its slot left is not evicted while the slot returns', async () => {
  const [a, b] = await start(2);
  const fill = (tag: string) =>
    a.client.pipeline(Array.from({ length: 100 }, (_, i) => ['SET', `${tag}${i}`, Buffer.alloc(10_000)]));
  const evict = async () => {
    const before = Number(await infoField(a.client, 'evicted_keys'));
    await a.client.send(
      'CONFIG',
      'SET',
      'maxmemory',
      Number(await infoField(a.client, 'used_memory')) - 400_000,
    );
    await until(
      'evictions',
      () => infoField(a.client, 'evicted_keys'),
      (now) => Number(now) > before + 16,
    );
    await a.client.send('CONFIG', 'SET', 'maxmemory', 0);
  };
  await fill('{b}');
  await a.client.pipeline(Array.from({ length: 100 }, (_, i) => ['EXPIRE', `{b}${i}`, 1000]));
  await a.client.send('CONFIG', 'SET', 'maxmemory-policy', 'volatile-ttl');
  await evict();
  const left = await keysInSlot(a);
  await startMigration(a, b);
  await jobReaches(a, /^success/);
  await fill('{f}');
  await a.client.pipeline(Array.from({ length: 100 }, (_, i) => ['EXPIRE', `{f}${i}`, 2000]));
  await hold(b, 'PAUSE', 1);
  await startMigration(b, a);
  await jobReaches(b, /^waiting-to-pause/);
  await evict();
  expect(await keysInSlot(a)).toBe(left);
});

test("a busy script on the source does not drop the target's request", async () => {
  const [source, target] = await start(2);
  await source.client.send('SET', 'b', 1);
  await source.client.send('CONFIG', 'SET', 'busy-reply-threshold', 1);
  // The target asks for the pause when its save has ended.
  await target.client.send('CONFIG', 'SET', 'save', '3600 1', 'rdb-key-save-delay', 1_000_000);
  await startMigration(source, target);
  await jobReaches(source, /^replicating/);
  const script = (await source.server.connect()).send('EVAL', 'while true do end', 0);
  await until(
    'a busy script',
    () => source.client.send('PING'),
    (reply) => reply !== 'PONG',
  );
  await reaches(target, 'rdb_saves', '1');
  await reaches(target, 'rdb_bgsave_in_progress', '0');
  await new Promise((resolve) => setTimeout(resolve, 300));
  await source.client.send('SCRIPT', 'KILL');
  await script;
  await jobReaches(source, /^success/);
});

test.each(['in a transaction', 'while it was disconnected'])(
  'a promoted replica keeps the keys of a slot that was opened %s',
  async (when) => {
    const [source, target] = await start(2, 1);
    const replica = members[3]!;
    await source.client.send('SET', 'b', 'value');
    const open = ['CLUSTER', 'SETSLOT', SLOT, 'IMPORTING', source.id];
    await target.client.pipeline(
      when === 'in a transaction'
        ? [['MULTI'], open, ['EXEC']]
        : [['CLIENT', 'KILL', 'TYPE', 'replica'], open],
    );
    expect(await migrateKey(source, target, 'b')).toBe('OK');
    await same(target.client, replica.client);
    await replica.client.send('CLUSTER', 'FAILOVER', 'TAKEOVER');
    expect(await replica.client.pipeline([['ASKING'], ['GET', 'b']])).toEqual(['OK', 'value']);
  },
);

test('a target takes no slots during a manual failover of its shard', async () => {
  const [source, target] = await start(2, 1);
  const replica = members[3]!;
  await source.client.send('SET', 'b', 'value');
  await hold(target, 'FAILOVER', 1);
  await startMigration(source, target);
  await jobReaches(target, /^failover-granted/);
  // Without the source's vote the election cannot end.
  process.kill(source.server.pid, 'SIGSTOP');
  expect(await replica.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
  await reaches(target, 'paused_actions', 'write');
  await hold(target, 'FAILOVER', 0);
  await jobReaches(target, /failover occurred/);
  process.kill(source.server.pid, 'SIGCONT');
  await jobReaches(source, /^failed/);
  expect(await source.client.send('GET', 'b')).toBe('value');
});

test('an export fails, and the source goes on, when a spill file cannot be read', async () => {
  const [target] = await start(1);
  await target.client.send('CLUSTER', 'DELSLOTSRANGE', 0, 8191);
  const bus = await freePort();
  const options = ['--cluster-node-timeout', '60000', '--snapshot-memory-limit', '1mb'];
  const { client, disk } = await DiskServer.start(...memberOptions(bus), ...options);
  const source = { client, id: String(await client.send('CLUSTER', 'MYID')) } as Member;
  await client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 8191);
  await meet(source, target);
  await waitUntilAllKnown([source, target]);
  await up([source, target]);
  const fill = () =>
    client.pipeline(Array.from({ length: 400 }, (_, i) => ['SET', `{b}${i}`, randomBytes(50_000)]));
  await fill();
  await client.send('SET', 'f', 1);
  await client.send('CONFIG', 'SET', 'rdb-key-save-delay', 100_000);
  await hold(source, 'PAUSE', 1);
  await startMigration(source, target);
  await jobReaches(source, /^snapshotting/);
  await client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', 0, SLOT - 1, 'NODE', target.id);
  await jobReaches(source, /^waiting-to-pause/);
  process.kill(target.server.pid, 'SIGSTOP');
  await fill();
  await expect.poll(() => infoField(client, 'snapshot_spilled_bytes')).not.toBe('0');
  const reads = disk.hold('write-back', { path: '#*' });
  process.kill(target.server.pid, 'SIGCONT');
  await expect.poll(() => disk.calls().some(({ outcome }) => outcome === 'held')).toBe(true);
  expect(await client.send('GET', 'f')).toBe('1');
  disk.fail('write-back', { path: '#*' });
  reads.end();
  await until(
    'the failure',
    async () => String(await client.send('CLUSTER', 'GETSLOTMIGRATIONS')),
    (jobs) => jobs.includes('spill file'),
  );
  expect(await client.send('DBSIZE')).toBe(401);
});
