import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { compileCached } from '../../../src/base/code-cache.js';

let folder: string;
let file: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'kvasir-code-cache-'));
  file = join(folder, 'program.js');
  writeFileSync(file, '(() => "first")()');
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

function run(use = 'server'): { result: string; cached: boolean } {
  const { script, saveCache } = compileCached(file, use);
  const result = script.runInThisContext();
  saveCache();
  return { result, cached: script.cachedDataRejected === false };
}

const caches = (): string[] =>
  readdirSync(folder)
    .filter((name) => name.endsWith('.cache'))
    .map((name) => join(folder, name));

test('a run uses what an earlier run of the same kind saved', () => {
  expect(run()).toEqual({ result: 'first', cached: false });
  expect(run()).toEqual({ result: 'first', cached: true });
  expect(run('cli')).toEqual({ result: 'first', cached: false });
});

test('a changed source of the same length is compiled again', () => {
  run();
  writeFileSync(file, '(() => "other")()');
  expect(run()).toEqual({ result: 'other', cached: false });
  expect(run()).toEqual({ result: 'other', cached: true });
});

test.each<[string, (bytes: Buffer) => Uint8Array]>([
  ['empty', () => Buffer.alloc(0)],
  ['cut short', (bytes) => bytes.subarray(0, -8)],
  ['too long', (bytes) => Buffer.concat([bytes, bytes])],
  ['changed', (bytes) => bytes.map((byte, i) => (i === bytes.length - 20 ? byte ^ 1 : byte))],
])('a cache that is %s is replaced', (_, damage) => {
  run();
  const [cache] = caches();
  writeFileSync(cache!, damage(readFileSync(cache!)));
  expect(run()).toEqual({ result: 'first', cached: false });
  expect(run()).toEqual({ result: 'first', cached: true });
});

test('a cache that can be neither read nor written is no error', () => {
  run();
  const [cache] = caches();
  rmSync(cache!);
  mkdirSync(cache!);
  expect(run()).toEqual({ result: 'first', cached: false });
});

test('only the owner of the source writes a cache, whatever the umask', () => {
  const otherUser = vi.spyOn(process, 'geteuid').mockReturnValue(statSync(file).uid + 1);
  run();
  expect(caches()).toEqual([]);
  otherUser.mockRestore();
  const umask = process.umask(0);
  try {
    run();
  } finally {
    process.umask(umask);
  }
  expect(statSync(caches()[0]!).mode & 0o777).toBe(0o644);
});

test('a source may contain any character', () => {
  writeFileSync(file, '"…é"');
  expect(run().result).toBe('…é');
});
