/** `npm test`: sets up, builds, and runs the tests. Arguments are vitest's (`npm test -- test/unit/base/log.test.ts`). */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { buildNative, buildTypeScript, installAndCompileCore } from './build.mjs';
import { findTool, root } from './native.mjs';
import { checkNodeVersion, main } from './setup.mjs';

await main(async () => {
  checkNodeVersion();
  await installAndCompileCore();
  await buildNative();
  await buildTypeScript();
  const vitest = join(findTool('vitest/package.json'), '../vitest.mjs');
  const args = process.argv.slice(2);
  const child = spawn(process.execPath, [vitest, 'run', ...args], {
    cwd: root,
    stdio: 'inherit',
    env: args.length === 0 ? { ...process.env, KVASIR_SHORT_TESTS: '1' } : process.env,
  });
  process.exitCode = await new Promise((done) => child.on('exit', (code) => done(code ?? 1)));
  if (args.length === 0)
    console.log("The long tests were left out. 'npm test -- test/' and '.ci/run long' include them.");
});
