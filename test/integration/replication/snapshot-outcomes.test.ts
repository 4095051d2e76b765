/**
 * Every way to end a background snapshot early, and the effect on the replicas and files that depend on it.
 */
import { mkdirSync, readdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField, linked, same } from '../../support/replication.js';
import { type RespClient, RespError } from '../../support/resp-client.js';

interface Node {
  server: RunningKvasir;
  client: RespClient;
}

async function start(...options: string[]): Promise<Node> {
  const server = await startKvasir([
    ...['--enable-debug-command', 'yes', '--enable-protected-configs', 'yes'],
    ...['--repl-diskless-sync-delay', '0', ...options],
  ]);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

/** Adds keys, and makes the next snapshot take `seconds`. */
async function slowSnapshots({ client }: Node, seconds = 1000): Promise<void> {
  await client.send('DEBUG', 'POPULATE', 100);
  await client.send('CONFIG', 'SET', 'rdb-key-save-delay', seconds * 10_000);
}

const FAST = ['CONFIG', 'SET', 'rdb-key-save-delay', '0'];
const saving = ({ client }: Node) => infoField(client, 'rdb_bgsave_in_progress');
const temporaryFiles = ({ server }: Node) =>
  readdirSync(server.directory).filter((n) => n.startsWith('temp-'));

/** Returns when the primary is writing the replica's snapshot. */
async function beginSync(primary: Node, replica: Node): Promise<void> {
  await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
  await expect.poll(() => saving(primary)).toBe('1');
}

/**
 * Checks that replication recovers. INCR and RPUSH would reveal a write that is applied twice. The BGSAVE
 * makes a snapshot that would wrongly be sent to a replica left over from the failed sync.
 */
async function expectRecovery(primary: Node, replica: Node): Promise<void> {
  await primary.client.pipeline([['INCR', 'counter'], ['RPUSH', 'list', 'a'], ['BGSAVE']]);
  await linked(replica.client);
  await same(primary.client, replica.client);
  expect(await replica.client.send('GET', 'counter')).toBe('1');
  await expect.poll(() => saving(primary)).toBe('0');
  expect(await infoField(primary.client, 'rdb_last_bgsave_status')).toBe('ok');
  expect(temporaryFiles(primary)).toEqual([]);
}

describe('a full sync whose snapshot ends early starts again', () => {
  test.each([
    ['BGSAVE CANCEL', 'disk'],
    ['BGSAVE CANCEL', 'diskless'],
    ['BGSAVE CANCEL', 'dual-channel'],
    ['FLUSHALL', 'disk'],
    ['DEBUG RELOAD', 'disk'],
    ['CLIENT KILL TYPE replica', 'disk'],
    ['CLIENT KILL TYPE replica', 'diskless'],
  ])('%s, %s', async (command, kind) => {
    const options = [
      ...['--repl-diskless-sync', kind === 'disk' ? 'no' : 'yes'],
      ...['--dual-channel-replication-enabled', kind === 'dual-channel' ? 'yes' : 'no'],
    ];
    const [primary, replica] = await Promise.all([start(...options), start(...options)]);
    await slowSnapshots(primary);
    await beginSync(primary, replica);
    const [, reply] = await primary.client.pipeline([FAST, command.split(' ')]);
    expect(reply).not.toBeInstanceOf(RespError);
    await expectRecovery(primary, replica);
    expect(await infoField(primary.client, 'sync_full')).toBe('2');
  });

  test('a SHUTDOWN that cancels it and then fails', async () => {
    const [primary, replica] = await Promise.all([start('--repl-diskless-sync', 'no'), start()]);
    await slowSnapshots(primary);
    await beginSync(primary, replica);
    // The rename cannot replace a directory.
    const obstacle = join(primary.server.directory, 'blocked.rdb');
    mkdirSync(obstacle);
    const replies = await primary.client.pipeline([
      [...FAST, 'dbfilename', 'blocked.rdb'],
      ['SHUTDOWN', 'SAVE', 'NOW'],
      ['CONFIG', 'SET', 'dbfilename', 'dump.rdb'],
    ]);
    expect(replies[1]).toBeInstanceOf(RespError);
    await expectRecovery(primary, replica);
  });

  test('a save that fails', async () => {
    const [primary, replica] = await Promise.all([start('--repl-diskless-sync', 'no'), start()]);
    const obstacle = join(primary.server.directory, 'dump.rdb');
    mkdirSync(obstacle);
    await replica.client.send('REPLICAOF', '127.0.0.1', primary.server.port);
    await primary.server.logged(/SYNC failed\. BGSAVE returned an error/);
    rmdirSync(obstacle);
    await expectRecovery(primary, replica);
  });
});

test('a replica gets the file that was saved for it, although dbfilename has changed', async () => {
  const [primary, replica] = await Promise.all([start('--repl-diskless-sync', 'no'), start()]);
  await primary.client.pipeline([
    ['CONFIG', 'SET', 'dbfilename', 'stale.rdb'],
    ['SAVE'],
    ['CONFIG', 'SET', 'dbfilename', 'dump.rdb'],
  ]);
  await slowSnapshots(primary, 2);
  await beginSync(primary, replica);
  await primary.client.send(...FAST, 'dbfilename', 'stale.rdb');
  await linked(replica.client);
  expect(await replica.client.send('DBSIZE')).toBe(100);
});

test('a foreground save replaces a running background save', async () => {
  const node = await start();
  await slowSnapshots(node);
  await node.client.pipeline([['BGSAVE'], FAST, ['SET', 'later', 'v'], ['DEBUG', 'RELOAD']]);
  expect(await saving(node)).toBe('0');
  await node.server.restart();
  expect(await (await node.server.connect()).send('DBSIZE')).toBe(101);
});

test.each(['disabled', 'flush-before-load', 'swapdb'])(
  'a full sync cancels the save of a replica without a save error: repl-diskless-load %s',
  async (load) => {
    const [primary, replica] = await Promise.all([
      start(),
      start('--save', '3600 1', '--repl-diskless-load', load),
    ]);
    await slowSnapshots(replica);
    await replica.client.pipeline([['BGSAVE'], ['REPLICAOF', '127.0.0.1', primary.server.port]]);
    await linked(replica.client);
    await primary.client.send('SET', 'k', 'v');
    expect(await primary.client.send('WAIT', 1, 0)).toBe(1);
    // After a diskless load, the journal needs a save of the new data.
    await expect.poll(() => infoField(replica.client, 'journal_status')).toBe('live');
    expect(await saving(replica)).toBe('0');
    expect(await infoField(replica.client, 'rdb_last_bgsave_status')).toBe('ok');
    expect(temporaryFiles(replica)).toEqual([]);
  },
);

test('a replica that is being sent a snapshot keeps its data when the primary is killed', async () => {
  const [primary, replica] = await Promise.all([start(), start()]);
  await replica.client.send('SET', 'own', 'v');
  await slowSnapshots(primary);
  await beginSync(primary, replica);
  await primary.server.kill();
  await expect.poll(() => infoField(replica.client, 'master_sync_in_progress')).toBe('0');
  expect(await replica.client.send('KEYS', '*')).toEqual(['own']);
  expect(temporaryFiles(replica)).toEqual([]);
});

test('FLUSHALL during a diskless sync reaches the replica after the snapshot', async () => {
  const [primary, replica] = await Promise.all([start(), start()]);
  await slowSnapshots(primary, 2);
  await beginSync(primary, replica);
  await primary.client.pipeline([FAST, ['FLUSHALL']]);
  await expectRecovery(primary, replica);
  expect(await replica.client.send('DBSIZE')).toBe(2);
  expect(await infoField(primary.client, 'sync_full')).toBe('1');
});

test('a replica keeps its data when its primary falls silent in the middle of a swapdb load', async () => {
  const [primary, replica] = await Promise.all([start(), start('--repl-diskless-load', 'swapdb')]);
  await replica.client.send('SET', 'own', 'v');
  await slowSnapshots(primary);
  await beginSync(primary, replica);
  await replica.server.logged(/Loading DB in memory/);
  process.kill(primary.server.pid, 'SIGSTOP');
  await replica.client.send('CONFIG', 'SET', 'repl-timeout', 1);
  await replica.server.logged(/Discarding temporary DB in background/);
  expect(await replica.client.send('KEYS', '*')).toEqual(['own']);
});

test('a replica that is repointed as its link is killed connects once', async () => {
  const [first, second, replica] = await Promise.all([start(), start(), start()]);
  await replica.client.send('REPLICAOF', '127.0.0.1', first.server.port);
  await linked(replica.client);
  await replica.client.pipeline([
    ['CLIENT', 'KILL', 'TYPE', 'primary'],
    ['REPLICAOF', '127.0.0.1', second.server.port],
  ]);
  await linked(replica.client);
  await expect.poll(() => infoField(first.client, 'connected_slaves')).toBe('0');
  expect(await infoField(second.client, 'connected_slaves')).toBe('1');
  expect(await infoField(second.client, 'sync_full')).toBe('1');
});
