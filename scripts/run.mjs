/**
 * Runs a TypeScript program of this repository. Node cannot, because it does not resolve `.js` imports to `.ts` files.
 *
 *   node [NODE OPTION...] scripts/run.mjs PROGRAM.ts[,CHILD.ts...] [ARGUMENT...]
 *
 * Paths are relative to the package root. The program finds each child as CHILD.js beside its own module.
 */
import { basename, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { findTool, root } from './native.mjs';
import { main } from './setup.mjs';

export function loadEsbuild() {
  const esbuild = findTool('esbuild');
  if (esbuild === null) throw new Error('esbuild is not installed: run npm ci');
  return import(pathToFileURL(esbuild).href);
}

/** Returns the URL of the bundle. It lies two folders below the root, as the files of test/support expect. */
export async function bundleScript(program, ...children) {
  const { build } = await loadEsbuild();
  const outdir = join(root, '.cache', program.replace(/\.ts$/, '').replaceAll('/', '-'));
  await build({
    absWorkingDir: root,
    entryPoints: [program, ...children].map((path) => join(root, path)),
    entryNames: '[name]',
    outdir,
    bundle: true,
    platform: 'node',
    format: 'esm',
    packages: 'external',
  });
  return pathToFileURL(join(outdir, `${basename(program, '.ts')}.js`)).href;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  let url;
  await main(async () => {
    if (process.argv.length < 3) throw new Error('usage: node scripts/run.mjs PROGRAM.ts [ARGUMENT...]');
    url = await bundleScript(...process.argv[2].split(','));
    await (await loadEsbuild()).stop();
  });
  // Outside main(), so that the program's errors keep their stack traces.
  if (url !== undefined) {
    process.argv.splice(1, 2, fileURLToPath(url));
    await import(url);
  }
}
