/**
 * Makes the binaries that the package ships: prebuilds/linux-<arch>/kvasir.<libc>.node.
 *
 *   node scripts/prebuild.mjs [x64] [arm64] [x64-musl] [--if-stale] [--available]        (no target: all)
 *
 * --available leaves out, and names, the targets that this machine's toolchains cannot build. Without it they
 * are errors. If that leaves none for this machine, the package gets the machine's own build.
 *
 * The glibc ones run wherever Node 26 runs: glibc 2.28 and the libstdc++ of GCC 8 (Debian 10, RHEL 8).
 * libstdc++ is not linked statically, because that would require a newer glibc. x64 is built on an x64
 * machine; arm64 natively or with a cross-compiler. The musl one, for Alpine, is built by zig and contains
 * its C++ library.
 */
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { dirname, join } from 'node:path';
import { HOST_ADDON, packHostAddon } from './build.mjs';
import { isAbove, lowerVersions, neededVersions, parseVersion } from './elf-versions.mjs';
import { buildFrom, findProgram, isFresh, NATIVE_INPUTS, root, run, withProgress } from './native.mjs';
import { main } from './setup.mjs';

const FLOORS = { GLIBC: '2.28', GLIBCXX: '3.4.25', CXXABI: '1.3.11' };

/** This machine's toolchain cannot build a target. It does not indicate an error in the sources. */
class ToolchainError extends Error {}

const OLD_LIBSTDCXX = `-DCMAKE_CXX_FLAGS=-include ${join(root, 'cmake/old-libstdcxx.h')}`;

const TARGETS = {
  x64: {
    programs: ['cmake', 'g++', 'strip'],
    remedy: 'Install CMake 4.4, GCC 16 and binutils.',
    strip: 'strip',
    options: [OLD_LIBSTDCXX],
  },
  arm64: {
    programs: ['cmake', 'aarch64-linux-gnu-g++', 'aarch64-linux-gnu-strip'],
    remedy:
      'Install CMake 4.4, and run: apt-get install g++-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user-static',
    strip: 'aarch64-linux-gnu-strip',
    options: [OLD_LIBSTDCXX, `-DCMAKE_TOOLCHAIN_FILE=${join(root, 'cmake/aarch64-linux-gnu.cmake')}`],
  },
  'x64-musl': {
    programs: ['cmake', 'zig', 'strip'],
    remedy: 'Install cmake, binutils and zig 0.15 (from ziglang.org or conda-forge).',
    strip: 'strip',
    options: [`-DCMAKE_TOOLCHAIN_FILE=${join(root, 'cmake/x86_64-linux-musl.cmake')}`],
  },
};

async function runOrThrow(command) {
  const { code, output } = await run(command);
  if (code !== 0) throw new Error(`${output}\n${command.join(' ')} failed with exit code ${code}`);
}

/** The highest required symbol version of each family: "GLIBC 2.14, GLIBCXX 3.4.22". */
function summary(file) {
  const highest = {};
  for (const { version } of neededVersions(file)) {
    const [family, numbers] = parseVersion(version);
    const best = highest[family];
    if (best === undefined || isAbove(version, { [family]: best })) highest[family] = numbers.join('.');
  }
  return Object.entries(highest)
    .map(([family, version]) => `${family} ${version}`)
    .join(', ');
}

function productOf(target) {
  const [arch, libc = 'glibc'] = target.split('-');
  return join(root, 'prebuilds', `linux-${arch}`, `kvasir.${libc}.node`);
}

async function prebuild(target) {
  const { programs, remedy, strip, options } = TARGETS[target];
  if (process.platform !== 'linux' || (target.startsWith('x64') && process.arch !== 'x64')) {
    throw new ToolchainError(`linux-${target}: cannot be built on ${process.platform}-${process.arch}`);
  }
  const missing = programs.filter((name) => findProgram(name) === null);
  if (missing.length > 0) {
    throw new ToolchainError(`linux-${target}: ${missing.join(', ')} not found. ${remedy}`);
  }
  const ccache = findProgram('ccache');
  const build = join(root, `build-prebuild-${target}`);
  await withProgress(`linux-${target}`, async (update) => {
    update('configuring');
    rmSync(build, { recursive: true, force: true });
    await runOrThrow([
      ...[
        'cmake',
        '-S',
        root,
        '-B',
        build,
        '-DCMAKE_BUILD_TYPE=Release',
        `-DKVASIR_NODE=${process.execPath}`,
      ],
      `-DCMAKE_LIBRARY_OUTPUT_DIRECTORY=${join(build, 'Release')}`,
      ...(ccache === null ? [] : [`-DCMAKE_CXX_COMPILER_LAUNCHER=${ccache}`]),
      ...options,
    ]);
    update('compiling');
    await runOrThrow([
      'cmake',
      '--build',
      build,
      '--target',
      'kvasir',
      '--parallel',
      String(availableParallelism()),
    ]);
    const built = join(build, 'Release/kvasir.node');
    // Strip only debug information, because crash reports take function names from the symbol table.
    await runOrThrow([strip, '--strip-debug', built]);
    const file = readFileSync(built);
    const before = summary(file);
    const left = lowerVersions(file, FLOORS);
    if (left.length > 0) {
      const names = left.map(({ symbol, version }) => `  ${version} ${symbol}`).join('\n');
      throw new ToolchainError(
        `linux-${target}: needs newer system libraries than Node 26 does (${JSON.stringify(FLOORS)}):\n${names}`,
      );
    }
    mkdirSync(dirname(productOf(target)), { recursive: true });
    writeFileSync(productOf(target), file);
    chmodSync(productOf(target), 0o755);
    // musl has no symbol versions.
    const needs = before === '' ? '' : `, needs ${summary(file)} (as linked: ${before})`;
    console.log(`\nlinux-${target}: ${file.length} bytes${needs}`);
  });
}

await main(async () => {
  const ifStale = process.argv.includes('--if-stale');
  const available = process.argv.includes('--available');
  const wanted = process.argv.slice(2).filter((arg) => !['--if-stale', '--available'].includes(arg));
  const unknown = wanted.find((target) => !(target in TARGETS));
  if (unknown !== undefined)
    throw new Error(`unknown target ${unknown}; known: ${Object.keys(TARGETS).join(' ')}`);
  rmSync(HOST_ADDON, { force: true });
  for (const target of wanted.length > 0 ? wanted : Object.keys(TARGETS)) {
    if (ifStale && isFresh(productOf(target), NATIVE_INPUTS)) continue;
    // An addon built from older sources must not be packed.
    rmSync(productOf(target), { force: true });
    try {
      await buildFrom(NATIVE_INPUTS, () => prebuild(target));
    } catch (error) {
      if (!available || !(error instanceof ToolchainError)) throw error;
      console.error(
        `Left out the prebuilt addon for ${error.message}\nOn that target, scripts/install.mjs compiles the addon.`,
      );
    }
  }
  const isGlibc = process.report.getReport().header.glibcVersionRuntime !== undefined;
  if (available && !existsSync(productOf(isGlibc ? process.arch : `${process.arch}-musl`)))
    await packHostAddon();
});
