// `npm run bench`: runs bench/lib, after a build if there is need of one.
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../scripts/native.mjs';
import { bundleScript, loadEsbuild } from '../scripts/run.mjs';

// --quick must work in a fresh clone, so it builds first. Other runs measure the existing build.
if (process.argv.includes('--quick') || !existsSync(join(root, 'node_modules'))) {
  const built = spawnSync(process.execPath, [join(root, 'scripts', 'build.mjs'), '--install'], {
    stdio: 'inherit',
  });
  if (built.status !== 0) process.exit(built.status ?? 1);
}
const url = await bundleScript('bench/lib/main.ts');
await (await loadEsbuild()).stop();
const { main } = await import(url);
process.exitCode = await main(process.argv.slice(2), root);
