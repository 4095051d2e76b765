/** Commands that build far more than they are sent measure their room as `maxmemory` does. */
import { expect, onTestFinished, test } from 'vitest';
import { cgroupOf } from '../../support/cgroup.js';
import { startKvasir } from '../../support/kvasir.js';
import { run } from '../../support/moving.js';
import { infoField } from '../../support/replication.js';
import { RespError } from '../../support/resp-client.js';
import { SANITIZED } from '../../support/sanitized.js';

const MB = 1 << 20;
const refused = { message: expect.stringMatching(/^OOM /) };

async function startWith32Mb(policy: string, env = {}) {
  const server = await startKvasir(
    ['--maxmemory', '32mb', '--maxmemory-policy', policy, '--enable-debug-command', 'yes'],
    { env },
  );
  onTestFinished(() => server.kill());
  const client = await server.connect();
  return { client, used: async () => Number(await infoField(client, 'used_memory', 'memory')) };
}

test('the hash table of a large keyspace is not taken for free memory', async () => {
  const server = await startKvasir(['--enable-debug-command', 'yes']);
  onTestFinished(() => server.kill());
  const client = await server.connect();
  await client.send('DEBUG', 'POPULATE', 1e6);
  await client.send('JSON.SET', 'doc', '$', JSON.stringify(Array(400).fill(0)));
  const used = Number(await infoField(client, 'used_memory', 'memory'));
  await client.send('CONFIG', 'SET', 'maxmemory', used + 500_000);
  const replies = await client.pipeline([
    ['BF.RESERVE', 'filter', 0.01, 3e6],
    ['JSON.SET', 'doc', '$[*]', JSON.stringify('x'.repeat(10_000))],
    ['SET', 'small', 1],
  ]);
  expect(replies).toMatchObject([refused, refused, 'OK']);
});

test('lazy deletions do not lift the limit when nothing can be evicted', async () => {
  const { client, used } = await startWith32Mb('volatile-lru');
  const members = Array.from({ length: 300 }, (_, i) => `member:${i}`);
  await client.pipeline(members.map((_, i) => ['SADD', `set:${i}`, ...members]));
  await client.pipeline(members.map((_, i) => ['SETRANGE', `old:${i}`, 200_000, 'x']));
  for (const i of members.keys())
    await client.pipeline([
      ['UNLINK', `set:${i}`],
      ['SETRANGE', `new:${i}`, 800_000, 'x'],
    ]);
  expect(await used()).toBeLessThan(35 * MB);
});

test('large writes do not outrun the eviction of small keys', async () => {
  const { client } = await startWith32Mb('allkeys-random');
  await run(client, 'DEBUG POPULATE 30000 key 1000', 'CONFIG SET maxmemory-eviction-tenacity 0');
  const writes = Array.from({ length: 40 }, (_, i) => ['SETRANGE', `large:${i}`, MB, 'x']);
  const info = String((await client.pipeline([...writes, ['INFO', 'memory']])).at(-1));
  expect(Number(/used_memory:(\d+)/.exec(info)![1])).toBeLessThan(40 * MB);
});

test('a value gets the room that eviction can make, and no more', async () => {
  const { client, used } = await startWith32Mb('volatile-lru');
  await client.send('DEBUG', 'POPULATE', 29_000, 'key', 1000);
  expect(await client.send('BF.RESERVE', 'filter', 0.01, 6e6)).toMatchObject(refused);
  await client.send('CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru');
  expect(await client.send('BF.RESERVE', 'filter', 0.01, 40e6)).toMatchObject(refused);
  expect(await client.send('DBSIZE')).toBe(29_000);
  expect(await client.send('BF.RESERVE', 'filter', 0.01, 14e6)).toBe('OK');
  await expect.poll(used).toBeLessThan(33 * MB);
});

/** Each takes about 10 MB. */
const LARGE_WRITES: Record<string, (key: string) => (string | number)[]> = {
  string: (key) => ['SETRANGE', key, 10 * MB, 'x'],
  Bloom: (key) => ['BF.RESERVE', key, 0.01, 9e6],
  JSON: (key) => ['JSON.SET', 'doc', `$[*].${key}`, JSON.stringify('x'.repeat(25_000))],
  vector: (key) => ['VADD', key, 'REDUCE', 1200, 'VALUES', 2000, ...Array(2000).fill(1), 'element'],
};

test.skipIf(SANITIZED).each(Object.keys(LARGE_WRITES))(
  'after a first write, %s values are refused only when the process is in danger',
  async (type) => {
    const { client, used } = await startWith32Mb('noeviction', cgroupOf(256 * MB));
    const writes = Array.from({ length: 20 }, (_, i) => LARGE_WRITES[type]!(`k${i}`).map(String));
    const script = `local replies = {}
      for i, command in ipairs(cjson.decode(ARGV[1])) do replies[i] = server.pcall(unpack(command)) end
      return replies`;
    const commands = [['JSON.SET', 'doc', '$', JSON.stringify(Array(400).fill({}))], ...writes];
    for (const requests of [
      [['MULTI'], ...commands, ['EXEC']],
      [['EVAL', script, 0, JSON.stringify(commands)]],
    ]) {
      await client.send('FLUSHALL', 'SYNC');
      const replies = (await client.pipeline(requests)).at(-1) as unknown[];
      expect(replies.findIndex((reply) => reply instanceof RespError)).toBeGreaterThan(6);
      expect(replies.at(-1)).toMatchObject(refused);
      expect(await used()).toBeLessThan(140 * MB);
    }
  },
);

test.skipIf(SANITIZED).each([
  ['the process is in danger', Array.from({ length: 20 }, (_, i) => ['COPY', 'source', `copy:${i}`])],
  ['one value does not fit', [['BF.RESERVE', 'filter', 0.01, 40e6]]],
])('a transaction deletes nothing after %s', async (_, writes) => {
  const { client } = await startWith32Mb('noeviction', cgroupOf(256 * MB));
  await client.send('RPUSH', 'source', ...Array(10_000).fill('x'.repeat(1000)));
  const later = [
    ['DEL', 'source'],
    ['EVAL', "server.call('DEL', 'source')", 0],
    ['EXISTS', 'source'],
  ];
  const replies = (await client.pipeline([['MULTI'], ...writes, ...later, ['EXEC']])).at(-1) as unknown[];
  expect(replies.slice(-4)).toMatchObject([refused, refused, refused, 1]);
});

test('other clients are served while a write waits for eviction', async () => {
  const server = await startKvasir(['--enable-debug-command', 'yes', '--maxmemory-policy', 'allkeys-random']);
  onTestFinished(() => server.kill());
  const [writer, other] = [await server.connect(), await server.connect()];
  await writer.send('DEBUG', 'POPULATE', 500_000);
  await writer.send('CONFIG', 'SET', 'maxmemory', `${await infoField(writer, 'used_memory', 'memory')}`);
  process.kill(server.pid, 'SIGSTOP');
  const written = writer.pipeline([1, 2, 3].map((key) => ['SETRANGE', key, 5 * MB, 'x']));
  const waiting = infoField(other, 'postponed_for_memory', 'clients');
  process.kill(server.pid, 'SIGCONT');
  expect(await waiting).toBe('1');
  expect(await written).toEqual(Array(3).fill(5 * MB + 1));
});
