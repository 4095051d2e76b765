import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { hardMemoryLimit } from '../../../src/scripting/cgroup.js';

const V1 = '4:cpu:/other\n3:memory:/a/b\n0::/a/b';

test.each([
  [
    'v1 soft limit',
    V1,
    { 'memory/a/b/memory.limit_in_bytes': 800, 'memory/a/b/memory.soft_limit_in_bytes': 5 },
    800,
  ],
  ['v1 in a container', V1, { 'memory/memory.limit_in_bytes': 700 }, 700],
  ['v2 memory.high', '0::/a', { 'a/memory.max': 'max', 'a/memory.high': 5 }, Infinity],
  ['v2 ancestor', '0::/a/b', { 'a/b/memory.max': 900, 'a/memory.max': 600 }, 600],
  ['no cgroup', '', {}, Infinity],
])('only hard limits count: %s', (_name, groups, files, limit) => {
  const root = mkdtempSync(join(tmpdir(), 'kvasir-cgroup-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (path: string, value: unknown) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${value}\n`);
  };
  write('proc/self/cgroup', groups);
  for (const [name, value] of Object.entries(files)) write(`sys/fs/cgroup/${name}`, value);
  expect(hardMemoryLimit(root)).toBe(limit);
});
