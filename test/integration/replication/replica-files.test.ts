/** A replica's files and functions agree with its data after interrupted syncs, restarts and changes of `dbfilename`. */
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField, linked, same, until } from '../../support/replication.js';

const OPTIONS = [
  ...['--enable-debug-command', 'yes', '--enable-protected-configs', 'yes', '--save', ''],
  ...['--repl-diskless-sync-delay', '0', '--loading-process-events-interval-bytes', '1024'],
];

async function start(...options: string[]) {
  const server = await startKvasir([...OPTIONS, ...options]);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

type Node = Awaited<ReturnType<typeof start>>;

function directory(): string {
  const dir = mkdtempSync(join(tmpdir(), 'kvasir-replica-files-'));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

const reaches = ({ client }: Node, name: string, wanted: string) =>
  until(
    name,
    () => infoField(client, name),
    (value) => value === wanted,
  );

async function beginSlowLoad(replica: Node, primary: Node): Promise<void> {
  await primary.client.send('CONFIG', 'SET', 'rdbcompression', 'no');
  await primary.client.send('DEBUG', 'POPULATE', 500, 'k', 2000);
  await replica.client.send('CONFIG', 'SET', 'key-load-delay', 50_000);
  await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
  await reaches(replica, 'loading', '1');
}

/** Points `dbfilename` at an older file while the received one loads. */
async function syncWithRename(replica: Node, primary: Node): Promise<void> {
  await replica.client.pipeline([
    ['SET', 'old', 'v'],
    ['CONFIG', 'SET', 'dbfilename', 'backup.rdb'],
    ['SAVE'],
    ['CONFIG', 'SET', 'dbfilename', 'dump.rdb'],
  ]);
  await beginSlowLoad(replica, primary);
  await replica.client.send('CONFIG', 'SET', 'dbfilename', 'backup.rdb', 'key-load-delay', 0);
  await linked(replica.client);
}

test('rdb-del-sync-files removes only the received file', async () => {
  const dir = directory();
  const [a, b] = await Promise.all([start(), start('--dir', dir, '--rdb-del-sync-files', 'yes')]);
  await syncWithRename(b, a);
  await b.server.logged(/Removing the RDB file obtained/);
  await b.client.send('PING');
  expect(['dump.rdb', 'backup.rdb'].filter((name) => existsSync(join(dir, name)))).toEqual(['backup.rdb']);
});

test('a failed load leaves no function that snapshots would lack', async () => {
  const [a, b] = await Promise.all([
    start('--rdb-key-save-delay', '50000', '--rdbcompression', 'no'),
    start('--repl-diskless-load', 'flush-before-load'),
  ]);
  await a.client.send('DEBUG', 'POPULATE', 500, 'k', 20_000);
  await b.client.send('FUNCTION', 'LOAD', "#!lua name=l\nredis.register_function('f', function() end)");
  await b.client.send('REPLICAOF', '127.0.0.1', a.server.port);
  await b.server.logged(/Loading RDB produced by/);
  await a.server.kill();
  await b.server.logged(/Discarding the half-loaded data/);
  expect(await b.client.send('FUNCTION', 'LIST')).toEqual([]);
});

test('a restarted replica saves its position before it has reconnected', async () => {
  const dir = directory();
  const [a, first] = await Promise.all([start(), start('--dir', dir)]);
  const following = ['--dir', dir, '--replicaof', '127.0.0.1', String(a.server.port)];
  await first.client.send('REPLICAOF', '127.0.0.1', a.server.port);
  await linked(first.client);
  await a.client.send('SELECT', 3);
  await a.client.send('INCR', 'n');
  await same(a.client, first.client);
  await first.client.send('SAVE');
  await first.server.kill();
  await a.client.send('INCR', 'n');

  const second = await start(...following, '--primaryauth', 'wrong');
  await second.client.send('SAVE');
  await second.server.kill();

  const third = await start(...following);
  await linked(third.client);
  await same(a.client, third.client);
  expect(await infoField(a.client, 'sync_full')).toBe('1');
});
