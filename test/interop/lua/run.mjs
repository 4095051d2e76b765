// Launches the comparison of our Lua with Valkey's. run.ts describes the arguments.
import { fileURLToPath } from 'node:url';
import { runTypeScript } from '../../support/run-typescript.mjs';

const program = fileURLToPath(new URL('run.ts', import.meta.url));
process.exitCode = runTypeScript(program, process.argv.slice(2));
