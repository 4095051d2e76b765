/**
 * Runs the examples of docs/testing.md in each runner, translated by the page's own table. scripts/pack-test.mjs names a
 * project with the installed package and Jest in KVASIR_INSTALLED_IN. Otherwise the checkout is used, without Jest.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { transformSync } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';
import { TEST_MS, WAIT_MS } from '../support/timeouts.js';
import { codeBlocks, readPage } from './pages.js';

const INSTALLED_IN = process.env.KVASIR_INSTALLED_IN;
const page = readPage('docs/testing.md');
const recipes = codeBlocks(page, 'js');
const translations = [...page.matchAll(/^\| `(.*)` \| `(.*)` \| `(.*)` \|$/gm)].map((row) => row.slice(1));
const testCount = recipes.join().match(/runner\.test\(/g)!.length;

const RUNNERS = [
  {
    name: 'Vitest',
    column: 0,
    args: [
      join(packageRoot, 'node_modules/vitest/vitest.mjs'),
      'run',
      '--maxWorkers=1',
      `--testTimeout=${WAIT_MS}`,
      `--hookTimeout=${WAIT_MS}`,
    ],
    summary: `Tests  ${testCount} passed (${testCount})`,
  },
  {
    name: 'Jest',
    column: 1,
    args: [
      `${INSTALLED_IN}/node_modules/jest/bin/jest.js`,
      '--runInBand',
      '--rootDir=.',
      `--testTimeout=${WAIT_MS}`,
    ],
    summary: `${testCount} passed, ${testCount} total`,
  },
  {
    name: 'node:test',
    column: 2,
    args: ['--test', '--test-reporter=tap'],
    summary: `# pass ${testCount}\n# fail 0`,
  },
].filter(({ name }) => name !== 'Jest' || INSTALLED_IN !== undefined);

/** An empty folder that resolves `kvasir` and the client libraries. */
function createFolder(): string {
  const top = mkdtempSync(join(INSTALLED_IN ?? tmpdir(), 'kvasir-recipes-'));
  onTestFinished(() => rmSync(top, { recursive: true }));
  const folder = join(top, 'project');
  mkdirSync(join(folder, 'node_modules'), { recursive: true });
  writeFileSync(join(folder, 'package.json'), '{}');
  if (INSTALLED_IN === undefined) {
    symlinkSync(join(packageRoot, 'node_modules'), join(top, 'node_modules'));
    symlinkSync(packageRoot, join(folder, 'node_modules/kvasir'));
  }
  return folder;
}

test.each(RUNNERS)(
  'the recipes pass in $name, and its process ends',
  async ({ name, column, args, summary }) => {
    const cwd = createFolder();
    for (const [i, recipe] of recipes.entries()) {
      const text = translations.reduce((code, row) => code.replaceAll(row[0]!, row[column]!), recipe);
      if (name === 'Jest')
        writeFileSync(join(cwd, `${i}.test.cjs`), transformSync(text, { format: 'cjs' }).code);
      else writeFileSync(join(cwd, `${i}.test.mjs`), text);
    }
    const inherited = Object.entries(process.env).filter(([key]) => !/^(VITEST|FORCE_COLOR)/.test(key));
    const env = { ...Object.fromEntries(inherited), NO_COLOR: '1' };
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, {
      cwd,
      env,
      timeout: TEST_MS,
    }).catch((error) => expect.fail(`${error.message}\n${error.stdout}`));
    expect(stdout + stderr).toContain(summary);
  },
);
