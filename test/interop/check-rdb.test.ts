/**
 * `kvasir check-rdb` compared with valkey-check-rdb: the same output, exit code and statistics for valid and damaged files of every
 * version.
 */
import { spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { VALKEY_ASSETS } from '../../scripts/peers.js';
import { hex } from '../../src/base/printable.js';
import { openAddon } from '../../src/native/addon.js';
import { checkRdb } from '../../src/persistence/check-rdb.js';
import { dataset, send } from '../support/dataset.js';
import type { RespArgument } from '../support/resp-client.js';
import { WAIT_MS } from '../support/timeouts.js';
import { findValkeyServer, startValkey } from '../support/valkey.js';

const binary = findValkeyServer();
const BIN = join(dirname(dirname(dirname(fileURLToPath(import.meta.url)))), 'bin');
// Only every nth truncation and bit flip is tried, because each needs a process.
const CUT_STEP = 3;
const BIT_STEP = 29;

interface Outcome {
  output: string;
  error: string;
  code: number | null;
}

/** For a corrupt value, Valkey prints a line number in rdb.c and logs that it terminates. */
const comparable = (output: string) =>
  output
    .replace(/^\d+:\S+ \d+ \w+ \d+ [\d:.]+ .*\n/gm, '')
    .replace(/(Internal error in RDB reading) offset \d+(, function at rdb\.c:\d+)? ->/g, '$1');

describe.skipIf(binary === undefined)('check-rdb and valkey-check-rdb', () => {
  let root: string;
  let path: string;
  beforeAll(() => {
    root = mkdtempSync(join(tmpdir(), 'check-rdb-'));
    path = join(root, 'dump.rdb');
  });
  afterAll(() => rmSync(root, { recursive: true, force: true }));

  function theirs(args: readonly string[]): Outcome {
    const { stdout, stderr, status } = spawnSync(join(dirname(binary!), 'valkey-check-rdb'), args, {
      encoding: 'latin1',
      timeout: WAIT_MS,
    });
    return { output: comparable(stdout), error: stderr, code: status };
  }

  /** Runs in this process, because there are hundreds of files. */
  function ours(args: readonly string[]): Outcome {
    let output = '';
    let error = '';
    const io = {
      out: (text: string) => {
        output += text;
      },
      err: (text: string) => {
        error += text;
      },
      checkRdb: (file: string, profiled: boolean) => openAddon().checkRdb(file, profiled),
    };
    const code = checkRdb(join(dirname(binary!), 'valkey-check-rdb'), args, io, '');
    return { output: comparable(output), error, code };
  }

  function same(...args: string[]): Outcome {
    const outcome = ours(args);
    expect(outcome).toEqual(theirs(args));
    return outcome;
  }

  /** A file that a real Valkey has saved. */
  async function saved(commands: RespArgument[][], ...options: string[]): Promise<Buffer> {
    const valkey = await startValkey(binary!, options);
    try {
      const client = await valkey.connect();
      await send(client, commands);
      await client.send('SAVE');
      const [, directory] = (await client.send('CONFIG', 'GET', 'dir')) as [string, string];
      return readFileSync(join(directory, 'dump.rdb'));
    } finally {
      await valkey.stop();
    }
  }

  // Only the samples of encodings: Valkey's collection of damaged files is not used.
  const old = existsSync(VALKEY_ASSETS)
    ? readdirSync(VALKEY_ASSETS).filter((name) => /^(?!corrupt).*\.rdb$/.test(name))
    : [];
  // valkey-check-rdb treats RDB version 12 as a foreign format. redis-rdb.test.ts covers that file.
  test.each(old.filter((name) => name !== 'encodings-rdb12.rdb'))('%s', (name) => {
    same(join(VALKEY_ASSETS, name));
    if (same(join(VALKEY_ASSETS, name), '--stats').code !== 0) return;
    same(join(VALKEY_ASSETS, name), '--stats', '--format', 'csv');
    same(join(VALKEY_ASSETS, name), '--format', 'info', '--stats');
  });

  test('all types, and their statistics', async () => {
    const later = Date.now() + 10_000_000;
    const past = Date.now() + 50;
    const bytes = await saved([
      ...dataset(),
      ['FUNCTION', 'LOAD', "#!lua name=lib\nserver.register_function('f', function() return 1 end)"],
      ['SET', 'soon', 'v', 'PXAT', past],
      ['HSET', 'h', 'f', 'v'],
      ['HPEXPIREAT', 'h', later, 'FIELDS', '1', 'f'],
      ...Array.from({ length: 8 }, (_, i) => ['RPUSH', `l${i}`, ...Array(i + 1).fill('x'.repeat(i * 300))]),
      ['SET', 'huge', 'x'.repeat(3_000_000)],
    ]);
    await expect.poll(Date.now).toBeGreaterThan(past);
    writeFileSync(path, bytes);
    expect(same(path).output).toMatch(/\[info\] 1 functions\n/);
    for (const format of ['table', 'csv', 'info']) same(path, '--stats', '--format', format);
    expect(same(path, '--stats').output).toMatch(/^db\.15\.elements\.size\.p50/m);
  });

  const small: RespArgument[][] = [
    ['SET', 'string', 'value', 'PX', '10000000'],
    ['SET', 'packed', 'abcabc'.repeat(20)],
    ['SET', 'number', '1234567'],
    ['RPUSH', 'list', 'a', 'b', '1'],
    ['SADD', 'intset', '1', '2', '70000'],
    ['SADD', 'set', 'a', 'b', 'x'.repeat(70)],
    ['ZADD', 'zset', '1', 'a', '2', 'b'],
    ['ZADD', 'big zset', '1', 'x'.repeat(70), '2', 'b'],
    ['HSET', 'hash', 'f', 'v', 'g', 'w'],
    ['HSET', 'big hash', 'f', 'x'.repeat(70), 'g', 'w'],
    ['HSET', 'dated', 'f', 'v', 'g', 'w'],
    ['HPEXPIRE', 'dated', '10000000', 'FIELDS', '1', 'f'],
    ['XADD', 'stream', '1-1', 'f', 'v'],
    ['XGROUP', 'CREATE', 'stream', 'group', '0'],
    ['XREADGROUP', 'GROUP', 'group', 'alice', 'STREAMS', 'stream', '>'],
  ];

  test('truncation at any position', async () => {
    const bytes = await saved(small);
    for (let n = 0; n < bytes.length; n += CUT_STEP) {
      writeFileSync(path, bytes.subarray(0, n));
      expect(same(path).code).toBe(1);
    }
  });

  test('a bit flipped anywhere', async () => {
    const bytes = await saved(small);
    const different: string[] = [];
    for (let at = 0; at < bytes.length * 8; at += BIT_STEP) {
      const turned = Buffer.from(bytes);
      turned[at >> 3]! ^= 1 << (at & 7);
      writeFileSync(path, turned);
      const [a, b] = [ours([path]), theirs([path])];
      expect(a.code).toBe(1);
      // valkey-check-rdb crashes on some of these, and hangs on others.
      if (b.code === null || /crash/.test(b.output)) continue;
      // Valkey prints the control characters of a name as they are. Its newlines look like the ends of lines.
      b.output = b.output.replace(/[^\n -~\x80-\xff]/g, (char) => `\\x${hex(char)}`);
      a.output = a.output.replaceAll('\\x0a', '\n');
      if (JSON.stringify(a) !== JSON.stringify(b)) different.push(`bit ${at}:\n${a.output}\n-\n${b.output}`);
    }
    expect(different).toEqual([]);
  });

  test('without a checksum', async () => {
    writeFileSync(path, await saved(small, '--rdbchecksum', 'no'));
    expect(same(path).output).toMatch(/checksum disabled: no check performed/);
  });

  test('files that are not RDB files', () => {
    for (const text of ['', 'VALKEY', 'something else', 'VALKEY079\xff', 'REDIS0080\xff', 'REDIS0000\xff']) {
      writeFileSync(path, text, 'latin1');
      same(path);
    }
    same(join(root, 'nothing.rdb'));
  });

  // valkey-check-rdb crashes on the first module value.
  test.each([
    ['\xfe\x80\xff\xff\xff\xff', 'Invalid DB ID 4294967295 in RDB'],
    [`\xf3\x28${'j'.repeat(40)}\x01\x05\x04`, 'Invalid slot import range in RDB: start=5 end=4'],
  ])('a record that no server loads, which 9.1.2 lets pass: %#', (record, error) => {
    writeFileSync(path, `VALKEY080${record}\xff${'\0'.repeat(8)}`, 'latin1');
    expect(ours([path])).toMatchObject({ code: 1, output: expect.stringContaining(error) });
  });

  test('module data', () => {
    const module = '\x07\x01k\x81\x01\x02\x03\x04\x05\x06\x07\x08';
    const parts = [
      '\x01\x05',
      '\x02\x40\xff',
      '\x05\x02ab',
      '\x04\x01\x02\x03\x04\x05\x06\x07\x08',
      '\x03\0\0\0\0',
    ];
    writeFileSync(path, `REDIS0004${module}${parts.join('')}\x00\xff`, 'latin1');
    const { code, output } = ours([path, '--stats', '--format', 'csv']);
    expect(output).toContain('\ndb.0.keys.total,0,0,0,0,0,1,0\n');
    expect(code).toBe(0);
    writeFileSync(path, `REDIS0004${module}${parts.join('')}`, 'latin1');
    expect(ours([path]).output).toContain('Unexpected EOF reading RDB file');
    for (const field of ['\x02\x01\x02\x05\x00', '\x01\x01']) {
      writeFileSync(path, `REDIS0004\xf7\x81\x01\x02\x03\x04\x05\x06\x07\x08${field}\xff`, 'latin1');
      same(path);
    }
    writeFileSync(path, 'REDIS0004\x06\x01k\x01\xff', 'latin1');
    same(path);
  });

  test('arguments', async () => {
    writeFileSync(path, await saved(small));
    for (const args of [[], [path, '--format'], [path, '--format', 'xml'], [path, 'x'], [path, path]]) {
      expect(same(...args).error).toMatch(/^Usage: /);
    }
    const output = join(root, 'statistics');
    expect(ours([path, '--stats', '--format', 'csv', '--output', output]).output).not.toMatch(/^db\.0/m);
    expect(readFileSync(output, 'utf8')).toMatch(/^db\.0\.keys\.total,3,1,2,2,3,0,1$/m);
    const nowhere = join(root, 'nowhere/file');
    expect(ours([path, '--stats', '--output', nowhere])).toMatchObject({
      code: 1,
      error: `Cannot open output file: '${nowhere}': No such file or directory\n`,
    });
  });

  test('as a program, under either name', async () => {
    writeFileSync(path, await saved(small));
    const expected = theirs([path]);
    const link = join(root, 'valkey-check-rdb');
    symlinkSync(join(BIN, 'kvasir-server'), link);
    for (const program of [[join(BIN, 'kvasir'), 'check-rdb'], [link]]) {
      const run = () => spawnSync(process.execPath, [...program, path], { encoding: 'latin1' });
      expect(run().stdout).toBe(expected.output);
      expect(run().status).toBe(0);
      copyFileSync(path, `${path}.whole`);
      writeFileSync(path, 'VALKEY080');
      expect(run().status).toBe(1);
      copyFileSync(`${path}.whole`, path);
    }
  });
});
