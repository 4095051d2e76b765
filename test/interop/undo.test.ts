/** When the tools save an undo copy, what it holds, how long it stays, and what the undo does at a limit. */
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { splitWords } from '../../src/config/quoting.js';
import { undoRestore } from '../support/backup.js';
import { run, type ServerKind, startServer, startTool } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { infoField } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const fill = (client: RespClient, prefix: string, count: number) =>
  run(client, ...Array.from({ length: count }, (_, i) => ['SET', `${prefix}${i}`, randomBytes(1000)]));
const digest = (client: RespClient) => client.send('DEBUG', 'DIGEST');
const library = (reply: number) =>
  `#!lua name=lib\nredis.register_function('f', function() return ${reply} end)`;

async function start(kind: ServerKind = 'Kvasir', ...options: string[]) {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer(kind, ...options)]);
  await run(source.client, 'MSET own0 new added new');
  const tmp = temporaryDirectory();
  const copy = (args: string[], TMPDIR = tmp) =>
    startTool(['import', '--no-follow', ...args, source.address, target.address], { TMPDIR }).ended;
  /** Kills an import with --flush once it has copied the keys, and returns its output. */
  const flushAndDie = async () => {
    const tool = startTool(['import', '--flush', source.address, target.address], { TMPDIR: tmp });
    await tool.printed('Ready to switch');
    tool.child.kill('SIGKILL');
    if (kind !== 'Redis')
      await expect
        .poll(() => target.client.send('CONFIG', 'GET', 'import-mode'))
        .toEqual(['import-mode', 'no']);
    return (await tool.ended).output;
  };
  return { source, target, client: target.client, tmp, copy, flushAndDie };
}

test('an import saves even an empty target, counts what it deletes, and keeps its copy', async () => {
  const { client, tmp, copy } = await start();
  const first = await copy(['--flush']);
  expect(first.output).toMatch(/Deleted from the target: 0 keys.*copy has 0 keys, and takes 0.0 MB in \//s);
  await undoRestore(first.output);
  expect(await client.send('DBSIZE')).toBe(0);
  await fill(client, 'own', 10);
  expect((await copy(['--replace'])).output).toMatch(/Saving.*Overwritten on the target: 1 key.*complete/s);
  const last = await copy(['--flush']);
  expect(last.output).toMatch(/Saving.*Deleted from the target: 11 keys.*complete/s);
  const paths = readdirSync(tmp, { recursive: true }).map((name) => join(tmp, `${name}`));
  expect(paths.filter((path) => statSync(path).mode & 0o077)).toEqual([]);
  expect((await copy(['--flush', '--no-undo'], temporaryDirectory())).output).not.toContain('Saving');
  expect(await infoField(client, 'repl_backlog_active')).toBe('0');
  await undoRestore(last.output);
  expect(await client.send('DBSIZE')).toBe(11);
});

test('a successful import removes only the copies of earlier successful imports into that target in TMPDIR', async () => {
  const { source, tmp, copy, flushAndDie } = await start();
  const other = await startServer('Kvasir');
  const outputs = [
    await flushAndDie(),
    (
      await startTool(['import', '--no-follow', '--flush', source.address, other.address], { TMPDIR: tmp })
        .ended
    ).output,
    (await copy(['--flush', '--undo-dir', tmp])).output,
    (await copy(['--flush'])).output,
    (await copy(['--replace'])).output,
  ];
  const exists = (output: string) => existsSync(/backup restore (\S+)/.exec(output)![1]);
  expect(outputs.map(exists)).toEqual([true, true, true, false, true]);
});

test('an import does not remove the earlier copy that holds its source', async () => {
  const { source, target, tmp } = await start();
  await run(source.client, 'SAVE');
  const [, directory] = (await source.client.send('CONFIG', 'GET', 'dir')) as string[];
  const importFile = (file: string) =>
    startTool(['import', '--flush', file, target.address], { TMPDIR: tmp }).ended;
  const kept = /It is also there, as (.*)/.exec((await importFile(join(directory, 'dump.rdb'))).output)![1];
  expect([(await importFile(kept)).code, existsSync(kept)]).toEqual([0, true]);
});

test('without a place for the copy, only --no-undo deletes', async () => {
  const { client, copy } = await start();
  await fill(client, 'own', 10);
  expect(await copy(['--undo-dir', '/tmp'])).toMatchObject({
    code: 1,
    output: expect.stringContaining('is for a run with'),
  });
  const refusal = { code: 1, output: expect.stringMatching(/Cannot save.*--no-undo.*Nothing was written/s) };
  expect(await copy(['--flush', '--undo-dir', '/dev/null/x'])).toEqual(refusal);
  expect(await copy(['--flush'], '/dev/null/x')).toEqual(refusal);
  expect(await client.send('DBSIZE')).toBe(10);
  expect(await copy(['--flush', '--no-undo'], '/dev/null/x')).toMatchObject({ code: 0 });
});

test.each(
  ['0.8.0', '0.9.0'].flatMap((release) => ['undo-snapshot', 'undo-scan'].map((name) => [name, release])),
)('the %s of %s is restored whole, and its empty copy too', async (name, release) => {
  const { client, address } = await startServer('Kvasir');
  const restore = async (fixture: string) => {
    const directory = join(import.meta.dirname, `../fixtures/release-${release}`, fixture);
    const args = [
      'backup',
      'restore',
      directory,
      address,
      '--flush',
      '--replace',
      '--undo-dir',
      temporaryDirectory(),
    ];
    expect(await startTool(args).ended).toEqual({
      code: 0,
      output: expect.stringContaining('complete and verified'),
    });
  };
  await run(client, 'SET added 1');
  await restore(name);
  const expected = {
    DBSIZE: 6,
    'MGET string expiring': ['old', 'old'],
    'PEXPIRETIME expiring': 4e12,
    'LRANGE list 0 -1': ['a', 'b'],
    'HPEXPIRETIME hash FIELDS 1 tag': [4e12],
    'XREADGROUP GROUP g c STREAMS stream >': [['stream', [['1-1', ['f', 'v']]]]],
    'JSON.GET json': '{"a":[1]}',
    'FT.SEARCH idx @tag:{x} NOCONTENT': [1, 'hash'],
    'FCALL f 0': 1,
    'SELECT 2': 'OK',
    'SMEMBERS set': ['m'],
  };
  expect(await run(client, ...Object.keys(expected))).toEqual(Object.values(expected));
  await restore('undo-empty');
  expect(await client.send('DBSIZE')).toBe(0);
});

test('--flush deletes nothing if the source is lost while the target is saved', async () => {
  const { source, client, copy } = await start();
  await run(client, 'SET own 1', 'CONFIG SET repl-diskless-sync-delay 600');
  const ended = copy(['--flush']);
  await expect.poll(() => infoField(client, 'connected_slaves'), { timeout: 20_000 }).toBe('1');
  await source.server.stop();
  await run(client, 'CONFIG SET repl-diskless-sync-delay 0');
  expect(await ended).toEqual({ code: 1, output: expect.stringContaining('Nothing was written') });
  expect(await client.send('DBSIZE')).toBe(1);
});

test('a copy by SCAN has the databases, libraries and indexes of Kvasir', async () => {
  const { client, flushAndDie } = await start();
  await run(
    client,
    ['FUNCTION', 'LOAD', library(1)],
    'SELECT 5',
    'FT.CREATE empty SCHEMA n NUMERIC',
    'SELECT 3',
  );
  await run(
    client,
    'FT.CREATE i SCHEMA t TAG',
    'FT.ALIASADD a i',
    'HSET h t x',
    'JSON.SET j $ [1]',
    'ACL SETUSER default -sync',
  );
  await run(
    client,
    'TS.CREATE raw',
    'TS.CREATE sums',
    'TS.CREATERULE raw sums AGGREGATION sum 10',
    'TS.ADD raw 1 1',
  );
  const before = await digest(client);
  const output = await flushAndDie();
  await run(client, 'FUNCTION FLUSH');
  await undoRestore(output);
  expect(
    await run(client, 'DEBUG DIGEST', 'FCALL f 0', 'FT.SEARCH a @t:{x} NOCONTENT', 'SELECT 5', 'FT._LIST'),
  ).toEqual([before, 1, [1, 'h'], 'OK', ['empty']]);
});

/** Runs the undo, and after each failure the CONFIG SET that it has printed. Returns the names of those parameters. */
async function undoAsAdvised(client: RespClient, output: string) {
  const args = /^ {2}kvasir (backup restore .*)/m.exec(output)![1].split(' ');
  const changed: string[] = [];
  for (;;) {
    const before = await client.send('CONFIG', 'GET', '*');
    const result = await startTool(args).ended;
    expect(await client.send('CONFIG', 'GET', '*')).toEqual(before);
    const command = /CONFIG SET .*/.exec(result.output)?.[0];
    if (command === undefined) {
      expect(result).toEqual({ code: 0, output: expect.stringContaining('complete and verified') });
      return changed;
    }
    expect(changed.push(command.split(' ')[2]), result.output).toBeLessThan(3);
    await run(client, splitWords(command)!);
  }
}

test.each([
  ['maxmemory', '2mb'],
  ['proto-max-bulk-len', '1mb'],
  ['maxmemory-clients', '2mb'],
  ['client-output-buffer-limit', 'normal 1mb 0 0'],
])('the undo lifts no %s, but prints a CONFIG SET that does', async (name, value) => {
  const { client, flushAndDie } = await start();
  await run(client, ['SADD', 'large', randomBytes(3 << 20)]);
  const before = await digest(client);
  const output = await flushAndDie();
  await run(client, ['CONFIG', 'SET', name, value]);
  expect(await undoAsAdvised(client, output)).toEqual([name]);
  expect(await digest(client)).toBe(before);
});

describe.skipIf(findRedisServer() === undefined || findValkeyServer() === undefined)('the undo', () => {
  test.each([
    ['Kvasir', 'noeviction'],
    ['Kvasir', 'allkeys-lru'],
    ['Valkey', 'noeviction'],
    ['Valkey', 'allkeys-lru'],
    ['Redis', 'noeviction'],
  ] as const)('can be repeated on a full %s under %s, and starts no backlog', async (kind, policy) => {
    const { client, flushAndDie } = await start(
      kind,
      '--maxmemory-policy',
      policy,
      '--latency-tracking',
      'no',
    );
    await fill(client, 'own', 6000);
    const used = Number(await infoField(client, 'used_memory', 'memory'));
    // A cache evicts for the tool's connections too.
    await run(client, `CONFIG SET maxmemory ${used + 500_000}`);
    const before = await digest(client);
    const output = await flushAndDie();
    await run(client, `CONFIG SET maxmemory ${used - 500_000}`);
    expect(await undoAsAdvised(client, output)).toEqual(['maxmemory']);
    expect([await digest(client), await infoField(client, 'repl_backlog_active')]).toEqual([before, '0']);
  });

  test.each(['+sync', '-sync'])(
    'names and keeps what Kvasir cannot hold, and restores the rest, with %s',
    async (rule) => {
      const { client, flushAndDie } = await start('Redis');
      await run(client, 'SET plain 1', 'ARSET array 0 x', `ACL SETUSER default ${rule}`);
      const output = await flushAndDie();
      const [, file] = /cannot restore this: Key 'array'.* in (\/\S+)\.\n/.exec(output)!;
      expect(readFileSync(file, 'latin1')).toContain('array');
      await expect(undoRestore(output)).rejects.toThrow('Items that cannot be restored: 1.');
      expect(await client.send('KEYS', '*')).toEqual(['plain']);
    },
  );
});
