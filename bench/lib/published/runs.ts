/** The runs behind the published figures, and which of them a commit still needs. */
import { appendFileSync, existsSync, readFileSync } from 'node:fs';

/** The options of `npm run bench`. Left out are --scale and the vector searches, which take hours. */
export const PUBLISHED_RUNS: readonly string[] = [
  '--section headlines --rounds 5 --seconds 5',
  '--except headlines --rounds 3',
  '--access --rounds 3',
  '--backup --keys 500000 --rounds 3',
  '--cliffs --rounds 3',
  '--cluster --rounds 3',
  '--compression --rounds 3',
  '--costs --rounds 3 --seconds 0.5',
  '--database-ports',
  '--deletion --rounds 3',
  '--durable --rounds 3',
  '--embedded --rounds 3',
  '--failover --rounds 3',
  '--features --rounds 3',
  '--field-events --rounds 3',
  '--gossip --rounds 3',
  '--group --rounds 3',
  '--handover --tries 5',
  '--json --rounds 3 --seconds 0.5',
  '--memory',
  '--migration --rounds 3 --tries 3',
  '--misses',
  '--peers --rounds 3',
  '--pressure --rounds 3',
  '--processes --nodes 100 --rounds 3',
  '--rest',
  '--search --only documents',
  '--stalls --rounds 3',
  '--start',
  '--sweep --rounds 3 --seconds 0.5',
  '--tenants',
  '--test-kit',
  '--threads --seconds 0.5',
  '--tier --keys 8000000 --rounds 3 --seconds 2 --only reads,pipeline,scripts,latency,hot',
  '--tools --keys 500000',
  '--transfer --keys 300000 --rounds 3',
  '--types --rounds 3 --seconds 0.5',
];

/** The standard scenarios publish the load average, which takes minutes to fall after a build or another run. */
export const maxLoadBefore = (run: string): number => (/^--(section|except) /.test(run) ? 0.2 : Infinity);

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
