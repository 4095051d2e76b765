/**
 * Starts the programs. Each is one CommonJS bundle (scripts/bundle.ts) that is compiled through a code cache. This file is a CommonJS
 * bundle of its own and is compiled at every start, so it imports nothing of the programs.
 */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { compileCached } from './code-cache.js';
import { growYoungGenerationAtOnce, limitHeapGrowth } from './heap-growth.js';
import { exitOnEarlySignals } from './init-signals.js';
import { disableMemoryReducer } from './memory-reducer.js';
import { execWithSemiSpace, freeSemiSpaceOfWorkers, scavengeEarly } from './semi-space.js';

/** An export of a bundle. It calls `started` once, when the code that such a run typically needs has run. */
export type Main = (started: () => void) => Promise<void>;

/** Node's own code cache is invalid once a V8 flag has changed, so the modules that every run needs are loaded before that. */
const COMMON_MODULES = ['node:crypto', 'node:net', 'node:perf_hooks', 'node:tty'];
/** Node's exit code for a top-level await that never settles. */
const UNFINISHED = 13;

function launch(bundle: string, entry: string, use: string, onStarted?: () => void): void {
  const file = join(__dirname, bundle);
  for (const name of COMMON_MODULES) require(name);
  disableMemoryReducer();
  if (bundle === 'kvasir-server.js') {
    limitHeapGrowth();
    scavengeEarly();
    freeSemiSpaceOfWorkers();
  } else if (use === 'cli') {
    growYoungGenerationAtOnce();
  }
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

/** Runs `kvasir-server`. */
export function launchServer(onServing?: () => void): void {
  execWithSemiSpace();
  launch('kvasir-server.js', 'main', serverUse(), onServing);
}

/** Runs `kvasir`. */
export function launchTools(): void {
  const command = process.argv[2] ?? '';
  if (command === 'server' || command === 'container') {
    execWithSemiSpace();
    if (process.pid === 1) exitOnEarlySignals();
    launch('kvasir-server.js', 'commandMain', command === 'server' ? serverUse() : command);
  } else {
    launch('kvasir.js', 'main', /^[a-z-]+$/.test(command) ? command : 'other');
  }
}
