/** An import deletes nothing on a target that would refuse its keys, and --check says the same. */
import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { run, runImport, startRelay, startServer } from '../../support/moving.js';
import { linked } from '../../support/replication.js';

const SERIES_VERSION_9 = Buffer.from('07814d20c1f9360f1009', 'hex').toString('latin1');

const load = (name: string) => [
  'FUNCTION',
  'LOAD',
  `#!lua name=${name}\nredis.register_function('f', function() end)`,
];

async function expectRefusal(reason: string, ...args: string[]): Promise<void> {
  for (const mode of ['--check', '--no-follow']) {
    const output = await runImport(1, mode, ...args);
    expect(output).toContain(reason);
    expect(output).toContain('Nothing was written');
  }
}

test('an older target takes plain series, and keeps its keys if one needs a newer encoding', async () => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  const older = await startRelay(
    target.port,
    (reply) => reply,
    (request) => request.replaceAll(SERIES_VERSION_9, 'unreadable'),
  );
  await run(source.client, 'TS.ADD plain 1 1');
  await runImport(0, '--flush', '--no-follow', source.address, older);
  await run(source.client, 'TS.ADD gaps 1 nan');
  await expectRefusal("keys such as 'gaps'", '--flush', source.address, older);
  expect(await run(target.client, 'KEYS *')).toEqual([['plain']]);
});

test('a target that forbids RESTORE is not flushed', async () => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  await run(source.client, 'SET k new');
  await run(target.client, 'SET k old', 'ACL SETUSER default -restore');
  await expectRefusal('NOPERM', '--flush', source.address, target.address);
  expect(await run(target.client, 'GET k')).toEqual(['old']);
});

test.each([
  ['--flush', 'resetkeys ~k', 'SET other 1', "may not write keys such as 'other'"],
  ['--flush', '-rpush', 'RPUSH k', "'rpush' command"],
  ['--flush', '-pexpireat', 'RPUSH k', "'pexpireat' command"],
  ['--flush', '-type', 'RPUSH k', "'type' command"],
  ['--replace', '-rpush', 'RPUSH k', "'rpush' command"],
  ['--replace', '-rename', 'RPUSH k', "'rename' command"],
])('%s deletes nothing for a user with %s', async (option, rules, write, reason) => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  const large = write === 'RPUSH k' ? [randomBytes(400_000), randomBytes(400_000)] : [];
  await run(source.client, [...write.split(' '), ...large], 'EXPIRE k 1000');
  await run(target.client, 'SET k old', 'CONFIG SET proto-max-bulk-len 1mb', `ACL SETUSER default ${rules}`);
  await expectRefusal(reason, option, source.address, target.address);
  expect(await run(target.client, 'GET k', 'DBSIZE')).toEqual(['old', 1]);
  await run(target.client, 'ACL SETUSER default +@all allkeys');
  await runImport(0, '--no-follow', option, source.address, target.address);
});

test.each(['--no-follow', '--scan'])('a target that refuses a library is not flushed (%s)', async (mode) => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  await run(source.client, 'SET k new', load('renamed'));
  await run(target.client, 'SET k old', load('former'));
  const args = ['--flush', mode, source.address, target.address];
  expect(await runImport(1, ...args)).toMatch(/Function f already exists\nNo key was deleted/);
  expect(await run(target.client, 'GET k', 'FUNCTION DELETE former')).toEqual(['old', 'OK']);
  await runImport(0, ...args);
  expect(await run(target.client, 'GET k', 'FCALL f 0')).toEqual(['new', null]);
});

test("a filter above the target's limit replaces one only by replication, which lifts the limit", async () => {
  const size = 1 << 20;
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  await run(source.client, `CF.RESERVE k ${size}`, [
    'CF.LOADCHUNK',
    'k',
    size + 1,
    randomBytes(size).toString('latin1'),
  ]);
  await run(
    target.client,
    `CONFIG SET proto-max-bulk-len 1500kb bf.bloom-memory-usage-limit ${size}`,
    'SET k old',
  );
  const args = ['--replace', source.address, target.address];
  await expectRefusal('Raise bf.', '--scan', ...args);
  await run(source.client, 'ACL SETUSER default -psync');
  expect(await runImport(1, ...args)).toContain('Nothing was written');
  expect(await run(target.client, 'GET k')).toEqual(['old']);
  await run(source.client, 'ACL SETUSER default +psync');
  await run(target.client, 'ACL SETUSER default -config|set');
  expect(await runImport(1, '--flush', ...args)).toContain('Nothing was written');
  expect(await run(target.client, 'GET k', 'ACL SETUSER default +@all')).toEqual(['old', 'OK']);
  await runImport(0, '--no-follow', ...args);
  expect(await run(target.client, 'TYPE k', 'DBSIZE')).toEqual(['MBbloomCF', 1]);
});

test('the check makes a full cache evict nothing', async () => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  await run(source.client, ['JSON.SET', 'j', '$', `"${randomBytes(2_000_000).toString('base64')}"`]);
  await run(target.client, ...Array.from({ length: 100 }, (_, i) => ['SET', i, randomBytes(100_000)]));
  const used = Number(/used_memory:(\d+)/.exec(`${await target.client.send('INFO', 'memory')}`)![1]);
  await run(target.client, `CONFIG SET maxmemory ${used + 1_000_000} maxmemory-policy allkeys-lru`);
  await runImport(0, '--check', '--flush', source.address, target.address);
  await run(target.client, 'ACL SETUSER default -restore');
  await expectRefusal('NOPERM', '--flush', source.address, target.address);
  expect(await run(target.client, 'DBSIZE')).toEqual([100]);
});

test.each(['--no-follow', '--scan'])('a target above its maxmemory gets its keys (%s)', async (mode) => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  const overfill = ['CONFIG SET maxmemory 0', 'DEBUG POPULATE 200000 old 100', 'CONFIG SET maxmemory 10mb'];
  const args = ['--flush', mode, source.address, target.address];
  await run(source.client, 'SET k new', load('renamed'));
  await run(target.client, load('former'), ...overfill);
  expect(await runImport(1, ...args)).toMatch(/Function f already exists\nEverything else is on the target/);
  expect(await run(target.client, 'GET k', 'DBSIZE')).toEqual(['new', 1]);
  await run(target.client, 'FUNCTION DELETE former', ...overfill);
  await runImport(0, ...args);
  expect(await run(target.client, 'DBSIZE', 'FCALL f 0')).toEqual([1, null]);
});

test('a full cache that refuses a library is not flushed', async () => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  await run(source.client, 'SET k new', load('renamed'));
  await run(target.client, load('former'), 'CONFIG SET maxmemory 10mb maxmemory-policy allkeys-lru');
  await run(target.client, ...Array.from({ length: 6000 }, (_, i) => ['SET', i, 'x'.repeat(2000)]));
  const output = await runImport(1, '--flush', '--no-follow', source.address, target.address);
  expect(output).toMatch(/Function f already exists\nNo key was deleted/);
  expect(await target.client.send('DBSIZE')).toBeGreaterThan(3000);
});

test('the check counts the backlog that the copy will fill', async () => {
  const [source, target, replica] = await Promise.all([
    startServer('Kvasir'),
    startServer('Kvasir'),
    startServer('Kvasir'),
  ]);
  await run(source.client, ...Array.from({ length: 1200 }, (_, i) => ['SET', i, randomBytes(10_000)]));
  await run(target.client, 'SET k old', 'CONFIG SET maxmemory 18mb repl-diskless-sync-delay 0');
  await run(replica.client, ['REPLICAOF', ...target.address.split(':')]);
  await linked(replica.client);
  const args = ['--flush', source.address, target.address];
  await expectRefusal('do not fit', ...args);
  expect(await run(target.client, 'GET k', 'CONFIG SET repl-backlog-size 1mb')).toEqual(['old', 'OK']);
  await runImport(0, '--no-follow', ...args);
});

test.each(['a', 'b'])('--replace needs the right to rename if only the large key %s exists', async (key) => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  const large = [randomBytes(400_000), randomBytes(400_000)];
  await run(source.client, ['RPUSH', 'a', ...large], ['RPUSH', 'b', ...large]);
  await run(
    target.client,
    `SET ${key} old`,
    'CONFIG SET proto-max-bulk-len 1mb',
    'ACL SETUSER default -rename',
  );
  await expectRefusal("'rename' command", '--replace', source.address, target.address);
  expect(await run(target.client, 'KEYS *')).toEqual([[key]]);
});
