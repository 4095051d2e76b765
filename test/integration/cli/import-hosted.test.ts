/** Hosted services report less than a server does, and export their files in other shapes. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { undoRestore } from '../../support/backup.js';
import { run, runImport, startRelay, startServer } from '../../support/moving.js';
import { temporaryDirectory } from '../../support/tool-process.js';

/** Its INFO has no keyspace section, and it allows no replication. */
async function startService(...rules: string[]) {
  const { client, port } = await startServer('Kvasir');
  await run(client, 'SELECT 3', 'SET far 1', 'SELECT 0', 'SET near 1', [
    'ACL',
    'SETUSER',
    'default',
    '-sync',
    '-psync',
    ...rules,
  ]);
  const hide = (reply: string) => reply.replaceAll('# Keyspace', '# Keyspacx').replace(/\ndb(?=\d)/g, '\nxx');
  return { client, address: await startRelay(port, hide) };
}

test('a service without INFO keyspace is counted by DBSIZE, as a source and as a target', async () => {
  const [service, other] = await Promise.all([startService(), startServer('Kvasir')]);
  expect(await runImport(0, service.address, other.address)).toContain('Copied 2 keys');
  await run(other.client, 'FLUSHALL');
  const output = await runImport(0, '--flush', '--no-follow', other.address, service.address);
  expect(output).toContain('Deleted from the target: 2 keys');
  await undoRestore(output);
  expect(await run(service.client, 'GET near', 'SELECT 3', 'GET far')).toEqual(['1', 'OK', '1']);
});

test.each(['DBSIZE', 'SELECT'])('a service that forbids %s is not taken for empty', async (command) => {
  const [service, other] = await Promise.all([startService(`-${command}`), startServer('Kvasir')]);
  await run(other.client, 'SET own 1');
  expect(await runImport(1, '--flush', service.address, other.address)).toContain(`${command} failed`);
  expect(await runImport(1, '--flush', other.address, service.address)).toContain(`${command} failed`);
  expect([await other.client.send('DBSIZE'), await service.client.send('EXISTS', 'near')]).toEqual([1, 1]);
});

test('a service without a replication ID is not flushed as its own target under another address', async () => {
  const [{ client, port }, other] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  await run(client, 'SET k 1', 'ACL SETUSER default -sync -psync');
  const hide = (reply: string) => reply.replaceAll('master_replid', 'master_xxxxxx');
  const [first, second, third] = await Promise.all(
    [port, port, other.port].map((to) => startRelay(to, hide)),
  );
  expect(await runImport(1, '--flush', first!, second!)).toContain('the target is the source');
  expect(await client.send('GET', 'k')).toBe('1');
  expect(await runImport(0, '--flush', first!, third!)).toContain('Copied 1 key');
});

const padded = (rdb: Buffer) => Buffer.concat([rdb, Buffer.alloc(100_000)]);

test.each<[string, (rdb: Buffer) => Buffer, string]>([
  ['padded', padded, 'Copied 20000 keys'],
  ['gzipped', gzipSync, 'Copied 20000 keys'],
  ['padded, gzipped and padded', (rdb) => padded(gzipSync(padded(rdb))), 'Copied 20000 keys'],
  ['gzipped and cut off', (rdb) => gzipSync(rdb).subarray(0, -3), 'gzip compression is damaged'],
  [
    'padded before a command',
    (rdb) => Buffer.concat([padded(rdb), Buffer.from('PING')]),
    'More data follows',
  ],
])('an export that is %s', async (_, change, expected) => {
  const directory = temporaryDirectory();
  const { client, address } = await startServer('Kvasir', '--dir', directory);
  await run(client, 'DEBUG POPULATE 20000', 'SAVE', 'FLUSHDB');
  const file = join(directory, 'export');
  writeFileSync(file, change(readFileSync(join(directory, 'dump.rdb'))));
  const isSound = expected.startsWith('Copied');
  expect(await runImport(isSound ? 0 : 1, file, address)).toContain(expected);
  expect(await client.send('DBSIZE')).toBe(isSound ? 20_000 : 0);
});
