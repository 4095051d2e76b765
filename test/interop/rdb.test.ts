/** RDB compatibility with Valkey: each server loads the other's file and must find the same data. */

import { copyFileSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { VALKEY_ASSETS } from '../../scripts/peers.js';
import { dataset, send } from '../support/dataset.js';
import { type RunningKvasir, startKvasir } from '../support/kvasir.js';
import type { RespClient } from '../support/resp-client.js';
import { TEST_MS } from '../support/timeouts.js';
import { findValkeyServer, type RunningValkey, startValkey } from '../support/valkey.js';

const binary = findValkeyServer();

interface Side {
  client: RespClient;
  file: string;
}

let kvasir: RunningKvasir;
let valkey: RunningValkey;
let ours: Side;
let theirs: Side;

async function side(client: RespClient): Promise<Side> {
  const [, directory] = (await client.send('CONFIG', 'GET', 'dir')) as [string, string];
  return { client, file: join(directory, 'dump.rdb') };
}

const digest = (of: Side) => of.client.send('DEBUG', 'DIGEST');

/** Saves an RDB file on `from` and loads it on `to`. */
async function transferFile(from: Side, to: Side): Promise<void> {
  expect(await from.client.send('SAVE')).toBe('OK');
  copyFileSync(from.file, to.file);
  expect(await to.client.send('DEBUG', 'RELOAD', 'NOSAVE')).toBe('OK');
}

async function sizes(of: Side): Promise<unknown> {
  const text = (await of.client.send('INFO', 'keyspace')) as string;
  return text.replace(/avg_ttl=\d+/g, '');
}

describe.skipIf(binary === undefined)('RDB files', () => {
  beforeAll(async () => {
    valkey = await startValkey(binary!, ['--enable-debug-command', 'yes']);
    kvasir = await startKvasir(['--enable-debug-command', 'yes']);
    ours = await side(await kvasir.connect());
    theirs = await side(await valkey.connect());
  });
  afterAll(async () => {
    await kvasir?.kill();
    await valkey?.stop();
  });

  async function reset(): Promise<void> {
    for (const { client } of [ours, theirs]) {
      await client.send('FLUSHALL');
      await client.send('CONFIG', 'SET', 'maxmemory-policy', 'noeviction', 'rdbcompression', 'yes');
    }
  }

  for (const compression of ['yes', 'no']) {
    test(`both ways, rdbcompression ${compression}`, async () => {
      for (const [from, to] of [
        [ours, theirs],
        [theirs, ours],
      ] as const) {
        await reset();
        await from.client.send('CONFIG', 'SET', 'rdbcompression', compression);
        await send(from.client, dataset());
        const expected = await digest(from);
        await transferFile(from, to);
        expect(await digest(to)).toBe(expected);
        expect(await sizes(to)).toBe(await sizes(from));
        // And back again, without loss.
        await transferFile(to, from);
        expect(await digest(from)).toBe(expected);
        for (const key of ['stream', 'emptied stream']) {
          expect(await to.client.send('XINFO', 'STREAM', key)).toEqual(
            await from.client.send('XINFO', 'STREAM', key),
          );
        }
        expect(await to.client.send('XPENDING', 'stream', 'group', '-', '+', '100')).toHaveLength(24);
        for (const [key] of [
          ['list'],
          ['quicklist'],
          ['intset16'],
          ['set'],
          ['big set'],
          ['zset'],
          ['big zset'],
          ['hash'],
          ['big hash'],
          ['dated hash'],
          ['n128'],
          ['embedded'],
          ['raw'],
        ] as const) {
          expect(await to.client.send('OBJECT', 'ENCODING', key)).toBe(
            await from.client.send('OBJECT', 'ENCODING', key),
          );
        }
        expect(await to.client.send('HPEXPIRETIME', 'dated hash', 'FIELDS', '1', 'field:7')).toEqual(
          await from.client.send('HPEXPIRETIME', 'dated hash', 'FIELDS', '1', 'field:7'),
        );
      }
    });
  }

  test.each(['allkeys-lru', 'volatile-lfu'])('LRU and LFU data, %s', async (policy) => {
    for (const [from, to] of [
      [ours, theirs],
      [theirs, ours],
    ] as const) {
      await reset();
      for (const { client } of [from, to]) await client.send('CONFIG', 'SET', 'maxmemory-policy', policy);
      const { client } = from;
      await send(client, [['SET', 'k', 'v']]);
      const dump = (await client.send('DUMP', 'k')) as string;
      const option = policy.endsWith('lru') ? ['IDLETIME', '5000'] : ['FREQ', '77'];
      await client.send('RESTORE', 'k', '0', Buffer.from(dump, 'latin1'), 'REPLACE', ...option);
      await transferFile(from, to);
      if (policy.endsWith('lru')) {
        const idle = (await to.client.send('OBJECT', 'IDLETIME', 'k')) as number;
        expect(idle).toBeGreaterThan(4995);
        expect(idle).toBeLessThan(5000 + TEST_MS / 1000);
      } else {
        expect(await to.client.send('OBJECT', 'FREQ', 'k')).toBe(77);
      }
    }
  });

  test('functions survive a round trip through Kvasir', async () => {
    await reset();
    const source = "#!lua name=lib\nserver.register_function('f', function() return 1 end)";
    await theirs.client.send('FUNCTION', 'LOAD', source);
    await transferFile(theirs, ours);
    await theirs.client.send('FUNCTION', 'FLUSH');
    await transferFile(ours, theirs);
    expect(await theirs.client.send('FCALL', 'f', '0')).toBe(1);
    await theirs.client.send('FUNCTION', 'FLUSH');
  });

  const old = [
    'encodings.rdb',
    'hash-ziplist.rdb',
    'hash-zipmap.rdb',
    'list-quicklist.rdb',
    'zset-ziplist.rdb',
    'scriptbackup.rdb',
  ];
  // These files are part of Valkey's suite, which reports it if they are missing.
  test.each(existsSync(VALKEY_ASSETS) ? old : [])('%s, an old file', async (name) => {
    await reset();
    for (const { client, file } of [ours, theirs]) {
      copyFileSync(join(VALKEY_ASSETS, name), file);
      expect(await client.send('DEBUG', 'RELOAD', 'NOSAVE')).toBe('OK');
    }
    expect(await digest(ours)).toBe(await digest(theirs));
    expect(await sizes(ours)).toBe(await sizes(theirs));
  });
});
