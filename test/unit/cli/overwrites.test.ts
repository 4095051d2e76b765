/** Limits on what the tools overwrite that need no server. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { parseEndpoint } from '../../../src/cli/import/endpoint.js';
import { writeFiles } from '../../../src/cli/write-files.js';
import { temporaryDirectory } from '../../support/tool-process.js';

test('overlapping writes with one process ID, as from two containers, each leave a whole file', async () => {
  const directory = temporaryDirectory();
  const path = join(directory, 'backup.rdb');
  const slow = new PassThrough();
  const first = writeFiles([[path, slow]]);
  slow.write('first ');
  await expect.poll(() => readdirSync(directory)).toHaveLength(1);
  await writeFiles([[path, 'the second backup']]);
  expect(readFileSync(path, 'utf8')).toBe('the second backup');
  slow.end('backup');
  await first;
  expect(readFileSync(path, 'utf8')).toBe('first backup');
  expect(readdirSync(directory)).toEqual(['backup.rdb']);
});

test.each(['redis://', 'valkey:///0'])(
  'an import overwrites nothing at %s, which names no host',
  async (url) => {
    for (const option of ['flush', 'replace'])
      await expect(parseEndpoint('target', url, { timeout: 1, [option]: true })).rejects.toThrow(
        'name its host',
      );
    expect((await parseEndpoint('target', url, { timeout: 1 })).address.host).toBe('127.0.0.1');
  },
);
