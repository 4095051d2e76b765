/** Bundles the modules of dist/ into dist/bundle. Resolving and linking them one by one would take longer than the rest of a start. */
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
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
 * Next.js and other deployment tools copy only the files of a package that they find by reading its code. This module names the
 * ones that are loaded by computed paths, in a form that they recognise. The library imports it, and never calls its function.
 */
const TRACED_FILES = `exports.files = () => {
  const path = require('path');
  return [
    require('node-gyp-build')(path.join(__dirname, '../..')),
    import('./embedded/worker.js'),
    import('./backup/upload/worker.js'),
    path.join(__dirname, '../build-info.json'),
    path.join(__dirname, 'console'),
  ];
};
`;

/** Most runs need none of these. In the programs, each is loaded when one of its exports is first read. */
const LAZY_MODULES =
  /^(acorn|node:(child_process|dns(\/promises)?|fs\/promises|https?|readline|tls|stream\/\w+)|\.\.\/cluster\/cluster\.js)$/;
/**
 * These are part of the programs. The code cache then covers them, and a server does not depend on files that an upgrade may have
 * replaced since it started.
 */
const INLINED_PACKAGES = /^(acorn|commander)$/;

const programImports: Plugin = {
  name: 'program-imports',
  setup(build) {
    build.onResolve({ filter: LAZY_MODULES }, ({ path, kind, resolveDir }) =>
      kind === 'import-statement' ? { path, namespace: 'lazy', pluginData: resolveDir } : null,
    );
    build.onResolve({ filter: INLINED_PACKAGES }, ({ path }) => ({ path: resolve(path) }));
    // esbuild's view of a CommonJS module inherits from the prototype of its exports.
    build.onLoad({ filter: /./, namespace: 'lazy' }, ({ path, pluginData }) => ({
      contents: `module.exports = Object.create(new Proxy({}, { get: (_, name) => require('${path}')[name] }));`,
      resolveDir: pluginData,
    }));
  },
};

function licenceOf(name: string): string {
  const path = resolve(name);
  const folder = path.slice(0, path.lastIndexOf(`/${name}/`) + name.length + 1);
  return `/* ${name}: ${readFileSync(join(folder, 'LICENSE'), 'utf8')} */`;
}

/** A program is one function expression, which src/cli/launch/launch.ts compiles and calls. */
function programOptions(name: string, packages: readonly string[]): BuildOptions {
  return {
    entryPoints: [`cli/launch/${name}.js`],
    outdir: 'bundle',
    format: 'cjs',
    plugins: [programImports],
    // The source stays in memory. Names are kept for stack traces.
    minifyWhitespace: true,
    lineLimit: 120,
    // A script that comes from a code cache cannot import().
    supported: { 'dynamic-import': false },
    define: { 'import.meta.url': 'moduleUrl' },
    banner: { js: `(function (require, __filename) { 'use strict'; const module = {}; ${MODULE_URL}` },
    footer: { js: ['return module.exports; })', ...packages.map(licenceOf)].join('\n') },
  };
}

export async function bundle(root: string): Promise<void> {
  const builds: BuildOptions[] = [
    {
      entryPoints: [
        'index.js',
        'embedded/keyv.js',
        'embedded/worker.js',
        'backup/upload/worker.js',
        'transfer/follow/watchdog-main.js',
      ],
      outdir: 'bundle',
      splitting: true,
      format: 'esm',
    },
    {
      entryPoints: ['index.js', 'embedded/keyv.js'],
      outdir: 'bundle',
      outExtension: { '.js': '.cjs' },
      format: 'cjs',
      define: { 'import.meta.url': 'moduleUrl' },
      banner: { js: `'use strict';\n${MODULE_URL}` },
    },
    {
      entryPoints: { launch: 'cli/launch/launch.js', 'cluster-node': 'cli/cluster/local/node-main.js' },
      outdir: 'bundle',
      outExtension: { '.js': '.cjs' },
      format: 'cjs',
      inject: [],
      define: { 'import.meta.url': 'moduleUrl' },
      banner: { js: `'use strict';\n${MODULE_URL}` },
    },
    programOptions('kvasir-server', ['acorn']),
    programOptions('kvasir', ['commander']),
    {
      ...programOptions('backup-tools', ['acorn', 'commander']),
      entryPoints: { 'backup-tools': 'cli/backup/tools.js' },
    },
  ];
  await Promise.all(
    builds.map((options) => build({ ...COMMON, absWorkingDir: join(root, 'dist'), ...options })),
  );
  const folder = join(root, 'dist/bundle');
  writeFileSync(join(folder, 'traced-files.cjs'), TRACED_FILES);
  appendFileSync(join(folder, 'index.js'), "import './traced-files.cjs';\n");
  appendFileSync(join(folder, 'index.cjs'), "require('./traced-files.cjs');\n");
}
