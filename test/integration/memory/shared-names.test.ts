/** Hashes that share their field names still do so after they have been copied, in whatever order they arrive. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Member, startCluster } from '../../support/cluster.js';
import { startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';
import { startMigration } from '../../support/slot-migration.js';

/** 200 groups of 6 hashes that all share their names: the first ones of each group, which do not, are deleted. ARGV[1] fields of each have a TTL. */
const FILL = `for group = 1, 200 do
  local fields = {}
  for i = 1, 10 do fields[2 * i - 1] = group .. string.rep('n', 40) .. i; fields[2 * i] = i end
  for i = 1, 16 do server.call('HSET', '{b}' .. group .. ':' .. i, unpack(fields)) end
  for i = 1, 16 do
    for f = 1, tonumber(ARGV[1]) do
      server.call('HEXPIRE', '{b}' .. group .. ':' .. i, 10000 * f, 'FIELDS', 1, fields[2 * f - 1])
    end
  end
  for i = 1, 10 do server.call('DEL', '{b}' .. group .. ':' .. i) end
end`;
const RESTORE = `local dumps = {}
for _, key in ipairs(server.call('KEYS', '*')) do dumps[key] = server.call('DUMP', key); server.call('DEL', key) end
for key, dump in pairs(dumps) do server.call('RESTORE', key, 0, dump) end`;

const saved = async (client: RespClient) => Number(await infoField(client, 'hash_names_saved_bytes'));

let source: Member;
let target: Member;

beforeAll(async () => {
  const options = [
    '--cluster-node-timeout',
    '60000',
    '--aof-use-rdb-preamble',
    'no',
    '--repl-diskless-sync-delay',
    '0',
  ];
  [source, target] = (await startCluster(2, 0, options)) as [Member, Member];
});
afterAll(() => Promise.all([source.server.kill(), target.server.kill()]));

async function fill(ttls = 0): Promise<number> {
  expect(
    await source.client.pipeline([
      ['FLUSHALL', 'SYNC'],
      ['EVAL', FILL, 1, 'b', ttls],
    ]),
  ).toEqual(['OK', null]);
  return saved(source.client);
}

test('hash-share-field-names turns sharing off for writes and loads', async () => {
  const { client } = source;
  await client.send('CONFIG', 'SET', 'hash-share-field-names', 'no');
  expect(await fill()).toBe(0);
  await client.send('DEBUG', 'RELOAD');
  expect(await saved(client)).toBe(0);
  await client.send('CONFIG', 'SET', 'hash-share-field-names', 'yes');
});

const copies: Record<string, (client: RespClient) => Promise<RespClient>> = {
  'an RDB file': async (client) => {
    expect(await client.send('DEBUG', 'RELOAD')).toBe('OK');
    return client;
  },
  'an AOF of commands': async (client) => {
    await client.send('CONFIG', 'SET', 'appendonly', 'yes');
    await expect
      .poll(() => client.send('INFO', 'persistence'))
      .toMatch(/aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0/);
    expect(await client.send('DEBUG', 'LOADAOF')).toBe('OK');
    return client;
  },
  RESTORE: async (client) => {
    expect(await client.send('EVAL', RESTORE, 1, 'b')).toBe(null);
    return client;
  },
  'a full sync': async () => {
    const replica = await startKvasir(['--repl-diskless-load', 'swapdb', '--enable-debug-command', 'yes']);
    onTestFinished(() => replica.kill());
    const client = await replica.connect();
    await client.send('REPLICAOF', '127.0.0.1', source.server.port);
    await expect.poll(() => infoField(client, 'master_link_status')).toBe('up');
    return client;
  },
  'a slot migration': async () => {
    const keys = await source.client.send('DBSIZE');
    await startMigration(source, target);
    // An earlier job may have succeeded too.
    await expect.poll(() => target.client.send('DBSIZE')).toBe(keys);
    await expect.poll(() => source.client.send('DBSIZE')).toBe(0);
    [source, target] = [target, source];
    return source.client;
  },
};

const cases = Object.entries(copies).flatMap(([through, copy]) =>
  [0, 10].map((ttls) => ({ through, copy, ttls })),
);

test.each(cases)('names stay shared through $through, with $ttls TTLs', async ({ copy, ttls }) => {
  const before = await fill(ttls);
  expect(before).toBeGreaterThan(400_000);
  expect(await saved(await copy(source.client))).toBeGreaterThan(0.75 * before);
});

/** 2,000 hashes in each of three schemas. Each loses 6 random fields of 20, and ARGV[1] of the others have a TTL. */
const EXPIRE_SOME = `for i = 1, 6000 do
  local key, names, fields = '{b}' .. i, {}, {'id', i}
  for n = 1, 20 do
    names[n] = 'feature:' .. i % 3 .. ':' .. n .. ':enabled'
    fields[2 * n + 1] = names[n]; fields[2 * n + 2] = n
  end
  server.call('HSET', key, unpack(fields))
  for n = 1, 6 + ARGV[1] do
    server.call('HPEXPIRE', key, n <= 6 and 1 or 1e9, 'FIELDS', 1, table.remove(names, math.random(#names)))
  end
end`;
const SIZE = `local sum = 0
for i = 1, 6000 do sum = sum + server.call('MEMORY', 'USAGE', '{b}' .. i) end
return {sum, server.sha1hex(cjson.encode(server.call('HGETALL', '{b}5999')))}`;

test.each(
  Object.keys(copies)
    .filter((through) => through !== 'an AOF of commands')
    .flatMap((through) => [0, 3].map((ttls) => ({ through, ttls }))),
)(
  'hashes whose fields have expired stay as small through $through, with $ttls TTLs',
  async ({ through, ttls }) => {
    const measure = async (client: RespClient) => {
      await client.send('READONLY');
      const [bytes, fields] = (await client.send('EVAL_RO', SIZE, 1, 'b')) as [number, string];
      return { bytes, fields, digest: await client.send('DEBUG', 'DIGEST') };
    };
    await source.client.pipeline([
      ['FLUSHALL', 'SYNC'],
      ['CONFIG', 'RESETSTAT'],
      ['EVAL', EXPIRE_SOME, 1, 'b', ttls],
    ]);
    await expect.poll(() => infoField(source.client, 'expired_fields')).toBe('36000');
    const before = await measure(source.client);
    const after = await measure(await copies[through]!(source.client));
    expect(after).toEqual({ ...before, bytes: expect.any(Number) });
    expect(after.bytes).toBeLessThan(1.05 * before.bytes);
  },
);

test('a copy of a long value has memory of its own, as it will after a restart', async () => {
  const { client } = source;
  const used = async () => Number(await infoField(client, 'used_memory'));
  const value = 'v'.repeat(100_000);
  for (const write of [['SET'], ['RPUSH'], ['HSET', 'f']]) {
    await client.pipeline([
      ['FLUSHALL', 'SYNC'],
      [write[0]!, '{b}', ...write.slice(1), value],
      ...Array.from({ length: 100 }, (_, i) => ['COPY', '{b}', `{b}${i}`]),
    ]);
    const before = await used();
    await client.send('DEBUG', 'RELOAD');
    expect(await used(), write[0]).toBeLessThan(1.05 * before);
  }
});
