/** The undo on targets and hosts that restrict it, and what the copy itself must leave alone. */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { undoRestore } from '../support/backup.js';
import { startCluster } from '../support/cluster.js';
import { freePort } from '../support/kvasir.js';
import { addressOf, run, startRelay, startServer, startTool } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { infoField } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const fill = (client: RespClient, count: number) =>
  run(client, ...Array.from({ length: count }, (_, i) => ['SET', `own${i}`, randomBytes(1000)]));
const digest = (client: RespClient) => client.send('DEBUG', 'DIGEST');
const undoArguments = (output: string) => /^ {2}kvasir (backup restore .*)/m.exec(output)![1].split(' ');

/** Adds keys, and returns the RDB file that the server saves them to. */
async function savedFile(client: RespClient, count = 50) {
  await fill(client, count);
  await run(client, 'SAVE');
  const [, directory] = (await client.send('CONFIG', 'GET', 'dir')) as string[];
  return join(directory, 'dump.rdb');
}

/** Kills an import once it has copied the keys, and returns its output. */
async function importAndDie(target: { address: string; client: RespClient }, ...options: string[]) {
  const source = await startServer('Kvasir');
  await run(source.client, 'MSET own0 new added new');
  const tool = startTool(['import', ...options, source.address, target.address]);
  await tool.printed('Ready to switch');
  tool.child.kill('SIGKILL');
  await expect.poll(() => target.client.send('CONFIG', 'GET', 'import-mode')).not.toContain('yes');
  return (await tool.ended).output;
}

/** A relay behind which the server refuses every RESTORE ... REPLACE. */
const refusingRelay = (port: number) =>
  startRelay(
    port,
    (reply) => reply,
    (request) => request.replaceAll('\r\nREPLACE\r\n', '\r\nREFUSED\r\n'),
  );

test('the undo of a copy in --undo-dir needs no TMPDIR', async () => {
  const target = await startServer('Kvasir');
  await fill(target.client, 10);
  const before = await digest(target.client);
  const output = await importAndDie(target, '--flush', '--undo-dir', temporaryDirectory());
  expect(await startTool(undoArguments(output), { TMPDIR: '/dev/null/x' }).ended).toMatchObject({ code: 0 });
  expect(await digest(target.client)).toBe(before);
});

test.each(['import', 'restore'])('Ctrl-C during the copy of cluster %s leaves no file', async (command) => {
  const [source, [member]] = await Promise.all([startServer('Kvasir'), startCluster(1)]);
  onTestFinished(() => member.server.kill());
  const [address, backup, TMPDIR] = [addressOf(member.server), temporaryDirectory(), temporaryDirectory()];
  await Promise.all([fill(source.client, 1), fill(member.client, 1)]);
  expect(await startTool(['cluster', 'backup', address, backup]).ended).toMatchObject({ code: 0 });
  await run(member.client, 'CONFIG SET repl-diskless-sync-delay 600');
  const from = command === 'import' ? ['--from', source.address] : [backup];
  const tool = startTool(['cluster', command, '--replace', address, ...from], { TMPDIR });
  await expect.poll(() => readdirSync(TMPDIR, { recursive: true })).toHaveLength(2);
  tool.child.kill('SIGINT');
  expect(await tool.ended).toEqual({
    code: command === 'import' ? 1 : 130,
    output: expect.stringContaining('Nothing was written'),
  });
  expect(readdirSync(TMPDIR)).toEqual([]);
});

describe.skipIf(findRedisServer() === undefined || findValkeyServer() === undefined)('the undo', () => {
  test.each(['Kvasir', 'Valkey', 'Redis'] as const)(
    'copy does not make %s save over the file that is imported',
    async (kind) => {
      const { client, port } = await startServer(kind, '--repl-diskless-sync', 'no');
      await fill(client, 50);
      await run(client, 'SAVE', 'FLUSHDB', 'SET later 1');
      const [, directory] = (await client.send('CONFIG', 'GET', 'dir')) as string[];
      const file = join(directory, 'dump.rdb');
      const before = readFileSync(file);
      const { code, output } = await startTool(['import', '--replace', file, await refusingRelay(port)])
        .ended;
      expect([code, output]).toEqual([1, expect.stringContaining('kvasir backup restore')]);
      expect(readFileSync(file).equals(before)).toBe(true);
    },
  );

  test('copy does not save over the imported file of a target that forbids CONFIG', async () => {
    const { client, port } = await startServer('Valkey', '--repl-diskless-sync', 'no');
    const file = await savedFile(client);
    await run(client, 'FLUSHDB', 'SET later 1', 'ACL SETUSER default -config');
    const before = readFileSync(file);
    const { code, output } = await startTool(['import', '--replace', file, await refusingRelay(port)]).ended;
    expect([code, output]).toEqual([1, expect.stringContaining('kvasir backup restore')]);
    expect(readFileSync(file).equals(before)).toBe(true);
  });

  test.each(['Kvasir', 'Valkey', 'Redis'] as const)(
    'keeps the imported file that a flush of %s empties under another path',
    async (kind) => {
      const { client, port } = await startServer(kind, '--save', '3600 1');
      const file = await savedFile(client);
      await run(client, 'FLUSHDB');
      const before = readFileSync(file);
      const container = await startRelay(
        port,
        (reply) => reply.replace(/(\ndir\r\n\$\d+\r\n\/)./, '$1_'),
        (request) => request.replaceAll('\r\nREPLACE\r\n', '\r\nREFUSED\r\n'),
      );
      const options = ['--flush', '--replace', '--undo-dir', temporaryDirectory()];
      const { code, output } = await startTool(['import', ...options, file, container]).ended;
      expect([code, readFileSync(file).equals(before)]).toEqual([1, false]);
      expect(readFileSync(/It is also there, as (.*)/.exec(output)![1]).equals(before)).toBe(true);
    },
  );

  test("keeps a replica's file that the flush has emptied", async () => {
    const target = await startServer('Kvasir', '--save', '', '--repl-diskless-sync-delay', '0');
    const replica = await startServer(
      'Kvasir',
      '--save',
      '3600 1',
      '--dbfilename',
      'replica.rdb',
      '--replicaof',
      `127.0.0.1 ${target.port}`,
    );
    await expect.poll(() => infoField(replica.client, 'master_link_status')).toBe('up');
    await fill(target.client, 50);
    await run(target.client, 'WAIT 1 0');
    const file = join(dirname(await savedFile(replica.client, 0)), 'replica.rdb');
    const before = readFileSync(file);
    const args = ['import', '--flush', '--replace'];
    const { output } = await startTool([...args, file, await refusingRelay(target.port)]).ended;
    await expect.poll(() => readFileSync(file).equals(before)).toBe(false);
    expect(readFileSync(/It is also there, as (.*)/.exec(output)![1]).equals(before)).toBe(true);
  });

  test.each([
    ['Valkey', ['--rename-command', 'FLUSHALL', '']],
    ['Redis', ['--user', 'default', 'on', 'nopass', '~*', '+@all', '-flushall']],
    ['Kvasir', ['--user', 'default', 'on', 'nopass', '~*', '+@all', '-flushall']],
    ['Valkey', ['--user', 'default', 'on', 'nopass', '~*', '+@all', '-flushall', '-multi']],
  ] as const)('of --replace works on a %s that refuses FLUSHALL', async (kind, options) => {
    const target = await startServer(kind, ...options);
    await run(target.client, 'MSET own0 old own1 old');
    const output = await importAndDie(target, '--replace');
    await expect(undoRestore(output)).rejects.toThrow('leave out --flush');
    await undoRestore(output.replaceAll(' --flush', ''));
    expect(await target.client.send('MGET', 'own0', 'own1', 'added')).toEqual(['old', 'old', 'new']);
  });

  test.each(['Kvasir', 'Valkey', 'Redis'] as const)(
    'is not needed if a %s is far too small',
    async (kind) => {
      const [source, target] = await Promise.all([startServer('Kvasir'), startServer(kind)]);
      await Promise.all([fill(source.client, 8000), fill(target.client, 10)]);
      const limit = Number(await infoField(target.client, 'used_memory')) + 1_000_000;
      await run(target.client, `CONFIG SET maxmemory ${limit}`);
      const { code, output } = await startTool(['import', '--flush', source.address, target.address]).ended;
      expect([code, output]).toEqual([1, expect.stringMatching(/do not fit.*Nothing was written/s)]);
    },
  );

  test.each([
    ['Redis', 'has 1 key in slots that it does not own'],
    ['Valkey', "Key 'foo' in database 0 is on"],
  ] as const)('copy of %s by SCAN names the keys in slots without an owner', async (kind, named) => {
    const cluster = ['--cluster-enabled', 'yes', '--cluster-require-full-coverage', 'no'];
    const port = ['--cluster-port', `${await freePort()}`];
    const [source, target] = await Promise.all([
      startServer('Kvasir'),
      startServer(kind, ...cluster, ...port),
    ]);
    const { client } = target;
    await run(client, 'CLUSTER ADDSLOTSRANGE 0 16383', 'ACL SETUSER default -sync');
    await expect.poll(() => client.send('SET', 'foo', 'stray'), { timeout: 20_000 }).toBe('OK');
    await run(client, 'SET own0 old');
    const strict = ['import', '--scan', '--undo-dir', temporaryDirectory(), source.address, target.address];
    expect(await startTool([...strict, '--replace']).ended).toMatchObject({ code: 0 });

    await run(client, 'CLUSTER DELSLOTS 12182');
    const { code, output } = await startTool([...strict, '--flush']).ended;
    expect([code, output, await client.send('DBSIZE')]).toEqual([1, expect.stringContaining(named), 2]);
  });
});

test.skipIf(findValkeyServer() === undefined).each(['--check', '--replace', '--scan'])(
  'reading large values for %s does not make a full cache evict keys',
  async (option) => {
    const [cache, other] = await Promise.all([startServer('Valkey'), startServer('Kvasir')]);
    await run(other.client, 'SET new v');
    await run(cache.client, 'DEBUG POPULATE 2000 small 1000');
    const writer = await cache.server.connect();
    for (const key of ['a', 'b', 'c']) await run(writer, ['SET', key, randomBytes(2 << 20)]);
    // A sample of its fields does not show its size.
    const fields = Array.from({ length: 100 }, (_, i) => [`f${i}`, i === 0 ? randomBytes(2 << 20) : 'v']);
    await run(writer, ['HSET', 'skewed', ...fields.flat()]);
    // That frees its buffer.
    await run(cache.client, 'CLIENT KILL TYPE normal');
    const used = Number(await infoField(cache.client, 'used_memory', 'memory'));
    await run(cache.client, `CONFIG SET maxmemory ${used + 600_000} maxmemory-policy allkeys-lru`);
    const servers = {
      '--check': [cache.address],
      '--replace': [other.address, cache.address, '--scan'],
      '--scan': [cache.address, other.address],
    }[option]!;
    const { code, output } = await startTool(['import', ...servers, option]).ended;
    expect(code, output).toBe(0);
    expect(await infoField(cache.client, 'evicted_keys', 'stats')).toBe('0');
  },
);
