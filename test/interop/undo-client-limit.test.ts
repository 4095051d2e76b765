/** The undo on a server that allows its clients less memory than one of its values takes. */
import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { endpointOf, parseServer } from '../../src/cli/access.js';
import { Report } from '../../src/cli/cluster/screen.js';
import { withoutClientLimits } from '../../src/cli/undo/client-limits.js';
import { undoRestore } from '../support/backup.js';
import { run, startServer, startTool } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import type { RespClient } from '../support/resp-client.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const HSET = "return redis.call('HSET', 'hash', 'field', table.concat(parts))";

async function pushLargeList(client: RespClient): Promise<void> {
  for (let i = 0; i < 60; i++)
    await client.send('RPUSH', 'list', ...Array.from({ length: 100 }, () => randomBytes(1000)));
}

/** Kills an import with --flush once it has copied the keys, and returns its output. */
async function flushAndDie(target: string): Promise<string> {
  const source = await startServer('Kvasir');
  const tool = startTool(['import', '--flush', source.address, target], { TMPDIR: temporaryDirectory() });
  await tool.printed('Ready to switch');
  tool.child.kill('SIGKILL');
  return (await tool.ended).output;
}

async function undoWithoutConfigSet(client: RespClient, output: string): Promise<string> {
  await run(client, 'ACL SETUSER default -config|set');
  return undoRestore(output);
}

describe.skipIf(findValkeyServer() === undefined || findRedisServer() === undefined)('the undo', () => {
  test.each(['Kvasir', 'Valkey', 'Redis'] as const)(
    'lifts the limits of %s, and changes them back',
    async (kind) => {
      const { client, address } = await startServer(kind, '--maxmemory', '100mb');
      // By a script, because this client's buffer counts against the limit too.
      await run(client, [
        'EVAL',
        `local parts = {} for i = 1, 75000 do parts[i] = redis.sha1hex(i) end ${HSET}`,
        0,
      ]);
      await pushLargeList(client);
      await run(client, [
        'CONFIG',
        'SET',
        'maxmemory-clients',
        '2%',
        'client-output-buffer-limit',
        'normal 2mb 1mb 5',
      ]);
      const readState = () =>
        run(client, 'DEBUG DIGEST', 'CONFIG GET maxmemory-clients', 'CONFIG GET client-output-buffer-limit');
      const before = await readState();
      const output = await flushAndDie(address);
      expect(output).not.toContain('will be refused');
      await pushLargeList(client);
      expect(await undoRestore(output)).toContain('The restore is complete and verified.');
      expect(await readState()).toEqual(before);
    },
  );
});

describe.skipIf(findValkeyServer() === undefined)('an undo that may not run CONFIG SET', () => {
  test.each([
    ['Kvasir', 'maxmemory-clients', '2mb'],
    ['Valkey', 'maxmemory-clients', '2mb'],
    ['Valkey', 'client-output-buffer-limit', 'normal 2mb 0 0'],
  ] as const)('restores a value that %s cannot send back under its %s', async (kind, name, limit) => {
    const { client, address } = await startServer(kind);
    await run(client, ['CONFIG', 'SET', name, limit]);
    await pushLargeList(client);
    const before = await client.send('DEBUG', 'DIGEST');
    expect(await undoWithoutConfigSet(client, await flushAndDie(address))).toContain(
      'The restore is complete.',
    );
    expect(await client.send('DEBUG', 'DIGEST')).toBe(before);
  });

  test.each([1_040_000, 1_500_000, 2_090_000])(
    'restores strings of %i bytes to a Valkey that allows its clients 2 MB',
    async (bytes) => {
      const { client, address } = await startServer('Valkey');
      // In small requests, because this client's buffer counts against the limit too.
      for (const key of ['a', 'b', 'c'])
        for (let at = 0; at < bytes; at += 10_000) await client.send('APPEND', key, randomBytes(10_000));
      await run(client, 'CONFIG SET maxmemory-clients 2mb');
      const before = await client.send('DEBUG', 'DIGEST');
      await undoWithoutConfigSet(client, await flushAndDie(address));
      expect(await client.send('DEBUG', 'DIGEST')).toBe(before);
    },
  );

  test.each([
    ['Kvasir', 'maxmemory-clients', '--flush --replace'],
    ['Valkey', 'maxmemory-clients', '--replace'],
    ['Kvasir', 'client-query-buffer-limit', '--replace'],
    ['Valkey', 'client-query-buffer-limit', '--flush --replace'],
  ] as const)('passes a string on %s that exceeds %s, with %s', async (kind, name, options) => {
    const { client, address } = await startServer(kind, `--${name}`, '2mb');
    await run(client, 'ACL SETUSER default -config|set');
    for (let i = 0; i < 300; i++) await client.send('APPEND', 'string', randomBytes(10_000));
    const before = await client.send('DEBUG', 'DIGEST');
    const output = await flushAndDie(address);
    expect(output).not.toContain('will be refused');
    await undoRestore(output.replace('--flush --replace', options));
    expect(await client.send('DEBUG', 'DIGEST')).toBe(before);
  });

  test.each(['Kvasir', 'Valkey'] as const)('passes such a value on %s without --flush', async (kind) => {
    const { client, address } = await startServer(kind, '--client-output-buffer-limit', 'normal 2mb 0 0');
    await pushLargeList(client);
    await run(client, 'SET own old');
    const output = await flushAndDie(address);
    await pushLargeList(client);
    await undoWithoutConfigSet(client, output.replace('--flush --replace', '--replace'));
    expect(await run(client, 'GET own', 'LLEN list')).toEqual(['old', 6000]);
  });

  test('saves such a value by a snapshot before it flushes', async () => {
    const { client, address } = await startServer(
      'Valkey',
      '--maxmemory',
      '50mb',
      '--maxmemory-clients',
      '2mb',
    );
    await run(client, 'SET own old');
    const output = await flushAndDie(address);
    await pushLargeList(client);
    const second = await undoWithoutConfigSet(client, output);
    expect(await run(client, 'GET own', 'DBSIZE')).toEqual(['old', 1]);
    await undoRestore(second);
    expect(await client.send('LLEN', 'list')).toBe(6000);
  });
});

test('an undo that cannot change a limit back prints a command that does', async () => {
  const { client, address } = await startServer('Kvasir');
  await run(client, ['CONFIG', 'SET', 'client-output-buffer-limit', 'normal 2000000 0 0']);
  let output = '';
  const print = (text: string): void => {
    output += text;
  };
  const report = new Report({ out: print, err: print, columns: () => null, ask: async () => null });
  await withoutClientLimits(endpointOf({ ...parseServer(address), timeout: 10_000 }), report, () =>
    run(client, 'ACL SETUSER default -config|set'),
  );
  expect(output).toContain('Run CONFIG SET client-output-buffer-limit "normal 2000000 0 0" on');
});
