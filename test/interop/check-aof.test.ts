/** `kvasir check-aof` compared with valkey-check-aof: the same output, exit code and repairs for valid and damaged files. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { VALKEY_ASSETS } from '../../scripts/peers.js';
import { commandText as command } from '../support/resp-client.js';
import { findValkeyServer } from '../support/valkey.js';

const binary = findValkeyServer();
const KVASIR = join(dirname(dirname(dirname(fileURLToPath(import.meta.url)))), 'bin/kvasir');

const encodings = join(VALKEY_ASSETS, 'encodings.rdb');

const set = command('SET', 'key', 'value');

interface Outcome {
  output: string;
  code: number | null;
  files: Record<string, string>;
}

describe.skipIf(binary === undefined)('check-aof and valkey-check-aof', () => {
  let root: string;
  beforeAll(() => {
    root = mkdtempSync(join(tmpdir(), 'check-aof-'));
  });
  afterAll(() => rmSync(root, { recursive: true, force: true }));

  /** Each program gets its own directory, with the same file names. */
  function run(program: string[], files: Record<string, string>, args: string[], input: string): Outcome {
    const directory = mkdtempSync(join(root, 'run-'));
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text, 'latin1');
    const { stdout, status } = spawnSync(program[0]!, [...program.slice(1), ...args], {
      cwd: directory,
      input,
      encoding: 'latin1',
    });
    const after = readdirSync(directory).map((name) => [name, readFileSync(join(directory, name), 'latin1')]);
    rmSync(directory, { recursive: true });
    const output = stdout
      // Without a log file, log lines go to standard output.
      .replace(/^\d+:\S+ \d+ \w+ \d+ [\d:.]+ [#*] (?:Terminating server|Cleaning slot migration).*\n/gm, '')
      .replace(/^\d+:\S+ \d+ \w+ \d+ [\d:.]+ [#*] /gm, '')
      // For a corrupt value, Valkey prints a line number in rdb.c.
      .replace(/(Internal error in RDB reading) offset \d+(, function at rdb\.c:\d+)? ->/g, '$1')
      // Past the end of its input, valkey-check-aof prints stale memory.
      .replace(/got: 00\w\w$/gm, 'got: 00--');
    return { output, code: status, files: Object.fromEntries(after) as Record<string, string> };
  }

  function same(files: Record<string, string>, args: string[], input = 'y\n'): Outcome {
    const tool = join(dirname(binary!), 'valkey-check-aof');
    const theirs = run([tool], files, args, input);
    const ours = run([process.execPath, KVASIR, 'check-aof'], files, args, input);
    expect(ours).toEqual(theirs);
    return ours;
  }

  test.each([
    ['a complete file', set + set],
    ['an empty file', ''],
    ['annotations', `#TS:1\r\n${set}#TS:2\r\n${set}`],
    ['a transaction', set + command('MULTI') + set + command('EXEC')],
    ['rubbish', `${set}!!!`],
    ['a short tail', (set + set).slice(0, -3)],
    ['a missing tail', (set + set).slice(0, -7)],
    ['an unfinished transaction', set + command('multi') + set],
    ['EXEC alone', set + command('exec') + set],
    ['MULTI twice', command('MULTI') + command('MULTI')],
    ['a wrong prefix', `${set}*1\r\n+3\r\nGET\r\n`],
    ['a wrong line end', `${set}*1\r\n$3\r\nGET\n\n`],
    ['a non-numeric length', `${set}*1\r\n$x\r\n`],
    ['a negative length', `${set}*1\r\n$-5\r\n`],
    ['no arguments', `*0\r\n${set}`],
    [
      'a large file',
      `${set.repeat(60000)}${command('SET', 'k', 'v'.repeat(3000000))}*2\r\n$3\r\nGET\r\n$5\r\nke`,
    ],
  ])('%s, checked and repaired', (_what, text) => {
    same({ 'appendonly.aof': text }, ['appendonly.aof']);
    same({ 'appendonly.aof': text }, ['--fix', 'appendonly.aof']);
    same({ 'appendonly.aof': text }, ['--fix', 'appendonly.aof'], 'n\n');
  });

  test('truncation at every position', () => {
    const text = `#TS:12\r\n${set}${command('MULTI')}${set}${command('EXEC')}`;
    // valkey-check-aof 9.1.2 accepts a torn annotation.
    for (let at = 9; at < text.length; at += 4) {
      same({ 'appendonly.aof': text.slice(0, at) }, ['--fix', 'appendonly.aof']);
    }
  });

  const manifest =
    'file appendonly.aof.1.base.aof seq 1 type b\n' +
    'file appendonly.aof.1.incr.aof seq 1 type i\n' +
    'file appendonly.aof.2.incr.aof seq 2 type i\n';
  const parts = (base: string, first: string, second: string) => ({
    'appendonly.aof.manifest': manifest,
    'appendonly.aof.1.base.aof': base,
    'appendonly.aof.1.incr.aof': first,
    'appendonly.aof.2.incr.aof': second,
  });

  test('the files of a manifest', () => {
    for (const args of [['appendonly.aof.manifest'], ['--fix', 'appendonly.aof.manifest']]) {
      same(parts(set, set, set), args);
      same(parts('', set, ''), args);
      same(parts(set, set, `${set}*1\r\n`), args);
      same(parts(set, `${set}*1\r\n`, set), args);
      same(parts(`${set}x`, set, set), args);
    }
  });

  describe('an AOF that starts with an RDB', () => {
    const ours = new URL('../fixtures/release-0.1.0/rdb/dump.rdb', import.meta.url);
    const rdb = readFileSync(existsSync(encodings) ? encodings : ours, 'latin1');
    test('in the old single-file format', () => {
      for (const text of [rdb, rdb + set, `${rdb}#TS:1\r\n${set}`, `${rdb}${set}x`, rdb + set.slice(0, -3)]) {
        same({ 'appendonly.aof': text }, ['appendonly.aof']);
        same({ 'appendonly.aof': text }, ['--fix', 'appendonly.aof']);
      }
      // Damaged: truncated, with a wrong checksum, with a corrupt value.
      const wrong = (at: number) =>
        rdb.slice(0, at) + String.fromCharCode(rdb.charCodeAt(at) ^ 1) + rdb.slice(at + 1);
      for (const text of [rdb.slice(0, 100), wrong(rdb.length - 1), wrong(9), wrong(300)]) {
        same({ 'appendonly.aof': text + set }, ['appendonly.aof']);
        same({ 'appendonly.aof': text + set }, ['--fix', 'appendonly.aof']);
      }
    });

    test('listed in a manifest', () => {
      const named = (base: string, first: string, second: string) => {
        const files = parts(base, first, second);
        const { 'appendonly.aof.1.base.aof': bytes, ...rest } = files;
        return {
          ...rest,
          'appendonly.aof.1.base.rdb': bytes,
          'appendonly.aof.manifest': manifest.replace('base.aof', 'base.rdb'),
        };
      };
      for (const args of [['appendonly.aof.manifest'], ['--fix', 'appendonly.aof.manifest']]) {
        same(named(rdb, set, set), args);
        same(named(rdb, set, set.slice(0, -1)), args);
        same(named(rdb.slice(0, -1), set, set), args);
        same(named(`${rdb}x`, set, set), args);
      }
      same(named(rdb, set, `#TS:100\r\n${set}#TS:200\r\n${set}`), [
        ...['--truncate-to-timestamp', '150', 'appendonly.aof.manifest'],
      ]);
    });

    // valkey-check-aof 9.1.2 knows only the old signature, and parses this file as commands.
    test('of the current RDB version', () => {
      const base = 'VALKEY080\xff\0\0\0\0\0\0\0\0';
      const check = (text: string) =>
        run([process.execPath, KVASIR, 'check-aof'], { 'appendonly.aof': text }, ['appendonly.aof'], '');
      const { code, output } = check(base + set);
      expect(output).toMatch(/RDB preamble is OK[\s\S]*AOF appendonly\.aof is valid/);
      expect(code).toBe(0);
      expect(check(base.slice(0, -1)).code).toBe(1);
    });
  });

  test('invalid manifests', () => {
    for (const text of ['file a seq 1 type b\n!!!\n', 'file a seq 1 type x\n', 'file a seq 1']) {
      const { output } = same({ 'appendonly.aof.manifest': text }, ['appendonly.aof.manifest']);
      expect(output).toMatch(/FATAL AOF MANIFEST FILE ERROR/);
    }
  });

  test('truncation to a timestamp', () => {
    const timed = [1, 2, 3, 4].map((s) => `#TS:${s}00\r\n${set}`).join('');
    for (const time of ['99', '100', '250', '400', '500', '0']) {
      same({ 'appendonly.aof': timed }, ['--truncate-to-timestamp', time, 'appendonly.aof']);
      same(parts(set, set, timed), ['--truncate-to-timestamp', time, 'appendonly.aof.manifest']);
    }
    same(parts(timed, set, set), ['--truncate-to-timestamp', '200', 'appendonly.aof.manifest']);
    same({ 'appendonly.aof': '#TS:x\r\n' }, ['--truncate-to-timestamp', '200', 'appendonly.aof']);
  });

  test('missing files', () => {
    same({}, ['nothing.aof']);
    same({ 'appendonly.aof.manifest': manifest }, ['appendonly.aof.manifest']);
  });

  test('arguments', () => {
    for (const args of [
      [],
      ['--fix'],
      ['a', 'b', 'c', 'd'],
      ['--truncate-to-timestamp', 'x', 'appendonly.aof'],
    ]) {
      const { output, code } = run([process.execPath, KVASIR, 'check-aof'], {}, args, '');
      expect(code).toBe(1);
      expect(output).toMatch(/^Usage: |^Cannot open|^Invalid timestamp/);
    }
  });
});
