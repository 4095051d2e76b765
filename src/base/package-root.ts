import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The nearest folder upwards that has a package.json. */
function findRoot(folder: string): string {
  return existsSync(join(folder, 'package.json')) || dirname(folder) === folder
    ? folder
    : findRoot(dirname(folder));
}

/**
 * Kvasir's own folder, whether this runs from `src/`, `dist/` or `dist/bundle/`. Inside an application's bundle it is that
 * application's folder, and `import.meta.url` may be missing.
 */
export const packageRoot = findRoot(
  import.meta.url ? dirname(fileURLToPath(import.meta.url)) : process.cwd(),
);
