import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import { AddonError, loadAddon } from '../../../src/native/load.js';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'kvasir-load-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

test('the package root is the folder of package.json', () => {
  expect(packageRoot).toBe(process.cwd());
});

test('a missing addon is reported with what was tried', () => {
  expect(() => loadAddon(dir)).toThrow(AddonError);
  expect(() => loadAddon(dir)).toThrow(`Tried: ${dir}/build/Release/*.node, ${dir}/prebuilds/`);
});

test('a damaged addon is reported with its name and the reason', () => {
  const file = join(dir, 'build/Release/kvasir.node');
  mkdirSync(join(dir, 'build/Release'), { recursive: true });
  writeFileSync(file, 'not a library');
  expect(() => loadAddon(dir)).toThrow(`Tried: ${file}\nReason: `);
  expect(() => loadAddon(dir)).toThrow(`node "${dir}/scripts/install.mjs"`);
});

test.each([200, 4000, 1_000_000])('an addon that ends after %i bytes is reported, not loaded', (size) => {
  const file = 'build/Release/kvasir.node';
  mkdirSync(join(dir, 'build/Release'), { recursive: true });
  writeFileSync(join(dir, file), readFileSync(join(packageRoot, file)).subarray(0, size));
  expect(() => loadAddon(dir)).toThrow(`Reason: the file is truncated after ${size} bytes`);
});
