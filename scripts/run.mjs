/**
 * Runs a TypeScript program of this repository. Node cannot, because it does not resolve `.js` imports to `.ts` files.
 *
 *   node [NODE OPTION...] scripts/run.mjs PROGRAM.ts [ARGUMENT...]
 *
 * The path is relative to the package root. A module that starts a process or thread names its file as
 * `new URL('CHILD.js', import.meta.url)`, and CHILD.ts is then bundled too.
 */
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { findTool, root } from './native.mjs';
import { main } from './setup.mjs';

export function loadEsbuild() {
  const esbuild = findTool('esbuild');
  if (esbuild === null) throw new Error('esbuild is not installed: run npm ci');
  return import(pathToFileURL(esbuild).href);
}

const CHILD = /new URL\('(?:\.\/)?([\w-]+)\.js', import\.meta\.url\)/g;

/** Returns the URL of the bundle. It lies two folders below the root, as the files of test/support expect. */
export async function bundleScript(program) {
  const { build } = await loadEsbuild();
  const outdir = join(root, '.cache', program.replace(/\.ts$/, '').replaceAll('/', '-'));
  const entries = new Set([join(root, program)]);
  for (const entry of entries) {
    const { metafile } = await build({
      absWorkingDir: root,
      entryPoints: [entry],
      outdir,
      bundle: true,
      platform: 'node',
      format: 'esm',
      packages: 'external',
      metafile: true,
    });
    for (const file of Object.keys(metafile.inputs).filter((path) => path.endsWith('.ts'))) {
      for (const [, child] of readFileSync(join(root, file), 'utf8').matchAll(CHILD))
        entries.add(join(root, file, '..', `${child}.ts`));
    }
  }
  return pathToFileURL(join(outdir, `${basename(program, '.ts')}.js`)).href;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  let url;
  await main(async () => {
    if (process.argv.length < 3) throw new Error('usage: node scripts/run.mjs PROGRAM.ts [ARGUMENT...]');
    url = await bundleScript(process.argv[2]);
    await (await loadEsbuild()).stop();
  });
  // Outside main(), so that the program's errors keep their stack traces.
  if (url !== undefined) {
    process.argv.splice(1, 2, fileURLToPath(url));
    await import(url);
  }
}
