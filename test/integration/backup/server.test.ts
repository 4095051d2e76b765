import { randomBytes } from 'node:crypto';
import { copyFileSync, cpSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { codeBlocks, readPage } from '../../docs/pages.js';
import {
  backedUp,
  backupInfo,
  backupTool,
  rewriteAof,
  startServer,
  TestStore,
} from '../../support/backup.js';
import { errorOf } from '../../support/group.js';
import { runKvasir } from '../../support/kvasir.js';
import { linked } from '../../support/replication.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const LIBRARY = "#!lua name=lib\nserver.register_function('answer', function() return 42 end)";

test.each(['yes', 'no'])(
  'each second comes back, through rewrites (aof-use-rdb-preamble %s)',
  async (preamble) => {
    const store = new TestStore();
    const { client } = await startServer([...store.options, '--aof-use-rdb-preamble', preamble]);
    await client.pipeline([
      ['FUNCTION', 'LOAD', LIBRARY],
      ['FT.CREATE', 'books', 'SCHEMA', 'title', 'TEXT'],
      ['HSET', 'book', 'title', 'running'],
      ['JSON.SET', 'doc', '$', '{"a":[1]}'],
      ['BF.ADD', 'filter', 'x'],
      ['SET', 'large', randomBytes(5 << 20), 'EX', 10_000],
      ['SELECT', 3],
    ]);
    const states: [string, unknown][] = [];
    for (let round = 0; round < 2; round++) {
      await client.send('INCR', 'counter');
      await rewriteAof(client);
      await client.send('XADD', 'stream', '*', 'round', round);
      states.push([await backedUp(client), await client.send('DEBUG', 'DIGEST')]);
    }
    await client.send('FLUSHALL');
    await backedUp(client);
    for (const [at, digest] of states) {
      const replies = await store.query(
        { at },
        'DEBUG DIGEST',
        'FCALL answer 0',
        'FT.SEARCH books run NOCONTENT',
      );
      expect(replies).toEqual([digest, 42, [1, 'book']]);
    }
    expect(await store.query({}, 'DBSIZE')).toEqual([0]);
    expect(store.chains).toHaveLength(1);
  },
);

test('the tools list a flush, and stop before its transaction', async () => {
  const store = new TestStore();
  const { client, server } = await startServer([...store.options, '--databases', '32']);
  await backedUp(client);
  await client.pipeline([
    ['SELECT', 20],
    ['SET', 'k', 'kept'],
    ['MULTI'],
    ['SET', 'k', 'x'],
    ['FLUSHDB'],
    ['EXEC'],
  ]);
  await server.stop();
  expect((await backupTool(['list', store.path])).stdout).toMatch(
    /^server \w{12}, .*\n {2}restorable {2}20.*\n {2}FLUSHDB .* in database 20\n$/,
  );
  expect(await backupTool(['verify', store.path])).toMatchObject({ code: 0, stderr: '' });
  const dir = join(temporaryDirectory(), 'new');
  const args = ['restore', store.path, '--dir', dir, '--before-flush'];
  expect(await backupTool(args)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('Restored 1 keys'),
  });
  expect(await backupTool(args)).toMatchObject({ code: 1, stderr: expect.stringContaining('is not empty') });
  for (const root of [dir, store.path]) {
    for (const name of readdirSync(root, { recursive: true, encoding: 'utf8' }))
      expect(statSync(join(root, name)).mode & 0o077, name).toBe(0);
  }
  const restored = await startServer(['--dir', dir, '--databases', '32']);
  expect(
    await restored.client.pipeline([
      ['SELECT', 20],
      ['GET', 'k'],
    ]),
  ).toEqual(['OK', 'kept']);
});

test('a shutdown stores the last write, and the manual restores it by hand', async () => {
  const store = new TestStore();
  const { client, server } = await startServer([...store.options, '--backup-upload-interval-ms', '600000']);
  await expect.poll(() => backupInfo(client)).toMatchObject({ backup_state: 'ok' });
  await client.send('SET', 'last', 'early');
  const second = Math.floor(Date.now() / 1000);
  await expect.poll(() => Date.now()).toBeGreaterThan(second * 1000 + 1000);
  await client.send('SET', 'last', 'write');
  await server.stop();
  const dir = temporaryDirectory();
  const script = codeBlocks(readPage('docs/reference/backup.md'), 'sh').find((block) =>
    block.includes('gunzip'),
  )!;
  const shell = new ToolProcess(['sh', '-ec', `cd ${dir}\n${script}`], {
    chain: join(store.path, store.chains[0]!),
  });
  expect(await shell.finish()).toMatchObject({ code: 0 });
  copyFileSync(join(dir, 'data/appendonly.aof'), join(dir, 'appendonly.aof'));
  await new ToolProcess([
    ...KVASIR,
    'check-aof',
    '--truncate-to-timestamp',
    second,
    join(dir, 'appendonly.aof'),
  ]).finish();
  const earlier = await startServer(['--dir', dir, '--appendonly', 'yes']);
  expect(await earlier.client.send('GET', 'last')).toBe('early');
  const restored = await startServer(['--dir', join(dir, 'data'), '--appendonly', 'yes']);
  expect(await restored.client.send('GET', 'last')).toBe('write');
});

test('a running target gets the matching keys, and loses its own only when told', async () => {
  const store = new TestStore();
  const { client, address } = await startServer(store.options);
  await client.send('MSET', 'user:1', 'old', 'user:2', 'old', 'other', 'old');
  await client.send('SET', 'user:brief', 'old', 'PX', 2000);
  const at = await backedUp(client);
  await client.pipeline([
    ['DEL', 'user:1'],
    ['MSET', 'user:2', 'new', 'other', 'new'],
  ]);
  await expect.poll(() => client.send('EXISTS', 'user:brief')).toBe(0);
  const values = () => client.send('MGET', 'user:1', 'user:2', 'other', 'user:brief');
  const match = ['user:*'];
  await expect(store.restore(address, { at, match })).rejects.toThrow('--replace overwrites');
  await expect(store.restore(address, { at, match, flush: true })).rejects.toThrow(
    '--flush would also delete',
  );
  await expect(store.restore(address, { at, match: ['none'] })).rejects.toThrow('No key matches');
  expect(await values()).toEqual([null, 'new', 'new', null]);
  await store.restore(address, { at, match, replace: true });
  expect(await values()).toEqual(['old', 'old', 'new', null]);
  expect(await store.query({ at, match: ['oth*'] }, 'KEYS *')).toEqual([['other']]);
  await store.restore(address, { at, flush: true });
  expect(await values()).toEqual(['old', 'old', 'old', null]);
});

test('without an AOF there are snapshots, which leave no file in dir', async () => {
  const store = new TestStore();
  const { client, server } = await startServer([
    ...store.options,
    '--appendonly',
    'no',
    '--backup-snapshot-interval',
    '1',
  ]);
  await client.send('SET', 'k', 'first');
  await backedUp(client);
  const at = await backedUp(client);
  await client.send('SET', 'k', 'second');
  await backedUp(client);
  expect(await store.query({ at }, 'GET k')).toEqual(['first']);
  expect(await store.query({}, 'GET k')).toEqual(['second']);
  await expect
    .poll(() => readdirSync(server.directory))
    .toEqual(['backup-id', expect.stringMatching(/^backup-runs-/)]);
  await client.pipeline([
    ['CONFIG', 'SET', 'appendonly', 'yes'],
    ['SET', 'k', 'third'],
  ]);
  await expect.poll(() => store.query({}, 'GET k')).toEqual(['third']);
  expect(await backupInfo(client)).toMatchObject({ backup_mode: 'aof', backup_gaps: '0' });
});

test('a restart keeps the ID, and a restored server takes a new one', async () => {
  const store = new TestStore();
  const first = await startServer(store.options);
  await first.client.send('SET', 'k', 'first');
  await first.server.restart({ crash: true });
  const client = await first.server.connect();
  await backedUp(client);
  const dir = temporaryDirectory();
  await store.restore(undefined, { dir });
  const second = await startServer([...store.options, '--dir', dir]);
  await second.client.send('APPEND', 'k', ' and second');
  await backedUp(second.client);
  expect(await store.list()).toHaveLength(2);
  await expect(store.query({})).rejects.toThrow('Choose one with --deployment');
  for (const node of [client, second.client]) {
    const deployment = (await backupInfo(node)).backup_id!;
    expect(await store.query({ deployment }, 'GET k')).toEqual([await node.send('GET', 'k')]);
  }
});

test('backup-to is protected, can change at run time, and takes no credentials', async () => {
  const store = new TestStore();
  const locked = await startServer([]);
  for (const name of ['backup-to', 'backup-retention'])
    expect(errorOf(await locked.client.send('CONFIG', 'SET', name, '1'))).toContain('protected');
  const refused = await runKvasir(['--port', '0', '--backup-to', 's3://key:hunter2@bucket']);
  expect(refused.stderr).toContain('takes no credentials');
  expect(refused.stdout + refused.stderr).not.toContain('hunter2');

  const { client } = await startServer(['--appendonly', 'yes', '--enable-protected-configs', 'yes']);
  await client.send('SET', 'k', 'before');
  await client.send('CONFIG', 'SET', 'backup-to', store.path, 'backup-upload-interval-ms', 100);
  const at = await backedUp(client);
  await client.pipeline([
    ['SET', 'k', 'after'],
    ['CONFIG', 'SET', 'backup-to', ''],
  ]);
  await expect.poll(() => backupInfo(client)).toEqual({ backup_state: 'off' });
  await expect.poll(() => store.query({}, 'GET k')).toEqual(['after']);
  expect(await store.query({ at }, 'GET k')).toEqual(['before']);
});

test('a stored backup of format 1 restores, and is continued', async () => {
  const store = new TestStore();
  cpSync(join(import.meta.dirname, '../../fixtures/backup-format-1'), store.path, { recursive: true });
  expect(await store.query({ beforeFlush: true }, 'GET k')).toEqual(['before']);
  expect(await store.query({}, 'GET k')).toEqual(['after']);
  const dir = temporaryDirectory();
  const first = await startServer([...new TestStore().options, '--dir', dir]);
  const { backup_id: id } = await backupInfo(first.client);
  await first.server.stop();
  const idFile = join(dir, 'backup-id');
  writeFileSync(idFile, readFileSync(idFile, 'utf8').replace(id!, (await store.list())[0]!.id));
  const { client } = await startServer([...store.options, '--dir', dir]);
  await client.send('SET', 'k', 'continued');
  expect(await store.query({ at: await backedUp(client) }, 'GET k')).toEqual(['continued']);
  expect(await store.query({ beforeFlush: true }, 'GET k')).toEqual(['before']);
});

test('renamed commands need the configuration file, because a manifest does not have their names', async () => {
  const store = new TestStore();
  const config = join(temporaryDirectory(), 'kvasir.conf');
  writeFileSync(config, 'rename-command INCR secretincr\nrename-command KEYS ""\n');
  const { client } = await startServer(store.options, { config });
  await client.send('secretincr', 'k');
  await backedUp(client);
  expect(readFileSync(join(store.path, store.chains[0]!, 'manifest.json'), 'utf8')).not.toContain(
    'secretincr',
  );
  await expect(store.query({})).rejects.toThrow('add --config');
  expect(await store.query({ config }, 'GET k')).toEqual(['1']);
});

test('a restored directory has the file names of the configuration', async () => {
  const store = new TestStore();
  const [dir, config] = [temporaryDirectory(), join(temporaryDirectory(), 'kvasir.conf')];
  writeFileSync(config, 'dbfilename my.rdb\nappenddirname logs\nappendfilename "my é.aof"\n');
  const { client } = await startServer(store.options, { config });
  await client.send('SET', 'k', 'kept');
  await backedUp(client);
  await store.restore(undefined, { dir, config });
  expect(readdirSync(dir).sort()).toEqual(['logs', 'my.rdb']);
  const restored = await startServer(['--dir', dir, '--appendonly', 'yes'], { config });
  expect(await restored.client.send('GET', 'k')).toBe('kept');
});

test.each(['yes', 'no'])('the ID outlasts a change of dbfilename (appendonly %s)', async (appendonly) => {
  const store = new TestStore();
  const options = [...store.options, '--dir', temporaryDirectory(), '--enable-protected-configs', 'yes'];
  const start = async (...more: string[]) => {
    const node = await startServer([...options, '--appendonly', appendonly, ...more]);
    await expect.poll(() => backupInfo(node.client)).toMatchObject({ backup_state: 'ok' });
    return { ...node, id: (await backupInfo(node.client)).backup_id };
  };
  const first = await start();
  if (appendonly === 'no') await first.client.send('CONFIG', 'SET', 'dbfilename', 'new.rdb');
  await first.server.stop();
  expect((await start('--dbfilename', 'new.rdb')).id).toBe(first.id);
  expect((await start('--dbfilename', 'other.rdb', '--appendonly', 'no')).id).not.toBe(first.id);
});

test('a server without appendonly that stops soon after a full sync stores its last write', async () => {
  const store = new TestStore();
  const primary = await startServer(['--repl-diskless-sync-delay', '0']);
  await primary.client.pipeline(Array.from({ length: 200 }, (_, key) => ['SET', key, 'synced']));
  const { client, server } = await startServer(['--backup-to', store.destination, '--save', '3600 1']);
  await backedUp(client);
  await client.pipeline([
    ['CONFIG', 'SET', 'rdb-key-save-delay', 1_000_000],
    ['REPLICAOF', '127.0.0.1', primary.server.port],
  ]);
  await linked(client);
  await client.pipeline([
    ['REPLICAOF', 'NO', 'ONE'],
    ['SET', 'last', 'write'],
    ['CONFIG', 'SET', 'rdb-key-save-delay', 0],
  ]);
  await server.stop();
  expect(await store.query({}, 'DBSIZE', 'GET last')).toEqual([201, 'write']);
});
