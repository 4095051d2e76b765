/** Neither the size of a slot nor the number of exports makes a migration fail. */
import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type Member, startCluster } from '../../support/cluster.js';
import { infoField, until } from '../../support/replication.js';

const MB = 2 ** 20;
/** The slot of {b}, which the first node owns. */
const SLOT = 3300;

let source: Member;
let target: Member;

beforeEach(async () => {
  [source, target] = (await startCluster(2, 0, [
    ...['--cluster-node-timeout', '60000', '--snapshot-memory-limit', '2mb'],
    ...['--client-output-buffer-limit', 'replica 2mb 0 0'],
  ])) as [Member, Member];
});

afterEach(async () => {
  for (const { client, server } of [source, target]) {
    client.close();
    await server.stop();
  }
});

async function states(): Promise<string[]> {
  const jobs = (await source.client.send('CLUSTER', 'GETSLOTMIGRATIONS')) as string[][];
  return jobs.map((job) => job[job.indexOf('state') + 1]!);
}

const untilAll = (pattern: RegExp) =>
  until('migration states', states, (all) => all.every((state) => pattern.test(state)), 60_000);

/** Moves the ranges, and runs `writes` while the snapshots are under way. */
async function migrate(
  ranges: number[][],
  keyDelayUs: number,
  writes: () => Promise<unknown>,
): Promise<void> {
  await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
  await source.client.send('CONFIG', 'SET', 'rdb-key-save-delay', keyDelayUs);
  const jobs = ranges.flatMap((range) => ['SLOTSRANGE', ...range, 'NODE', target.id]);
  expect(await source.client.send('CLUSTER', 'MIGRATESLOTS', ...jobs)).toBe('OK');
  await untilAll(/snapshotting|replicating|waiting-to-pause|failed/);
  await writes();
  await source.client.send('CONFIG', 'SET', 'rdb-key-save-delay', 0);
  const digest = await source.client.send('DEBUG', 'DIGEST');
  await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 0);
  expect(await untilAll(/success|failed/)).toEqual(ranges.map(() => 'success'));
  expect(await target.client.send('DEBUG', 'DIGEST')).toBe(digest);
}

test('values far beyond the output limit', async () => {
  const long = randomBytes(3 * MB);
  await source.client.pipeline([
    ['SETRANGE', '{b}bits', 48 * MB - long.length + 7, long],
    ['SETRANGE', '{b}bits', 15 * MB, long],
    ['EXPIRE', '{b}bits', 9999],
    ['HSET', '{b}hash', 'a', long, 'b', 'short', 'c', long],
    ['HEXPIRE', '{b}hash', 9999, 'FIELDS', 1, 'c'],
    ['RPUSH', '{b}list', 'first', long, 'middle', long, 'last'],
    ['SADD', '{b}set', long],
  ]);
  await target.client.send('CONFIG', 'SET', 'proto-max-bulk-len', '20mb');
  await migrate([[SLOT, SLOT]], 100_000, () =>
    source.client.pipeline([
      ['BITFIELD', '{b}bits', 'INCRBY', 'u8', `#${47 * MB}`, 1],
      ['APPEND', '{b}bits', 'tail'],
      ['LPOP', '{b}list', 2],
    ]),
  );
});

test.each([
  ['whole', 200],
  ['in pieces', 1000],
])('small writes to many hashes that are sent %s', async (_, fields) => {
  const keys = Array.from({ length: 100_000 / fields }, (_, i) => `{b}${i}`);
  const fill = "for i = 1, ARGV[1] do redis.call('HSET', KEYS[1], i, ARGV[2]) end";
  await source.client.pipeline(keys.map((key) => ['EVAL', fill, 1, key, fields, randomBytes(250)]));
  await migrate([[SLOT, SLOT]], 100_000, async () => {
    for (let round = 0; round < 5; round++)
      await source.client.pipeline(keys.map((key) => ['HINCRBY', key, 'n', 1]));
  });
});

test('twelve exports and a save at once', async () => {
  await source.client.pipeline(Array.from({ length: 2000 }, (_, i) => ['SET', `key:${i}`, i]));
  const ranges = Array.from({ length: 12 }, (_, i) => [i * 700, Math.min(i * 700 + 699, 8191)]);
  await source.client.send('CONFIG', 'SET', 'save', '3600 1', 'cluster-allow-replica-migration', 'no');
  await migrate(ranges, 10_000, async () => {
    await source.client.send('CONFIG', 'SET', 'rdb-key-save-delay', 0);
    expect(await source.client.send('BGSAVE')).toBe('Background saving started');
    await until(
      'the save',
      () => infoField(source.client, 'rdb_bgsave_in_progress'),
      (saving) => saving === '0',
    );
    expect(await infoField(source.client, 'rdb_last_bgsave_status')).toBe('ok');
    expect(await source.client.send('SET', '{b}', 1)).toBe('OK');
  });
});
