// Launches the fuzzer of Lua sources. lua-sources.ts describes the arguments.
import { fileURLToPath } from 'node:url';
import { runTypeScript } from '../support/run-typescript.mjs';

const program = fileURLToPath(new URL('lua-sources.ts', import.meta.url));
process.exitCode = runTypeScript(program, process.argv.slice(2));
