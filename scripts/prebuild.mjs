/**
 * Makes the binaries that the package ships: prebuilds/linux-<arch>/kvasir.<libc>.node.
 *
 *   node scripts/prebuild.mjs [x64] [arm64] [x64-musl] [--if-stale] [--available]        (no target: all)
 *
 * --available leaves out, and names, the targets that this machine's toolchains cannot build. Without it they
 * are errors. If that leaves none for this machine, the package gets the machine's own build.
 *
 * Each contains its C++ runtime. conda-forge's GCC builds those for glibc on a sysroot of version 2.28, which
 * Node 26 needs too (Debian 10, RHEL 8). zig builds the one for musl (Alpine).
 */
import { cpSync, existsSync, rmSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { HOST_ADDON, packHostAddon } from './build.mjs';
import { buildFrom, findProgram, isFresh, NATIVE_INPUTS, root, run, withProgress } from './native.mjs';
import { findPortabilityFaults } from './portability.ts';
import { main } from './setup.mjs';

/** This machine's toolchain cannot build a target. It does not indicate an error in the sources. */
class ToolchainError extends Error {}

/** conda's own specs add the compiler's folder as an RPATH. */
const NO_RPATH = '-DCMAKE_SHARED_LINKER_FLAGS=-specs=builtin.specs';

const TARGETS = {
  x64: {
    compiler: 'x86_64-conda-linux-gnu-g++',
    strip: 'x86_64-conda-linux-gnu-strip',
    options: [NO_RPATH, '-DCMAKE_CXX_COMPILER=x86_64-conda-linux-gnu-g++'],
  },
  arm64: {
    compiler: 'aarch64-conda-linux-gnu-g++',
    strip: 'aarch64-conda-linux-gnu-strip',
    options: [NO_RPATH, `-DCMAKE_TOOLCHAIN_FILE=${join(root, 'cmake/aarch64-linux-gnu.cmake')}`],
  },
  'x64-musl': {
    compiler: 'zig',
    strip: 'strip',
    options: [`-DCMAKE_TOOLCHAIN_FILE=${join(root, 'cmake/x86_64-linux-musl.cmake')}`],
  },
};

async function runOrThrow(command) {
  const { code, output } = await run(command);
  if (code !== 0) throw new Error(`${output}\n${command.join(' ')} failed with exit code ${code}`);
}

function productOf(target) {
  const [arch, libc = 'glibc'] = target.split('-');
  return join(root, 'prebuilds', `linux-${arch}`, `kvasir.${libc}.node`);
}

async function prebuild(target) {
  const { compiler, strip, options } = TARGETS[target];
  if (process.platform !== 'linux' || (target.startsWith('x64') && process.arch !== 'x64')) {
    throw new ToolchainError(`linux-${target}: cannot be built on ${process.platform}-${process.arch}`);
  }
  const missing = ['cmake', compiler, strip, 'readelf'].filter((name) => findProgram(name) === null);
  if (missing.length > 0) {
    throw new ToolchainError(
      `linux-${target}: ${missing.join(', ')} not found. See docs/internals/releasing.md.`,
    );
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
    const faults = findPortabilityFaults(built);
    if (faults.length > 0) {
      throw new ToolchainError(
        `linux-${target}: it would not load wherever Node 26 does, because it ${faults.join(', ')}. See docs/internals/releasing.md.`,
      );
    }
    cpSync(built, productOf(target));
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
