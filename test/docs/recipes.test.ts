/**
 * Runs the examples of docs/guides/testing.md, and some longer files, in each runner, translated by the page's own table. scripts/pack-test.mjs names a
 * project with the installed package, Jest, Mocha and Jasmine in KVASIR_INSTALLED_IN. Otherwise the checkout is used, without those three.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { transformSync } from 'esbuild';
import { expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';
import { freePort } from '../support/kvasir.js';
import { TEST_MS, WAIT_MS } from '../support/timeouts.js';
import { codeBlocks, readPage } from './pages.js';

const INSTALLED_IN = process.env.KVASIR_INSTALLED_IN;
const page = readPage('docs/guides/testing.md');
const recipes = codeBlocks(page, 'js');
const translations = [...page.matchAll(/^\| `(.*)` \| `(.*)` \| `(.*)` \|$/gm)].map((row) => row.slice(1));
/** With the number of tests in each, apart from one that is skipped. */
const LONGER_FILES = { 'shared-clients.ts': 16, 'block-fixtures.ts': 7, 'block-servers.ts': 6 };
const longer = Object.keys(LONGER_FILES).map((name) => readFileSync(join(import.meta.dirname, name), 'utf8'));
const testCount = Object.values(LONGER_FILES).reduce(
  (a, b) => a + b,
  recipes.join().match(/runner\.test\(/g)!.length,
);
const APP = `import { Redis } from 'ioredis';
export const redis = new Redis(process.env.REDIS_URL!);
export const countVisit = () => redis.incr('visits');`;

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
    summary: `Tests  ${testCount} passed | 1 skipped (${testCount + 1})`,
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
    summary: `${testCount} passed, ${testCount + 1} total`,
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
  writeFileSync(join(folder, 'package.json'), '{"type":"module"}');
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
    const isJest = name === 'Jest';
    const compile = (text: string) =>
      transformSync(text, {
        loader: 'ts',
        format: isJest ? 'cjs' : 'esm',
        supported: { 'dynamic-import': !isJest },
      }).code;
    writeFileSync(join(cwd, 'package.json'), JSON.stringify({ type: isJest ? 'commonjs' : 'module' }));
    writeFileSync(join(cwd, 'app.js'), compile(APP));
    if (isJest) {
      // It is only an ES module.
      const source = readFileSync(
        join(packageRoot, 'node_modules/connect-redis/dist/connect-redis.js'),
        'utf8',
      );
      writeFileSync(join(cwd, 'node_modules/connect-redis.js'), compile(source));
    }
    for (const [i, recipe] of [...recipes, ...longer].entries()) {
      const text = translations.reduce((code, row) => code.replaceAll(row[0]!, row[column]!), recipe);
      writeFileSync(join(cwd, `${i}.test.js`), compile(text));
    }
    const inherited = Object.entries(process.env).filter(([key]) => !/^(VITEST|FORCE_COLOR)/.test(key));
    const env = {
      ...Object.fromEntries(inherited),
      NO_COLOR: '1',
      FIXED_PORT: `${await freePort()}`,
      SEED: process.env.SEED ?? `${column + 1}`,
    };
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, {
      cwd,
      env,
      timeout: TEST_MS,
    }).catch((error) => expect.fail(`${error.message}\n${error.stdout}`));
    expect(stdout + stderr).toContain(summary);
  },
);

test.each([
  ['subtests.ts', 9],
  ['top-level.ts', 3],
])('%s passes in node:test', async (name, count) => {
  const file = join(createFolder(), 'file.js');
  const source = readFileSync(join(import.meta.dirname, name), 'utf8');
  writeFileSync(file, transformSync(source, { loader: 'ts' }).code);
  const { stdout } = await promisify(execFile)(process.execPath, ['--test-reporter=tap', file]).catch(
    (error) => error,
  );
  expect(stdout).toContain(`# pass ${count}\n# fail 0`);
});

const INSTALLED_RUNNERS = [
  { name: 'mocha', suffix: '', flags: [`--timeout=${WAIT_MS}`], summary: 'passing' },
  { name: 'jasmine', suffix: 'All', flags: ['--seed=1'], summary: 'specs, 0 failures' },
];

test.each(INSTALLED_IN === undefined ? [] : INSTALLED_RUNNERS)(
  'fixtures belong to their blocks in $name',
  async ({ name, suffix, flags, summary }) => {
    const cwd = createFolder();
    const source = readFileSync(join(import.meta.dirname, 'block-fixtures.ts'), 'utf8')
      .replace("import * as runner from 'vitest'", 'const runner = globalThis')
      .replace(/(before|after)All/g, `$1${suffix}`)
      .replaceAll('runner.test', 'runner.it');
    writeFileSync(join(cwd, 'file.js'), transformSync(source, { loader: 'ts' }).code);
    const args = [`${INSTALLED_IN}/node_modules/${name}/bin/${name}.js`, ...flags, 'file.js'];
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd }).catch((error) => error);
    expect(stdout).toContain(`${LONGER_FILES['block-fixtures.ts']} ${summary}`);
  },
);

test('the recipes compile under strict', async () => {
  const cwd = createFolder();
  writeFileSync(join(cwd, 'app.ts'), APP);
  for (const [i, recipe] of recipes.entries()) writeFileSync(join(cwd, `${i}.test.ts`), recipe);
  const compilerOptions = {
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    module: 'nodenext',
    types: ['node'],
  };
  writeFileSync(join(cwd, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  const tsc = promisify(execFile)(join(packageRoot, 'node_modules/.bin/tsc'), [], { cwd });
  expect(
    await tsc.then(
      ({ stdout }) => stdout,
      (error) => `${error}${error.stdout}`,
    ),
  ).toBe('');
});
