/** What keeps a start short: the code cache is accepted, and unused modules stay unloaded. */
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { KvasirProcess } from '../../support/kvasir-process.js';

const directory = mkdtempSync(join(tmpdir(), 'kvasir-start-up-'));
afterAll(() => rmSync(directory, { recursive: true }));

const OBSERVER = `
  const vm = require('node:vm');
  let cached = false;
  vm.Script = class extends vm.Script {
    constructor(...args) {
      super(...args);
      cached ||= this.cachedDataRejected === false;
    }
  };
  process.on('exit', () => {
    const report = { cached, modules: process.moduleLoadList, files: Object.keys(require.cache) };
    require('node:fs').writeSync(1, 'observed ' + JSON.stringify(report) + '\\n');
  });`;

const observer = join(directory, 'observer.cjs');
writeFileSync(observer, OBSERVER);

type Report = { cached: boolean; modules: string[]; files: string[] };

function observe(cwd: string, ...args: string[]): Report & { output: string } {
  const text = execFileSync(process.execPath, ['--require', observer, ...args], { cwd, encoding: 'utf8' });
  const [output, report] = text.split('observed ');
  return { output, ...JSON.parse(report!) };
}

const loaded = ({ modules }: Report, ...names: string[]) =>
  names.filter((name) => modules.includes(`NativeModule ${name}`));

async function observeStart(): Promise<Report> {
  const server = await KvasirProcess.launch(directory, [], { nodeFlags: ['--require', observer] });
  await server.ready();
  await server.kill('SIGTERM');
  return JSON.parse(/^observed (.*)/m.exec(server.log)![1]!);
}

test('the second start of a plain server uses the code cache, and loads no module for TLS, HTTP or the tools', async () => {
  await observeStart();
  const { cached, modules, files } = await observeStart();
  expect(cached).toBe(true);
  expect(modules).toContain('NativeModule net');
  expect(modules.filter((name) => /^NativeModule (tls|https?|child_process|readline)$/.test(name))).toEqual(
    [],
  );
  expect(files.filter((path) => /commander|acorn/.test(path))).toEqual([]);
});

test('a command of the shell and a health check load only what they use', async () => {
  const httpPort = await freePort();
  const server = await startKvasir(['--http-port', `${httpPort}`]);
  onTestFinished(() => server.kill());
  const ping = () => observe(packageRoot, 'bin/kvasir', 'cli', '-p', `${server.port}`, 'ping');
  ping();
  const shell = ping();
  expect(shell).toMatchObject({ output: 'PONG\n', cached: true });
  expect(loaded(shell, 'net', 'crypto', 'tls', 'readline', 'child_process', 'perf_hooks')).toEqual(['net']);

  const ready = observe(packageRoot, 'bin/kvasir', 'ready', `http://127.0.0.1:${httpPort}`);
  expect(loaded(ready, 'http', 'crypto', 'tls', 'zlib', 'v8')).toEqual(['http']);
});

describe('the library', () => {
  const USE = `const server = createServer({ worker: process.argv.includes('worker') });
    server.listen().then(() => server.call('PING')).then(console.log).then(() => server.close());`;
  const REQUIRE = ['-e', `const { createServer } = require('kvasir'); ${USE}`];
  const IMPORT = ['--input-type=module', '-e', `import { createServer } from 'kvasir'; ${USE}`];
  const BUNDLE = 'dist/bundle/library.cjs';

  /** A copy of the package without caches. */
  function install(): string {
    const root = mkdtempSync(join(directory, 'package-'));
    mkdirSync(join(root, 'dist/bundle'), { recursive: true });
    const entries = ['index.js', 'index.cjs', 'library-worker.cjs', 'traced-files.cjs'];
    for (const path of ['package.json', BUNDLE, ...entries.map((name) => `dist/bundle/${name}`)])
      cpSync(join(packageRoot, path), join(root, path));
    for (const path of ['node_modules', 'build']) symlinkSync(join(packageRoot, path), join(root, path));
    return root;
  }
  const cachesOf = (root: string) =>
    readdirSync(join(root, 'dist/bundle')).filter((name) => name.endsWith('.cache'));

  test.each([
    ['the same thread', []],
    ['a worker', ['worker']],
  ])('keeps the code of a first start in %s, for import and require', (_, args) => {
    const root = install();
    expect(observe(root, ...IMPORT, ...args)).toMatchObject({ output: 'PONG\n', cached: false });
    for (const program of [IMPORT, REQUIRE]) {
      const report = observe(root, ...program);
      expect(report).toMatchObject({ output: 'PONG\n', cached: true });
      expect(loaded(report, 'tls', 'http', 'child_process')).toEqual([]);
    }
  });

  test('runs a changed bundle of the same length, and not the cached code', () => {
    const root = install();
    const program = [
      '-e',
      `try { require('kvasir').createServer({ worker: 1 }) } catch (e) { console.log(e.message) }`,
    ];
    observe(root, ...REQUIRE);
    const source = readFileSync(join(root, BUNDLE), 'utf8');
    writeFileSync(join(root, BUNDLE), source.replace('worker: exp', 'WORKER: exp'));
    expect(observe(root, ...program)).toMatchObject({
      output: expect.stringMatching(/^WORKER/),
      cached: false,
    });
  });

  test('names functions and its present path in stack traces', () => {
    const root = install();
    observe(root, ...REQUIRE);
    const moved = `${root}-moved`;
    renameSync(root, moved);
    const program = `try { require('kvasir').createServer({ worker: 1 }) } catch (e) { console.log(e.stack) }`;
    expect(observe(moved, '-e', program)).toMatchObject({
      output: expect.stringContaining(`at new EmbeddedServer (${join(moved, BUNDLE)}:`),
      cached: true,
    });
    expect(observe(packageRoot, '--enable-source-maps', '-e', program).output).toContain(
      'src/embedded/server.ts:',
    );
  });

  test('starts where it may not write', () => {
    const root = install();
    const readOnly = ['--permission', '--allow-addons', '--allow-net', '--allow-fs-read=*', '--no-warnings'];
    expect(observe(root, ...readOnly, ...IMPORT).output).toBe('PONG\n');
    expect(cachesOf(root)).toEqual([]);
  });
});
