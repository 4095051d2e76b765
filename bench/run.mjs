// `npm run bench`: compiles bench/lib, which is not part of the package, into .cache/bench/js and runs it.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const bench = dirname(fileURLToPath(import.meta.url));
const root = dirname(bench);
// --quick must work in a fresh clone, so it builds first. Other runs measure the existing build.
if (process.argv.includes('--quick') || !existsSync(join(root, 'node_modules'))) {
  const built = spawnSync(process.execPath, [join(root, 'scripts', 'build.mjs'), '--install'], {
    stdio: 'inherit',
  });
  if (built.status !== 0) process.exit(built.status ?? 1);
}
const manifest = createRequire(import.meta.url).resolve('typescript/package.json');
const compiled = spawnSync(process.execPath, [join(dirname(manifest), 'bin', 'tsc'), '-p', bench], {
  cwd: root,
  stdio: 'inherit',
});
if (compiled.status !== 0) process.exit(compiled.status ?? 1);
const { main } = await import(
  pathToFileURL(join(root, '.cache', 'bench', 'js', 'bench', 'lib', 'main.js')).href
);
process.exitCode = await main(process.argv.slice(2), root);
