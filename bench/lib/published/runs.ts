/** The runs behind the published figures, and which of them a commit still needs. */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';

/**
 * The options of `npm run bench`, for the pages that the README cites and those whose code has changed in this release. Any
 * other page begins with its own command.
 */
export const PUBLISHED_RUNS: readonly string[] = [
  '--section headlines --rounds 3 --seconds 2',
  '--section size,time,memory --rounds 3',
  '--memory',
  '--start',
  '--sweep --rounds 3 --seconds 0.5',
  '--costs --rounds 3 --seconds 0.5',
  '--stalls --rounds 3',
  '--handover --tries 5',
  '--peers --rounds 3',
  '--embedded --rounds 3',
  '--compression --rounds 3',
  '--failover --rounds 3',
  '--features --rounds 3',
  '--gossip --rounds 3',
  '--misses',
];
/** The scripts of package.json that write a page with `kvasir benchmark`. */
export const PUBLISHED_SCRIPTS: readonly string[] = ['bench:headlines', 'bench:journal'];

/** The standard scenarios publish the load average, which takes minutes to fall after a build or another run. */
export const maxLoadBefore = (run: string): number => (run.startsWith('--section ') ? 0.5 : Infinity);

/** Measures the runs that the journal file does not list, and adds each success to it. Returns the failed runs. */
export async function measureRemaining(
  runs: readonly string[],
  journal: string,
  measure: (run: string) => Promise<boolean>,
): Promise<string[]> {
  const done = existsSync(journal) ? readFileSync(journal, 'utf8').split('\n') : [];
  const failed: string[] = [];
  for (const run of runs.filter((run) => !done.includes(run))) {
    if (await measure(run)) appendFileSync(journal, `${run}\n`);
    else failed.push(run);
  }
  return failed;
}
