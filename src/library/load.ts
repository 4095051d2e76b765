/** Loads the library's bundle. This code is compiled at every start, so it imports nothing of the library. */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { compileCached } from '../base/code-cache.js';
import { packageRoot } from '../base/package-root.js';

type Library = typeof import('./bundle.js');
type Factory = (require: NodeJS.Require, file: string) => Library;

/** Node's own loader is needed for source maps, and Jest's for the globals of the test file. */
function canUseCache(): boolean {
  return !process.sourceMapsEnabled && runInThisContext('globalThis') === globalThis;
}

function refuseInBundle(): never {
  const message =
    'Kvasir cannot be bundled, because it loads a native addon. Mark "kvasir" as external (esbuild: --external:kvasir, ' +
    'Rollup: external, webpack: externals, Vite: ssr.external, Next.js: serverExternalPackages) and deploy it in node_modules.';
  throw Object.assign(new Error(message), { name: 'AddonError', code: 'ERR_KVASIR_ADDON' });
}

/**
 * For an application's bundle, which may import the package without using it. The bundler's copy of the library is not run,
 * because it may be broken: Rollup indents the lines of its strings.
 */
function unusableLibrary(): Library {
  return { api: new Proxy({}, { get: () => refuseInBundle }) } as Library;
}

/** @param requireBundle Loads the bundle as an ordinary module, in a way that bundlers can follow. */
export function loadLibrary(requireBundle: () => Factory): Library {
  const file = join(packageRoot, 'dist/bundle/library.cjs');
  if (!existsSync(file)) return unusableLibrary();
  if (!canUseCache()) return requireBundle()(createRequire(file), file);
  const { script, saveCache } = compileCached(file, 'server');
  const library: Library = script.runInThisContext()(createRequire(file), file);
  library.onFirstStart(saveCache);
  return library;
}
