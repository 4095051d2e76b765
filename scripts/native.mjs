/**
 * Compiles and test-loads the native addon; shared by install, build, prebuild and their tests. It has no dependencies, because
 * it runs before anything is installed.
 *
 * There are three ways to build build/Release/kvasir.node, all from native/sources.txt and without network access:
 *   cmake-js   with cmake and the development dependencies (a checkout)
 *   cmake      with cmake alone (a machine without a matching prebuilt addon)
 *   node-gyp   without cmake; uses native/addon.gyp and needs python
 */
import { spawn, spawnSync } from 'node:child_process';
import {
  accessSync,
  constants,
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { availableParallelism } from 'node:os';
import { delimiter, dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

export const root = resolve(dirname(fileURLToPath(import.meta.url)), '..');

/** Full path of a program on PATH, or null. */
export function findProgram(name, path = process.env.PATH ?? '') {
  for (const folder of path.split(delimiter)) {
    const file = join(folder, name);
    try {
      accessSync(file, constants.X_OK);
      if (statSync(file).isFile()) return file;
    } catch {
      // Not in this folder.
    }
  }
  return null;
}

function resolveModule(specifier, from = root) {
  try {
    return createRequire(join(from, 'package.json')).resolve(specifier);
  } catch {
    return null;
  }
}

/** The running Node's prefix, which contains include/node, or null if the headers are missing. */
export function nodePrefix() {
  const prefix = resolve(dirname(process.execPath), '..');
  return existsSync(join(prefix, 'include/node/node_api.h')) ? prefix : null;
}

function findNodeGyp() {
  const own = resolveModule('node-gyp/bin/node-gyp.js');
  if (own !== null) return own;
  // npm bundles node-gyp and passes its path to scripts. A user who runs install.mjs directly has only the PATH.
  const bundled = [process.env.npm_execpath, findProgram('npm'), join(dirname(process.execPath), 'npm')]
    .filter((npm) => npm && existsSync(npm))
    .map((npm) => join(realpathSync(npm), '../../node_modules/node-gyp/bin/node-gyp.js'));
  for (const file of [process.env.npm_config_node_gyp, ...bundled]) {
    if (file && existsSync(file)) return file;
  }
  return null;
}

/** Null also if it is older than CMakeLists.txt requires, as those of most distributions are. */
function findCmake() {
  const cmake = findProgram('cmake');
  const output = cmake && spawnSync(cmake, ['--version'], { encoding: 'utf8' }).stdout;
  const [, major, minor] = /version (\d+)\.(\d+)/.exec(output ?? '') ?? [];
  return major < 4 || (major === '4' && minor < 4) ? null : cmake;
}

function launcher() {
  const ccache = findProgram('ccache');
  return ccache === null ? [] : [`CMAKE_CXX_COMPILER_LAUNCHER=${ccache}`];
}

/** CMake cannot change the generator of a build folder. */
function generatorFor(dir) {
  const cache = join(dir, 'build/CMakeCache.txt');
  const used = existsSync(cache) && /^CMAKE_GENERATOR:INTERNAL=(.+)/m.exec(readFileSync(cache, 'utf8'))?.[1];
  return used || (findProgram('ninja') === null ? 'Unix Makefiles' : 'Ninja');
}

function cmakePlan(cmake, dir, definitions) {
  const build = join(dir, 'build');
  const options = [
    'CMAKE_BUILD_TYPE=Release',
    `CMAKE_LIBRARY_OUTPUT_DIRECTORY=${join(build, 'Release')}`,
    ...launcher(),
    ...definitions,
  ].map((definition) => `-D${definition}`);
  return {
    tool: 'cmake',
    commands: [
      [cmake, '-S', dir, '-B', build, '-G', generatorFor(dir), ...options],
      [cmake, '--build', build, '--config', 'Release', '--parallel', String(availableParallelism())],
    ],
  };
}

/** The commands that compile only the core, which needs no npm package, or null without cmake. */
export function corePlan(dir = root) {
  const cmake = findCmake();
  // cmake-js sets this flag later, and a change of flags would compile the core again.
  return cmake && cmakePlan(cmake, dir, ['KVASIR_ADDON=OFF', 'CMAKE_CXX_FLAGS=-DBUILDING_NODE_EXTENSION']);
}

/**
 * The commands that compile the addon here, in order, or null when this machine cannot.
 * @param {string} dir the package's root
 */
export function compilePlan(dir = root) {
  const cmake = findCmake();
  const jobs = String(availableParallelism());
  if (cmake !== null) {
    // Configuring every time also repairs a build folder whose configuration was interrupted.
    const definitions = ['KVASIR_ADDON=ON', `KVASIR_NODE=${process.execPath}`];
    const cmakeJs = resolveModule('cmake-js/bin/cmake-js', dir);
    if (cmakeJs === null) return cmakePlan(cmake, dir, definitions);
    const options = [...definitions, ...launcher()].map((definition) => `--CD${definition}`);
    return {
      tool: 'cmake-js',
      commands: [
        [process.execPath, cmakeJs, 'configure', '--directory', dir, '-G', generatorFor(dir), ...options],
        [process.execPath, cmakeJs, 'build', '--directory', dir, '--parallel', jobs],
      ],
    };
  }
  const nodeGyp = findNodeGyp();
  if (nodeGyp === null) return null;
  const prefix = nodePrefix();
  const headers = prefix === null ? [] : ['--nodedir', prefix];
  return {
    tool: 'node-gyp',
    commands: [[process.execPath, nodeGyp, 'rebuild', '--directory', dir, '--jobs', jobs, ...headers]],
  };
}

/**
 * Groups the sources by native/units.txt.
 * @param {string} dir the package's root
 * @returns {{units: Map<string, string[]>, alone: string[]}}
 */
export function readUnits(dir = root) {
  const lines = (name) => readFileSync(join(dir, 'native', name), 'utf8').match(/^[^#\n].*/gm);
  const rules = lines('units.txt').map((line) => line.split(' '));
  const units = new Map();
  const alone = [];
  for (const source of new Set(lines('sources.txt'))) {
    const rule = rules.find(([, pattern]) => new RegExp(`^native/${pattern}`).test(source));
    const unit = rule?.[0] ?? /^native\/(?:core\/)?([a-z]+)\//.exec(source)[1];
    if (unit === '-') alone.push(source);
    else units.set(unit, [...(units.get(unit) ?? []), source]);
  }
  return { units, alone };
}

/**
 * Writes the compilation units for native/addon.gyp.
 * @param {string} dir the package's root
 * @returns {string[]} the files to compile, relative to `dir`
 */
export function writeUnits(dir = root) {
  const { units, alone } = readUnits(dir);
  mkdirSync(join(dir, 'build/units'), { recursive: true });
  const written = [...units].map(([unit, sources]) => {
    const file = `build/units/${unit}.cc`;
    writeFileSync(join(dir, file), sources.map((source) => `#include "../../${source}"\n`).join(''));
    return file;
  });
  return [...written, ...alone];
}

/** Whether the build folder was made by the other tool (cmake or node-gyp), so that it cannot be reused. */
function isForeignBuild(dir, tool) {
  const build = join(dir, 'build');
  if (!existsSync(build)) return false;
  return existsSync(join(build, 'CMakeCache.txt')) === (tool === 'node-gyp');
}

/**
 * Runs one command and gathers its output.
 * @param {string[]} command
 * @param {{cwd?: string, env?: NodeJS.ProcessEnv, onOutput?: (text: string) => void}} options
 * @returns {Promise<{code: number, output: string}>}
 */
export function run(command, { cwd = root, env = process.env, onOutput = () => {} } = {}) {
  return new Promise((done) => {
    const [program, ...args] = command;
    // CCACHE_BASEDIR keeps the folder out of ccache's keys, so that copies of the package share results.
    const child = spawn(program, args, {
      cwd,
      env: { ...env, CCACHE_BASEDIR: cwd },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    const take = (chunk) => {
      const text = String(chunk);
      output += text;
      onOutput(text);
    };
    child.stdout.on('data', take);
    child.stderr.on('data', take);
    child.on('error', (error) => done({ code: 127, output: `${output}${error.message}\n` }));
    child.on('close', (code) => done({ code: code ?? 1, output }));
  });
}

/** Some distributions package it apart from the compiler. The linker would report that only after minutes of compiling. */
function requireStaticLibstdcxx() {
  const [compiler, ...options] = (process.env.CXX || 'c++').split(' ');
  const { stdout } = spawnSync(compiler, [...options, '-print-file-name=libstdc++.a'], { encoding: 'utf8' });
  // The compiler prints the bare name of a file that it cannot find.
  if (stdout?.trim() === 'libstdc++.a') {
    throw new Error(
      `${compiler} has no static C++ library (libstdc++.a). On Fedora and RHEL, install libstdc++-static.`,
    );
  }
}

/**
 * Compiles the addon into build/Release.
 * @param {string} dir the package's root
 * @param {(progress: string) => void} onProgress
 * @throws Error with the whole output of the tool that failed
 */
export async function compile(dir = root, onProgress = () => {}, plan = compilePlan(dir)) {
  if (plan === null) {
    throw new Error(
      'Compiling Kvasir takes a C++23 compiler (GCC 16) and CMake 4.4, or node-gyp and Python.',
    );
  }
  requireStaticLibstdcxx();
  if (isForeignBuild(dir, plan.tool)) rmSync(join(dir, 'build'), { recursive: true });
  onProgress(plan.tool);
  const gypFile = join(dir, 'binding.gyp');
  if (plan.tool === 'node-gyp') copyFileSync(join(dir, 'native/addon.gyp'), gypFile);
  for (const command of plan.commands) {
    const { code, output } = await run(command, {
      cwd: dir,
      onOutput: (text) => {
        // ninja prints step counts, make prints percentages.
        const step = [...text.matchAll(/\[\s*(\d+\/\d+|\d+%)\]/g)].pop();
        if (step) onProgress(`${plan.tool} ${step[1]}`);
      },
    });
    rmSync(gypFile, { force: true });
    if (code !== 0)
      throw new Error(`${output}\n${plan.tool} failed with exit code ${code}: ${command.join(' ')}`);
  }
}

/**
 * Loads the addon as the server does, in a child process because a damaged file can crash it.
 * @returns '' if it loads, otherwise the error
 */
export function tryAddon(dir = root) {
  const loader = resolveModule('node-gyp-build', dir);
  if (loader === null) return 'node-gyp-build is not installed';
  const program = `require(${JSON.stringify(loader)})(${JSON.stringify(dir)})`;
  const result = spawnSync(process.execPath, ['-e', program], { encoding: 'utf8' });
  if (result.status === 0) return '';
  if (result.signal !== null) return `loading it ended with ${result.signal}`;
  return /Error: (.*)/.exec(result.stderr)?.[1] ?? result.stderr.trim();
}

/** The modification time (milliseconds) of each of the given files and folders, and of everything below them. */
function modificationTimes(paths, times = new Map()) {
  for (const path of paths) {
    const stat = statSync(path, { throwIfNoEntry: false });
    if (stat === undefined) continue;
    times.set(path, stat.mtimeMs);
    const children = stat.isDirectory() ? readdirSync(path).map((name) => join(path, name)) : [];
    modificationTimes(children, times);
  }
  return times;
}

/** Newest modification time (milliseconds) below the given files and folders; 0 when there are none. */
export function newest(paths) {
  return Math.max(0, ...modificationTimes(paths).values());
}

/**
 * Runs a build, and then touches the inputs that were saved meanwhile. They would otherwise be older than outputs
 * that were made without them, and no later build would read them.
 * @param {string[]} inputs relative to `dir`
 * @param {() => Promise<unknown>} build
 */
export async function buildFrom(inputs, build, dir = root) {
  const paths = inputs.map((name) => join(dir, name));
  const before = modificationTimes(paths);
  try {
    await build();
  } finally {
    for (const [path, time] of modificationTimes(paths)) {
      const afterOutputs = new Date(Date.now() + 2);
      if (time !== before.get(path)) utimesSync(path, afterOutputs, afterOutputs);
    }
  }
}

/** The addon's build inputs, relative to the package root. */
export const NATIVE_INPUTS = [
  'native/core',
  'native/addon',
  'native/sources.txt',
  'native/units.txt',
  'CMakeLists.txt',
  'cmake/addon-exports.map',
];

/** Whether a product exists and none of its inputs (relative to `dir`) is newer. */
export function isFresh(product, inputs, dir = root) {
  const stat = statSync(product, { throwIfNoEntry: false });
  return stat !== undefined && stat.mtimeMs >= newest(inputs.map((name) => join(dir, name)));
}

/**
 * Runs `work` with a progress line: redrawn in place on a terminal, otherwise printed at the start and the end.
 * @param {string} title
 * @param {(update: (text: string) => void) => Promise<unknown>} work
 */
export async function withProgress(title, work, out = process.stdout) {
  const started = Date.now();
  const seconds = () => `${((Date.now() - started) / 1000).toFixed(0)} s`;
  let detail = '';
  const draw = () => out.write(`\r\x1b[K${title} ${detail} ${seconds()}`);
  let timer = null;
  if (out.isTTY) {
    timer = setInterval(draw, 1000);
    draw();
  } else {
    out.write(`${title} ...\n`);
  }
  try {
    await work((text) => {
      detail = text;
      if (out.isTTY) draw();
    });
    out.write(`${out.isTTY ? '\r\x1b[K' : ''}${title}: done in ${seconds()}\n`);
  } catch (error) {
    out.write(`${out.isTTY ? '\r\x1b[K' : ''}${title}: failed after ${seconds()}\n`);
    throw error;
  } finally {
    if (timer !== null) clearInterval(timer);
  }
}

/** A development tool's program in node_modules, or null. */
export function findTool(specifier) {
  return resolveModule(specifier);
}
