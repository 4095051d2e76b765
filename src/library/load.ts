/** Loads the library's bundle. This code is compiled at every start, so it imports nothing of the library. */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { compileCached } from '../base/code-cache.js';
import { packageRoot } from '../base/package-root.js';

type Library = typeof import('./bundle.js');
type Factory = (require: NodeJS.Require, file: string) => Library;

/**
 * Node's own loader is needed for source maps, and Jest's for the globals of the test file. An application's bundle has its own copy of
 * the file.
 */
function canUseCache(file: string): boolean {
  return !process.sourceMapsEnabled && runInThisContext('globalThis') === globalThis && existsSync(file);
}

/** @param requireBundle Loads the bundle as an ordinary module, in a way that bundlers can follow. */
export function loadLibrary(requireBundle: () => Factory): Library {
  const file = join(packageRoot, 'dist/bundle/library.cjs');
  if (!canUseCache(file)) return requireBundle()(createRequire(file), file);
  const { script, saveCache } = compileCached(file, 'server');
  const library: Library = script.runInThisContext()(createRequire(file), file);
  library.onFirstStart(saveCache);
  return library;
}
