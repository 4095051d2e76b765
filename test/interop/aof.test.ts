/**
 * AOF compatibility with Valkey: each server starts on the other's directory and must find the same data. Covers RDB and command
 * bases, with and without annotations.
 */
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { dataset, send } from '../support/dataset.js';
import { KvasirProcess } from '../support/kvasir-process.js';
import type { RespArgument, RespClient } from '../support/resp-client.js';
import { findValkeyServer, startValkey } from '../support/valkey.js';

const binary = findValkeyServer();

const COMMON = ['--enable-debug-command', 'yes', '--appendonly', 'yes', '--appendfsync', 'always'];
const MILLION = 1_000_000;

interface Running {
  client: RespClient;
  kill(): Promise<void>;
}

type Start = (directory: string, options: readonly string[]) => Promise<Running>;

const kvasir: Start = async (directory, options) => {
  const server = await KvasirProcess.start(directory, [...COMMON, ...options]);
  const client = await server.connect();
  return { client, kill: () => server.kill() };
};
const valkey: Start = async (directory, options) => {
  const server = await startValkey(binary!, [...COMMON, '--dir', directory, ...options]);
  const client = await server.connect();
  return { client, kill: () => server.stop() };
};

const DIRECTIONS: readonly [string, Start, Start][] = [
  ['Kvasir to Valkey', kvasir, valkey],
  ['Valkey to Kvasir', valkey, kvasir],
];

const running: Running[] = [];
const directories: string[] = [];
afterEach(async () => {
  for (const server of running.splice(0)) await server.kill();
  for (const directory of directories.splice(0)) rmSync(directory, { recursive: true, force: true });
});

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-aof-interop-'));
  directories.push(directory);
  return directory;
}

async function started(start: Start, directory: string, ...options: string[]): Promise<RespClient> {
  const server = await start(directory, options);
  running.push(server);
  return server.client;
}

async function rewrite(client: RespClient): Promise<void> {
  await client.send('BGREWRITEAOF');
  const state = async () =>
    /aof_rewrite_in_progress:(\d)/.exec(String(await client.send('INFO', 'persistence')))?.[1];
  await expect.poll(state, { interval: 50 }).toBe('0');
  expect(String(await client.send('INFO', 'persistence'))).toContain('aof_last_bgrewrite_status:ok');
}

/** The writes made after the AOF's base file has been written. */
function changes(): RespArgument[][] {
  const later = Date.now() + 20_000_000;
  return [
    ['DEL', 'set', 'raw'],
    ['APPEND', 'embedded', 'more'],
    ['PEXPIREAT', 'list', later],
    ['PERSIST', 'timed'],
    ['LPOP', 'quicklist', '5'],
    ['SPOP', 'big set', '10'],
    ['ZINCRBY', 'zset', '0.1', 'a'],
    ['HPEXPIREAT', 'hash', later, 'FIELDS', '1', 'f'],
    ['HPERSIST', 'dated hash', 'FIELDS', '1', 'field:3'],
    ['XADD', 'stream', '1000-0', 'f', 'v'],
    ['XREADGROUP', 'GROUP', 'group', 'carol', 'COUNT', '3', 'STREAMS', 'stream', '>'],
    ['MULTI'],
    ['SELECT', '3'],
    ['SET', 'moved', '1'],
    ['MOVE', 'moved', '4'],
    ['EXEC'],
    ['SELECT', '0'],
  ];
}

describe.skipIf(binary === undefined)('append-only files', () => {
  for (const [direction, from, to] of DIRECTIONS) {
    for (const [preamble, timestamps] of [
      ['yes', 'no'],
      ['no', 'no'],
      ['no', 'yes'],
    ] as const) {
      test(`${direction}, aof-use-rdb-preamble ${preamble}, aof-timestamp-enabled ${timestamps}`, async () => {
        const [left, taken] = [newDirectory(), newDirectory()];
        const options = ['--aof-use-rdb-preamble', preamble, '--aof-timestamp-enabled', timestamps];
        const writer = await started(from, left, ...options);
        await send(writer, dataset());
        await rewrite(writer);
        await send(writer, changes());
        const digest = await writer.send('DEBUG', 'DIGEST');
        const keyspace = async (client: RespClient) =>
          String(await client.send('INFO', 'keyspace')).replace(/avg_ttl=\d+/g, '');
        const sizes = await keyspace(writer);
        await running.pop()!.kill();
        // The directory survives the kill: startValkey only removes directories that it created itself.
        expect(existsSync(join(left, 'appendonlydir'))).toBe(true);
        cpSync(left, taken, { recursive: true });
        const reader = await started(to, taken, ...options);
        expect(await reader.send('DEBUG', 'DIGEST')).toBe(digest);
        expect(await keyspace(reader)).toBe(sizes);
        // The reader writes more and rewrites; then the first server loads the result.
        await reader.send('SET', 'written by the other', '1');
        await rewrite(reader);
        await reader.send('INCR', 'written by the other');
        const later = await reader.send('DEBUG', 'DIGEST');
        await running.pop()!.kill();
        const again = await started(from, taken, ...options);
        expect(await again.send('DEBUG', 'DIGEST')).toBe(later);
        if (timestamps === 'no') return;
        const inside = join(taken, 'appendonlydir');
        const base = readdirSync(inside).find((name) => name.endsWith('.base.aof'))!;
        expect(readFileSync(join(inside, base), 'latin1')).toMatch(/^#TS:\d+\r\n/);
      });
    }

    test(`${direction}, a million keys`, async () => {
      const left = newDirectory();
      const options = ['--appendfsync', 'no', '--aof-use-rdb-preamble', 'yes'];
      const writer = await started(from, left, ...options);
      await writer.send('DEBUG', 'POPULATE', `${MILLION}`, 'key', '20');
      await rewrite(writer);
      expect(await writer.send('SAVE')).toBe('OK');
      const digest = await writer.send('DEBUG', 'DIGEST');
      await running.pop()!.kill();
      // Check a start from the append-only file, then a start from the RDB file.
      const reader = await started(to, left, ...options);
      expect(await reader.send('DBSIZE')).toBe(MILLION);
      expect(await reader.send('DEBUG', 'DIGEST')).toBe(digest);
      await running.pop()!.kill();
      const second = await started(to, left, '--appendonly', 'no');
      expect(await second.send('DEBUG', 'DIGEST')).toBe(digest);
    });
  }
});
