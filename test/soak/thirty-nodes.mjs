// Launches the soak test of a thirty-process cluster. thirty-nodes.ts describes the arguments.
import { fileURLToPath } from 'node:url';
import { runTypeScript } from '../support/run-typescript.mjs';

const program = fileURLToPath(new URL('thirty-nodes.ts', import.meta.url));
process.exitCode = runTypeScript(program, process.argv.slice(2));
