/**
 * Builds what is out of date: build/Release/kvasir.node from native/, dist/ from src/.
 *
 *   node scripts/build.mjs [--native] [--ts] [--force] [--install]
 *
 * Without --native or --ts it builds both. --install first installs missing dependencies.
 * --bindings builds nothing and regenerates the C++ side of src/native.
 */
import { createHash } from 'node:crypto';
import { cpSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import {
  buildFrom,
  compile,
  corePlan,
  findProgram,
  findTool,
  isFresh,
  NATIVE_INPUTS,
  root,
  run,
  tryAddon,
  withProgress,
} from './native.mjs';
import { bundleScript, loadEsbuild } from './run.mjs';
import { checkNodeVersion, dependenciesAreFresh, installDependencies, main } from './setup.mjs';

const ADDON = join(root, 'build/Release/kvasir.node');
/** Written last, so that its mtime marks a complete dist/. */
const STAMP = join(root, 'dist/build-info.json');

async function compileAddon(update) {
  await compile(root, update);
  const loadError = tryAddon();
  if (loadError !== '') throw new Error(`build/Release/kvasir.node does not load: ${loadError}`);
  // The linker does not run if a change has no effect on the output, so mark the addon as fresh.
  utimesSync(ADDON, new Date(), new Date());
}

export async function buildNative(force = false) {
  if (!force && isFresh(ADDON, NATIVE_INPUTS)) return;
  await buildFrom(NATIVE_INPUTS, () => withProgress('Compiling the native addon', compileAddon));
}

/** Installs missing dependencies, and meanwhile compiles the core. */
export async function installAndCompileCore() {
  const plan = dependenciesAreFresh() || isFresh(ADDON, NATIVE_INPUTS) ? null : corePlan();
  if (plan === null) return installDependencies();
  let report = () => {};
  const core = buildFrom(NATIVE_INPUTS, () => compile(root, (progress) => report(progress), plan));
  // A failure is reported after the installation, which must not be left half done.
  core.catch(() => {});
  await installDependencies();
  await withProgress('Compiling the core', (update) => {
    report = update;
    return core;
  });
}

/** Not tagged with a C library, so the loader prefers a portable prebuilt addon. */
export const HOST_ADDON = join(root, `prebuilds/linux-${process.arch}/host.node`);

/** Puts this machine's own build into a package that has no portable addon for it. Without a compiler, only warns. */
export async function packHostAddon() {
  if (process.platform !== 'linux') return;
  try {
    // The loader takes the addon from the folder that this variable names.
    if (!process.env.KVASIR_PREBUILD) await buildNative();
    cpSync(createRequire(import.meta.url)('node-gyp-build').resolve(root), HOST_ADDON, { dereference: true });
  } catch (error) {
    console.error(`The package has no addon for this machine.\n${error.message}`);
  }
}

/** npm's `prepare` hook, the only one that an install from git runs. */
async function prepare() {
  // `npm ci --omit=dev` runs it too.
  if (findTool('typescript/package.json') === null) return;
  await buildTypeScript();
  // npm sets this variable in the clone of a git dependency.
  if (process.env._PACOTE_NO_PREPARE_) await packHostAddon();
}

/** The build identity that `--version` and INFO report. */
async function buildInfo() {
  const git = findProgram('git');
  const ask = async (...args) => (git === null ? { code: 1, output: '' } : run([git, '-C', root, ...args]));
  const commit = await ask('rev-parse', '--short=8', 'HEAD');
  const changes = await ask('status', '--porcelain', '--untracked-files=no');
  // The container image is built without a git repository, so it gets the commit from KVASIR_COMMIT.
  const given = /^[0-9a-f]{8}/.exec(process.env.KVASIR_COMMIT ?? '')?.[0];
  const sha = commit.code === 0 ? commit.output.trim() : (given ?? '00000000');
  const dirty = changes.code === 0 && changes.output !== '';
  const version = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).version;
  const id = createHash('sha256').update(`${version} ${sha} ${dirty}`).digest('hex').slice(0, 16);
  return { sha, dirty, id };
}

/** Imports scripts/NAME.ts. */
async function importScript(name) {
  return import(await bundleScript(`scripts/${name}.ts`));
}

/** Bundles the browser console with its libraries and their licences. src/http/page.ts inlines it into one document. */
async function bundleConsole() {
  const { build } = await loadEsbuild();
  const licence = (name) => readFileSync(join(findTool(`${name}/package.json`), '../LICENSE'), 'utf8');
  await build({
    absWorkingDir: join(root, 'src/console'),
    entryPoints: ['main.tsx', 'style.css', 'logo.svg'],
    outdir: join(root, 'dist/bundle/console'),
    bundle: true,
    minify: true,
    format: 'esm',
    target: ['chrome123', 'firefox120', 'safari17.5'],
    loader: { '.svg': 'copy' },
    // HTML parsing drops carriage returns, which would change the hash in the Content-Security-Policy.
    footer: {
      js: ['preact', 'uplot']
        .map((name) => `/* ${name}: ${licence(name)} */`)
        .join('\n')
        .replaceAll('\r', ''),
    },
    logLevel: 'error',
  });
}

/**
 * TypeScript takes the module format of a declaration file from the nearest package.json, so CommonJS users
 * need their own copy of the declarations.
 */
function copyDeclarationsForCommonJs() {
  const files = new Set(['index.d.ts', 'embedded/keyv.d.ts']);
  for (const file of files) {
    const source = join(root, 'dist', file);
    cpSync(source, join(root, 'dist/cjs', file));
    for (const [, imported] of readFileSync(source, 'utf8').matchAll(/['"](\.\.?\/.*?)\.js['"]/g)) {
      files.add(join(file, '..', `${imported}.d.ts`));
    }
  }
  writeFileSync(join(root, 'dist/cjs/package.json'), '{ "type": "commonjs" }\n');
}

/** Checks that the generated C++ matches src/native, or with `write` regenerates it. */
async function syncBindings(write) {
  (await importScript('bindings/generate')).syncBindings(root, write);
}

async function compileTypeScript() {
  const packageFile = findTool('typescript/package.json');
  if (packageFile === null) throw new Error('typescript is not installed: run npm ci');
  const tsc = join(packageFile, '../bin/tsc');
  await syncBindings(false);
  rmSync(join(root, 'dist'), { recursive: true, force: true });
  const { code, output } = await run([process.execPath, tsc, '-p', 'tsconfig.build.json']);
  if (code !== 0) throw new Error(output);
  await (await importScript('bundle')).bundle(root);
  await bundleConsole();
  copyDeclarationsForCommonJs();
  writeFileSync(STAMP, `${JSON.stringify(await buildInfo())}\n`);
}

export async function buildTypeScript(force = false) {
  const inputs = ['src', 'scripts/bundle.ts', 'tsconfig.json', 'tsconfig.build.json', 'package.json'];
  if (!force && isFresh(STAMP, inputs)) return;
  await buildFrom(inputs, () => withProgress('Compiling TypeScript', compileTypeScript));
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  await main(async () => {
    const args = new Set(process.argv.slice(2));
    if (args.has('--prepare')) return prepare();
    if (args.has('--bindings')) return syncBindings(true);
    const force = args.delete('--force');
    const native = args.delete('--native');
    const ts = args.delete('--ts');
    const install = args.delete('--install');
    if (args.size > 0)
      throw new Error(
        `unknown option ${[...args][0]}; known: --native --ts --force --install --prepare --bindings`,
      );
    if (install) {
      checkNodeVersion();
      await (native || !ts ? installAndCompileCore() : installDependencies());
    }
    if (native || !ts) await buildNative(force);
    if (ts || !native) await buildTypeScript(force);
  });
}
