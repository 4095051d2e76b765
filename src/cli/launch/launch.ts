/**
 * Starts the programs. Each is one CommonJS bundle (scripts/bundle.ts) that is compiled through a code cache. This file is a CommonJS
 * bundle of its own and is compiled at every start, so it imports nothing of the programs.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { compileCached } from '../../base/code-cache.js';
import { growYoungGenerationAtOnce, limitHeapGrowth } from './heap-growth.js';
import { exitOnEarlySignals } from './init-signals.js';
import { disableMemoryReducer } from './memory-reducer.js';
import { execWithSemiSpace, freeSemiSpaceOfWorkers, scavengeOnOneThread } from './semi-space.js';

/** An export of a bundle. It calls `started` once, when the code that such a run typically needs has run. */
export type Main = (started: () => void) => Promise<void>;

const COMMON_MODULES = ['crypto', 'net', 'perf_hooks', 'tty'];
/** Node's exit code for a top-level await that never settles. */
const UNFINISHED = 13;

/** Node's own code cache is invalid once a V8 flag has changed, so the modules that every run needs are loaded before that. */
function loadBeforeFlags(...modules: string[]): void {
  for (const name of modules) process.getBuiltinModule(name);
}

function launch(bundle: string, entry: string, use: string, onStarted?: () => void): void {
  const file = join(__dirname, `${bundle}.cjs`);
  const { script, saveCache } = compileCached(file, use);
  const main: Main = script.runInThisContext()(createRequire(file), file)[entry];

  const reportUnfinished = (): void => {
    process.exitCode ??= UNFINISHED;
  };
  process.once('beforeExit', reportUnfinished);
  void main(() => {
    saveCache();
    onStarted?.();
  }).then(() => process.off('beforeExit', reportUnfinished));
}

/** A guess from the arguments. With the wrong cache, a server only has more to compile. */
const serverUse = (): string =>
  process.argv.some((word) => word.includes('cluster')) ? 'cluster' : 'server';

function launchServerBundle(entry: string, use: string, onServing?: () => void): void {
  loadBeforeFlags(...COMMON_MODULES);
  disableMemoryReducer();
  limitHeapGrowth();
  scavengeOnOneThread();
  freeSemiSpaceOfWorkers();
  launch('kvasir-server', entry, use, onServing);
}

/** Runs `kvasir-server`. */
export function launchServer(onServing?: () => void): void {
  execWithSemiSpace();
  launchServerBundle('main', serverUse(), onServing);
}

/** Runs `kvasir`. */
export function launchTools(): void {
  const command = process.argv[2] ?? '';
  if (command === 'server' || command === 'container') {
    execWithSemiSpace();
    if (process.pid === 1) exitOnEarlySignals();
    launchServerBundle('commandMain', command === 'server' ? serverUse() : command);
  } else if (command === 'cli' && !process.argv.some((word) => word.startsWith('--cluster'))) {
    loadBeforeFlags('net');
    disableMemoryReducer();
    growYoungGenerationAtOnce();
    launch('kvasir-cli', 'main', command);
  } else {
    loadBeforeFlags(...COMMON_MODULES);
    disableMemoryReducer();
    launch('kvasir', 'main', /^[a-z-]+$/.test(command) ? command : 'other');
  }
}
