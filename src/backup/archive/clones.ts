/** Finds processes that wrote under one ID and term at the same time, as a server and a clone of its volume do. */
import { type ChainSummary, coveredUntil } from './manifest.js';

/** What one run has written in one term. */
export interface RunPeriod {
  /** Its last chain. */
  chain: ChainSummary;
  from: number;
  to: number;
  coveredUntil: number;
}

/** Whether the times of two chains may overlap without a second process. */
export const areOrdered = (a: ChainSummary, b: ChainSummary): boolean =>
  a.run === b.run || a.follows.includes(b.run) || b.follows.includes(a.run);

/** The interleaved runs in pairs, the one that began earlier first. */
export function findClones(chains: readonly ChainSummary[]): [RunPeriod, RunPeriod][] {
  const writers = new Map<string, Map<string, RunPeriod>>();
  for (const chain of chains) {
    for (const span of chain.spans) {
      const writer = `${chain.id} ${span.term}`;
      if (!writers.has(writer)) writers.set(writer, new Map());
      const runs = writers.get(writer)!;
      const known = runs.get(chain.run);
      const from = Math.min(span.from, known?.from ?? Infinity);
      if (known !== undefined && known.to > span.to) known.from = from;
      else runs.set(chain.run, { chain, from, to: span.to, coveredUntil: coveredUntil(chain, span) });
    }
  }
  const pairs: [RunPeriod, RunPeriod][] = [];
  for (const runs of writers.values()) {
    let running: RunPeriod[] = [];
    for (const run of [...runs.values()].sort((a, b) => a.from - b.from || a.to - b.to)) {
      running = running.filter(({ to }) => to > run.from);
      for (const other of running) if (!areOrdered(run.chain, other.chain)) pairs.push([other, run]);
      running.push(run);
    }
  }
  return pairs;
}

export function describeClones([first, second]: readonly [RunPeriod, RunPeriod]): string {
  return (
    `Two processes have written under the ID ${first.chain.id.slice(0, 12)} at once, as runs ${first.chain.run} and ${second.chain.run}. ` +
    'Give the clone another backup-to, and move its chains away; "kvasir backup list --chains" shows their runs.'
  );
}
