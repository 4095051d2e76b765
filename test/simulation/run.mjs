// Launches the simulator. run.ts describes the arguments.
import { fileURLToPath } from 'node:url';
import { runTypeScript } from '../support/run-typescript.mjs';

const program = fileURLToPath(new URL('run.ts', import.meta.url));
// Needs a large heap: the node tables of 2,000 nodes have four million entries in total.
process.exitCode = runTypeScript(program, process.argv.slice(2), [
  '--max-old-space-size=14000',
  '--max-semi-space-size=64',
]);
