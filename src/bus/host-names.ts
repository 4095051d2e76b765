/**
 * Looks up host names for callers that give up and try again. A lookup cannot be cancelled, and Node runs only two at a time. If
 * each attempt started its own, a name server that is slower than the attempts would never be in time for any of them.
 */
import { lookup } from 'node:dns';
import { monotonicMs } from '../base/clock.js';
import { withRealTicks } from '../base/real-ticks.js';

/** Gets at least one address, or an error message. */
export type Found = (answer: string[] | string) => void;

type Entry =
  | { readonly state: 'asking'; readonly callers: Found[] }
  | { readonly state: 'answered'; readonly addresses: string[]; readonly until: number };

export class HostNames {
  /** By family and name. */
  readonly #entries = new Map<string, Entry>();

  /**
   * Calls `found` later. `family` is 4, 6, or 0 for both. Callers share a running lookup,
   * and an answer is used again for as long as it took, so a quick name server is asked for every attempt.
   */
  find(name: string, family: number, found: Found): void {
    const began = monotonicMs();
    for (const [key, entry] of this.#entries)
      if (entry.state === 'answered' && entry.until <= began) this.#entries.delete(key);
    const key = `${family} ${name}`;
    const known = this.#entries.get(key);
    if (known?.state === 'answered') return void setImmediate(found, known.addresses);
    if (known !== undefined) return void known.callers.push(found);
    const callers = [found];
    withRealTicks(() =>
      lookup(name, { all: true, family }, (error, results) => {
        const answer = error?.message ?? results.map(({ address }) => address);
        const now = monotonicMs();
        if (typeof answer === 'string') this.#entries.delete(key);
        else this.#entries.set(key, { state: 'answered', addresses: answer, until: now + (now - began) });
        for (const caller of callers) caller(answer);
      }),
    );
    // Only now, because a lookup that has thrown never answers.
    this.#entries.set(key, { state: 'asking', callers });
  }
}
