/** V8 sizes its young generation before any JavaScript runs, so a server that was started without the flag starts again with it. */
import { setFlagsFromString } from 'node:v8';
import { semiSpaceFlags } from './semi-space-flag.js';

/** An exec would lose a program that has loaded ours, a channel to the parent, a debugger, or a file that is an inherited descriptor. */
function canExec(): boolean {
  return (
    /\/bin\/kvasir(-server)?$/.test(require.main?.filename ?? '') &&
    process.channel === undefined &&
    !/--inspect|permission|\/(dev|proc\/self)\/fd\//.test(
      `${process.env.NODE_OPTIONS} ${process.execArgv} ${process.argv.slice(2)}`,
    )
  );
}

/** Does not return if it replaces the process, which keeps its PID and standard streams. */
export function execWithSemiSpace(): void {
  const { execPath, execArgv, argv } = process;
  const missing = semiSpaceFlags(execArgv);
  if (missing.length === 0 || !canExec()) return;
  try {
    const { openAddon }: typeof import('../../native/addon.js') = require('../../native/addon.js');
    openAddon().execute(execPath, [execPath, ...missing, ...execArgv, ...argv.slice(1)]);
  } catch {
    // The program reports an addon that does not load.
  }
}

/** The flag would override their `resourceLimits`. */
export function freeSemiSpaceOfWorkers(): void {
  if (process.versions.bun === undefined) setFlagsFromString('--max-semi-space-size=0');
}

/** Little of the young generation survives, so waking V8's threads for a scavenge takes longer than its work. */
export function scavengeOnOneThread(): void {
  if (process.versions.bun === undefined) setFlagsFromString('--no-parallel-scavenge');
}
