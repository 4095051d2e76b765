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
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { isAbove, lowerVersions, neededVersions, parseVersion } from '../../scripts/elf-versions.mjs';
import {
  buildFrom,
  compilePlan,
  findProgram,
  isFresh,
  newest,
  root,
  tryAddon,
  withProgress,
  writeUnits,
} from '../../scripts/native.mjs';
import { checkNodeVersion, dependenciesAreFresh } from '../../scripts/setup.mjs';
import { connectHint, serverArguments } from '../../scripts/start.mjs';
import { WAIT_MS } from '../support/timeouts.js';

let dir;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'kvasir-scripts-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

describe('build tools', () => {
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

describe('symbol versions', () => {
  test('compare by number within their family', () => {
    expect(parseVersion('GLIBCXX_3.4.21')).toEqual(['GLIBCXX', [3, 4, 21]]);
    const floors = { GLIBC: '2.28' };
    expect(
      ['GLIBC_2.9', 'GLIBC_2.28', 'GLIBC_2.28.1', 'GLIBC_2.34', 'GLIBC_3', 'GCC_9'].map((v) =>
        isAbove(v, floors),
      ),
    ).toEqual([false, false, true, true, true, false]);
    expect(isAbove('GLIBC_PRIVATE', floors)).toBe(true);
  });

  test('are read and lowered in a library', () => {
    const source = join(dir, 'x.cc');
    const library = join(dir, 'x.so');
    writeFileSync(
      source,
      `#include <condition_variable>
       #include <cstring>
       extern "C" size_t f(std::condition_variable& c, std::unique_lock<std::mutex>& l, const char* s) {
         c.wait(l);
         c.notify_one();
         return strlen(s);
       }`,
    );
    execFileSync('c++', ['-shared', '-fPIC', '-O0', '-std=c++23', '-o', library, source]);
    const file = readFileSync(library);
    const versionOf = (name) => neededVersions(file).find(({ symbol }) => symbol === name)?.version;
    const wait = '_ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE';
    expect(versionOf('strlen')).toMatch(/^GLIBC_2\./);
    const built = versionOf(wait);
    expect(built).toMatch(/^GLIBCXX_3\.4\.\d+$/);

    // notify_one needs only its oldest symbol version, which is within the limit. The version of `wait` is
    // lowered to fit the limit.
    expect(lowerVersions(file, { GLIBCXX: '3.4.11' })).toEqual([]);
    expect(versionOf(wait)).toBe(built === 'GLIBCXX_3.4.11' ? built : undefined);
    // Symbols that cannot be lowered are reported.
    expect(lowerVersions(file, { GLIBC: '1.0' })).toContainEqual({
      symbol: 'strlen',
      version: versionOf('strlen'),
    });
    expect(() => neededVersions(Buffer.from('not a library at all'))).toThrow(/ELF/);
  });
});
