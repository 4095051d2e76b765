/** Runs the manual's programs and loads its configuration files. */

import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';
import { Config } from '../../src/config/config.js';
import { loadConfig, parseArguments } from '../../src/config/file.js';
import { WAIT_MS } from '../support/timeouts.js';
import { codeBlocks, PAGES, readPage } from './pages.js';

const examples = (pages: string[], language: string) =>
  pages.flatMap((page) =>
    codeBlocks(readPage(page), language).map((text, i) => [page, i + 1, text] as const),
  );

/** An empty project that resolves `kvasir`. Our development dependencies are in its parent folder. */
function createProject() {
  const parent = mkdtempSync(join(tmpdir(), 'kvasir-example-'));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const project = join(parent, 'project');
  mkdirSync(join(project, 'node_modules'), { recursive: true });
  symlinkSync(join(packageRoot, 'node_modules'), join(parent, 'node_modules'));
  symlinkSync(packageRoot, join(project, 'node_modules/kvasir'));
  return project;
}

test.each(
  examples(
    [
      'README.md',
      'docs/guides/embedding.md',
      'docs/guides/group.md',
      'docs/guides/sizing.md',
      'docs/reference/json.md',
      'docs/reference/bloom.md',
      'docs/reference/sketches.md',
      'docs/reference/time-series.md',
      'docs/reference/vector-sets.md',
      'docs/reference/search.md',
    ],
    'js',
  ),
)('%s: program %i runs and exits', async (_page, _n, text) => {
  const cwd = createProject();
  writeFileSync(join(cwd, 'example.mjs'), text);
  const { stdout } = await promisify(execFile)(process.execPath, ['example.mjs'], {
    cwd,
    timeout: WAIT_MS,
    env: { ...process.env, FORCE_COLOR: '0' },
  });
  // A comment after console.log() is the line that it prints, unless it says "for example" or has "...".
  for (const [, line] of text.matchAll(/console\.log\(.*\); +\/\/ (?!for example|.*\.\.\.)(.*)/g))
    expect(stdout.split('\n')).toContain(line);
});

test.each(examples(PAGES, 'conf'))('%s: configuration %i loads', (_page, _n, text) => {
  const sources = { arguments: parseArguments(['-']), readStdin: () => text };
  expect(() =>
    loadConfig(new Config(), sources, { renameCommand: () => null, user: () => null }),
  ).not.toThrow();
});
