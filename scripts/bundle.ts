/** Bundles the modules of dist/ into dist/bundle. Resolving and linking them one by one would take longer than the rest of a start. */
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { type BuildOptions, build, type Plugin } from 'esbuild';

const { resolve } = createRequire(import.meta.url);

const COMMON: BuildOptions = {
  bundle: true,
  platform: 'node',
  target: 'node26',
  packages: 'external',
  inject: ['./base/timers.js'],
  sourcemap: true,
  logLevel: 'error',
};

const MODULE_URL = "const moduleUrl = require('node:url').pathToFileURL(__filename).href;";

/**
 * Bundlers, Next.js and other deployment tools take only the files of a package that they find by reading its code. This module names
 * the ones that are loaded by computed paths, in a form that they recognise. Nothing calls `files`.
 */
const TRACED_FILES = `exports.requireBundle = () => require('./library.cjs');
exports.files = () => {
  const path = require('path');
  return [
    require('node-gyp-build')(path.join(__dirname, '../..')),
    path.join(__dirname, 'library-worker.cjs'),
    import('./backup/upload/worker.js'),
    path.join(__dirname, '../build-info.json'),
    path.join(__dirname, 'console'),
  ];
};
`;

/** Most runs need none of these. In the programs and the library, each is loaded when one of its exports is first read. */
const LAZY_MODULES = new RegExp(
  `^(${[
    'acorn',
    'node:(child_process|dns(/promises)?|fs/promises|https?|readline|tls|stream/\\w+|util|worker_threads)',
    '../(cluster/cluster|node/server-host|search/cluster-search).js',
    './suggestions.js',
  ].join('|')})$`,
);
/**
 * These are part of the bundles. The code cache then covers them, and a server does not depend on files that an upgrade may have
 * replaced since it started.
 */
const INLINED_PACKAGES = /^(acorn|commander)$/;

const programImports: Plugin = {
  name: 'program-imports',
  setup(build) {
    build.onResolve({ filter: LAZY_MODULES }, ({ path, kind, resolveDir }) =>
      kind === 'import-statement' ? { path, namespace: 'lazy', pluginData: resolveDir } : null,
    );
    // For commander's default import, esbuild would read every property, and so load Node's lazy modules.
    build.onResolve({ filter: /^node:fs$/ }, ({ path, importer }) =>
      importer.includes('/commander/') ? { path, namespace: 'lazy' } : null,
    );
    build.onResolve({ filter: INLINED_PACKAGES }, ({ path }) => ({ path: resolve(path) }));
    // esbuild's view of a CommonJS module inherits from the prototype of its exports.
    build.onLoad({ filter: /./, namespace: 'lazy' }, ({ path, pluginData }) => {
      // Jest's require() fails after the end of a test file, which a server may outlive.
      const load = path.startsWith('node:') ? 'process.getBuiltinModule' : 'require';
      return {
        contents: `let loaded;
          module.exports = Object.create(new Proxy({}, { get: (_, name) => (loaded ??= ${load}('${path}'))[name] }));`,
        resolveDir: pluginData,
      };
    });
  },
};

/**
 * Takes Node's modules straight from the process. An `import` would read all their lazy properties, which loads further modules, and
 * `require()` costs some time for each of the hundreds of files that name one.
 */
const builtinImports: Plugin = {
  name: 'builtin-imports',
  setup(build) {
    build.onResolve({ filter: /^node:/ }, ({ path }) => ({ path, namespace: 'builtin' }));
    build.onLoad({ filter: /./, namespace: 'builtin' }, ({ path }) => ({
      contents: `module.exports = process.getBuiltinModule('${path}');`,
    }));
  },
};

function licenceOf(name: string): string {
  const path = resolve(name);
  const folder = path.slice(0, path.lastIndexOf(`/${name}/`) + name.length + 1);
  return `/* ${name}: ${readFileSync(join(folder, 'LICENSE'), 'utf8')} */`;
}

/**
 * The bundle is one function, which returns the exports. The function is the value of the file as a script, for
 * src/base/code-cache.ts, and its export as a CommonJS module.
 */
function cachedBundle(entry: string, name: string, packages: readonly string[]): BuildOptions {
  const provide = '((factory) => this === globalThis ? factory : module.exports = factory)';
  return {
    entryPoints: [entry],
    outfile: `bundle/${name}.cjs`,
    format: 'cjs',
    plugins: [programImports],
    // The source stays in memory. Names are kept for stack traces.
    minifyWhitespace: true,
    lineLimit: 120,
    // A script that comes from a code cache cannot import().
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': 'moduleUrl' },
    banner: {
      js: `${provide}((function (require, __filename) { 'use strict'; const module = {}; ${MODULE_URL}`,
    },
    footer: { js: ['return module.exports; }))', ...packages.map(licenceOf)].join('\n') },
  };
}

const COMMON_JS: BuildOptions = {
  outExtension: { '.js': '.cjs' },
  format: 'cjs',
  define: { 'import.meta.url': 'moduleUrl' },
  banner: { js: `'use strict';\n${MODULE_URL}` },
};

/** A small file that loads the library's bundle, and then runs `statement`. */
function libraryEntry(dist: string, file: string, statement: string): BuildOptions {
  const contents = `import { loadLibrary } from './library/load.js';
    import traced from './traced-files.cjs';
    const library = loadLibrary(traced.requireBundle);
    ${statement}`;
  return {
    ...(file.endsWith('.cjs') ? COMMON_JS : { format: 'esm', plugins: [builtinImports] }),
    stdin: { contents, resolveDir: dist },
    outfile: `bundle/${file}`,
    external: ['./traced-files.cjs'],
    inject: [],
  };
}

export async function bundle(root: string): Promise<void> {
  const dist = join(root, 'dist');
  const { metafile } = await build({
    entryPoints: [join(dist, 'index.js')],
    format: 'esm',
    metafile: true,
    write: false,
  });
  const exportApi = `export const { ${Object.values(metafile.outputs)[0]!.exports} } = library.api;`;
  const builds: BuildOptions[] = [
    cachedBundle('library/bundle.js', 'library', ['acorn']),
    libraryEntry(dist, 'index.js', exportApi),
    libraryEntry(dist, 'index.cjs', exportApi),
    libraryEntry(dist, 'library-worker.cjs', 'library.serveInWorker();'),
    {
      entryPoints: ['embedded/keyv.js', 'backup/upload/worker.js', 'transfer/follow/watchdog-main.js'],
      outdir: 'bundle',
      format: 'esm',
    },
    { ...COMMON_JS, outdir: 'bundle', entryPoints: { 'embedded/keyv': 'embedded/keyv.js' } },
    {
      ...COMMON_JS,
      outdir: 'bundle',
      entryPoints: {
        launch: 'cli/launch/launch.js',
        ready: 'cli/launch/ready.js',
        'cluster-node': 'cli/cluster/local/node-main.js',
      },
      inject: [],
      // import() would start the loader of ES modules.
      supported: { 'dynamic-import': false },
    },
    cachedBundle('cli/launch/kvasir-server.js', 'kvasir-server', ['acorn']),
    cachedBundle('cli/launch/kvasir.js', 'kvasir', ['commander']),
    { ...cachedBundle('cli/launch/kvasir-cli.js', 'kvasir-cli', ['commander']), inject: [] },
    cachedBundle('cli/backup/tools.js', 'backup-tools', ['acorn', 'commander']),
  ];
  await Promise.all(builds.map((options) => build({ ...COMMON, absWorkingDir: dist, ...options })));
  writeFileSync(join(dist, 'bundle/traced-files.cjs'), TRACED_FILES);
}
