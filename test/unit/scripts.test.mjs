import { execFileSync, spawnSync } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import {
  buildFrom,
  compile,
  compilePlan,
  findProgram,
  isFresh,
  newest,
  root,
  tryAddon,
  withProgress,
  writeUnits,
} from '../../scripts/native.mjs';
import { findPortabilityFaults } from '../../scripts/portability.ts';
import { checkNodeVersion, dependenciesAreFresh } from '../../scripts/setup.mjs';
import { connectHint, serverArguments } from '../../scripts/start.mjs';
import { WAIT_MS } from '../support/timeouts.js';

let dir;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'kvasir-scripts-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

describe('build tools', () => {
  test('a compiler without a static C++ library is refused before the build', async () => {
    writeFileSync(join(dir, 'c++'), '#!/bin/sh\necho libstdc++.a\n', { mode: 0o755 });
    vi.stubEnv('CXX', join(dir, 'c++'));
    onTestFinished(() => vi.unstubAllEnvs());
    await expect(compile(dir, () => {}, { tool: 'cmake', commands: [] })).rejects.toThrow(
      'install libstdc++-static',
    );
  });

  test('findProgram returns the first executable file on PATH', () => {
    mkdirSync(join(dir, 'a'));
    mkdirSync(join(dir, 'b/tool'), { recursive: true });
    mkdirSync(join(dir, 'c'));
    writeFileSync(join(dir, 'a/tool'), '');
    writeFileSync(join(dir, 'c/tool'), '');
    chmodSync(join(dir, 'c/tool'), 0o755);
    const path = ['a', 'b', 'c'].map((name) => join(dir, name)).join(':');
    expect(findProgram('tool', path)).toBe(join(dir, 'c/tool'));
    expect(findProgram('other', path)).toBeNull();
  });

  test('the units for node-gyp hold each source once, and keep instruction sets apart', () => {
    for (const name of ['native/units.txt', 'native/sources.txt']) cpSync(join(root, name), join(dir, name));
    const sourcesIn = (name) => readFileSync(join(dir, name), 'utf8').match(/native\/\S+\.cc/g);
    const sources = sourcesIn('native/sources.txt');
    const units = writeUnits(dir);
    const compiled = units.flatMap((unit) => (unit.startsWith('build/') ? sourcesIn(unit) : unit));
    expect(compiled.sort()).toEqual([...new Set(sources)].sort());
    expect(units).toContain('build/units/server.cc');
    expect(units).toEqual(expect.arrayContaining(sources.filter((name) => name.includes('/simd/'))));
  });

  test('compilePlan prefers CMake and falls back to node-gyp', () => {
    const path = process.env.PATH;
    try {
      process.env.PATH = dir;
      expect(compilePlan(root)?.tool).toBe('node-gyp');
      writeFileSync(join(dir, 'cmake'), '');
      chmodSync(join(dir, 'cmake'), 0o755);
      expect(compilePlan(root)?.tool).toBe('cmake-js');
      expect(compilePlan('/')?.tool).toBe('cmake');
      writeFileSync(join(dir, 'cmake'), '#!/bin/sh\necho cmake version 3.28.3\n');
      expect(compilePlan(root)?.tool).toBe('node-gyp');
    } finally {
      process.env.PATH = path;
    }
  });
});

describe('up-to-date checks', () => {
  const at = (path, seconds) => {
    writeFileSync(join(dir, path), '');
    utimesSync(join(dir, path), seconds, seconds);
  };

  test('an output is stale when any input is newer', () => {
    mkdirSync(join(dir, 'in/deep'), { recursive: true });
    at('in/deep/x', 1000);
    utimesSync(join(dir, 'in/deep'), 1000, 1000);
    utimesSync(join(dir, 'in'), 1000, 1000);
    at('product', 1000);
    expect(newest([join(dir, 'in'), join(dir, 'missing')])).toBe(1_000_000);
    expect(isFresh(join(dir, 'product'), ['in'], dir)).toBe(true);
    expect(isFresh(join(dir, 'missing'), ['in'], dir)).toBe(false);
    at('in/deep/x', 1001);
    expect(isFresh(join(dir, 'product'), ['in'], dir)).toBe(false);
  });

  test('an output is stale when an input was saved during its build', async () => {
    const link = () => writeFileSync(join(dir, 'product'), '');
    at('source', 1000);
    await buildFrom(['source'], link, dir);
    expect(isFresh(join(dir, 'product'), ['source'], dir)).toBe(true);
    const saveAndLink = () => {
      at('source', 1001);
      link();
    };
    await buildFrom(['source'], saveAndLink, dir);
    expect(isFresh(join(dir, 'product'), ['source'], dir)).toBe(false);
  });

  test('node_modules is stale when it differs from the lock file', () => {
    const lock = (packages) => JSON.stringify({ packages });
    mkdirSync(join(dir, 'node_modules'));
    const wanted = {
      '': {},
      'node_modules/a': { version: '1.0.0' },
      'node_modules/b': { version: '1.0.0', optional: true },
    };
    writeFileSync(join(dir, 'package-lock.json'), lock(wanted));
    expect(dependenciesAreFresh(dir)).toBe(false);
    writeFileSync(
      join(dir, 'node_modules/.package-lock.json'),
      lock({ 'node_modules/a': { version: '1.0.0' } }),
    );
    expect(dependenciesAreFresh(dir)).toBe(true);
    writeFileSync(
      join(dir, 'node_modules/.package-lock.json'),
      lock({ 'node_modules/a': { version: '1.0.1' } }),
    );
    expect(dependenciesAreFresh(dir)).toBe(false);
  });

  test('a Node older than 26 is rejected', () => {
    expect(() => checkNodeVersion('25.9.0')).toThrow('needs Node 26');
    expect(() => checkNodeVersion('20.17.0')).toThrow('needs Node 26');
    for (const version of ['26.0.0', '27.1.0', process.versions.node]) checkNodeVersion(version);
  });
});

describe('the addon', () => {
  test('tryAddon loads it in a child process and reports failures', () => {
    mkdirSync(join(dir, 'build/Release'), { recursive: true });
    mkdirSync(join(dir, 'node_modules'));
    writeFileSync(join(dir, 'package.json'), '{"name":"kvasir"}');
    expect(tryAddon(dir)).toBe('node-gyp-build is not installed');
    mkdirSync(join(dir, 'node_modules/node-gyp-build'));
    const loader = join(dir, 'node_modules/node-gyp-build/index.js');
    writeFileSync(loader, 'module.exports = (dir) => require(dir + "/missing.node")');
    expect(tryAddon(dir)).toMatch(/Cannot find module/);
    writeFileSync(loader, 'module.exports = () => process.kill(process.pid, "SIGKILL")');
    expect(tryAddon(dir)).toBe('loading it ended with SIGKILL');
    writeFileSync(loader, 'module.exports = () => ({})');
    expect(tryAddon(dir)).toBe('');
  });
});

describe('npm start', () => {
  test.each([
    [0, /Compiling the core: done/],
    [1, /cmake failed with exit code 1/],
  ])('compiles the core during the installation, and reports the exit code %i after it', (code, message) => {
    cpSync(join(root, 'scripts'), join(dir, 'scripts'), { recursive: true });
    const program = (name, text) => writeFileSync(join(dir, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    program('npm', 'until [ -e compiling ]; do sleep 0.02; done');
    program('cmake', `if [ "$1" = --build ]; then touch compiling; exit ${code}; fi`);
    const script = "import('./scripts/build.mjs').then((build) => build.installAndCompileCore())";
    const options = { cwd: dir, env: { PATH: `${dir}:${process.env.PATH}` }, timeout: WAIT_MS };
    const { status, stdout, stderr } = spawnSync(process.execPath, ['-e', script], options);
    expect(status).toBe(code);
    expect(`${stdout}${stderr}`.split('(npm ci): done')[1]).toMatch(message);
  });

  test('uses PORT unless --port is given', () => {
    expect(serverArguments([], {})).toEqual([]);
    expect(serverArguments(['a.conf'], { PORT: '7000' })).toEqual(['a.conf', '--port', '7000']);
    expect(serverArguments(['--port', '1'], { PORT: '7000' })).toEqual(['--port', '1']);
  });

  test('says how to connect', () => {
    expect(connectHint([])).toContain('bin/kvasir cli -p 6379');
    expect(connectHint(['--port', '7000'])).toContain('redis://localhost:7000');
  });
});

describe('progress', () => {
  async function shown(isTTY, work) {
    const out = new PassThrough();
    out.isTTY = isTTY;
    let error = null;
    await withProgress('Doing', work, out).catch((reason) => {
      error = reason;
    });
    return { text: (await out.end().toArray()).join(''), error };
  }

  test('updates one line on a terminal, and prints a start and an end line otherwise', async () => {
    const work = async (update) => update('3/4');
    expect((await shown(true, work)).text).toBe(
      '\r\x1b[KDoing  0 s\r\x1b[KDoing 3/4 0 s\r\x1b[KDoing: done in 0 s\n',
    );
    expect((await shown(false, work)).text).toBe('Doing ...\nDoing: done in 0 s\n');
  });

  test('reports a failure and rethrows it', async () => {
    const failing = async () => {
      throw new Error('no compiler');
    };
    const { text, error } = await shown(false, failing);
    expect(text).toContain('Doing: failed after');
    expect(error.message).toBe('no compiler');
  });
});

describe('the check of prebuilt addons', () => {
  /** Links a library against a stand-in for `needed` whose one symbol has `version`. */
  function faultsOf(needed, version, ...options) {
    const link = (name, input, ...flags) =>
      execFileSync('cc', ['-shared', '-fPIC', '-nostdlib', '-o', name, '-xc', '-', '-xnone', ...flags], {
        cwd: dir,
        input,
      });
    writeFileSync(join(dir, 'map'), `${version} { global: f; };`);
    link('needed.so', 'void f(void) {}', `-Wl,-soname,${needed},--version-script=map`);
    link('addon.node', 'void f(void); void g(void) { f(); }', 'needed.so', ...options);
    return findPortabilityFaults(join(dir, 'addon.node'));
  }

  test.each([
    ['libc.so.6', 'GLIBC_2.2.5', []],
    ['libm.so.6', 'GLIBC_2.9', []],
    ['libpthread.so.0', 'GLIBC_2.28', []],
    ['libm.so.6', 'GLIBC_2.29', ['needs GLIBC_2.29']],
    ['libc.so.6', 'GLIBC_ABI_DT_RELR', ['needs GLIBC_ABI_DT_RELR']],
    ['libstdc++.so.6', 'GLIBCXX_3.4', ['needs libstdc++.so.6', 'needs GLIBCXX_3.4']],
  ])('%s with %s', (needed, version, faults) => {
    expect(faultsOf(needed, version).filter((fault) => fault.startsWith('needs'))).toEqual(faults);
  });

  test.each(['--enable-new-dtags', '--disable-new-dtags'])('finds a search path, with %s', (tags) => {
    expect(faultsOf('libc.so.6', 'GLIBC_2.28', `-Wl,${tags},-rpath,/opt/lib`).join()).toMatch(
      /^searches .*\/opt\/lib/,
    );
  });
});
