/**
 * Records the operations and replies of one slot's clients, and compares them with the data at a checkpoint
 * (settle.ts).
 *
 * Every write appends a unique value to the slot's log. A transfer also changes two accounts, and a push also
 * adds its value to a queue, so the log determines the balances and the queue's order.
 */
import { Finding } from '../walk/process.js';
import type { Witness } from './excuses.js';

export const ACCOUNTS = 3;

export type Outcome = 'acknowledged' | 'refused' | 'unknown';

export interface Write {
  readonly value: string;
  readonly sentAt: number;
  readonly transfer?: { readonly from: number; readonly to: number; readonly amount: number };
  readonly pushes?: boolean;
  outcome: Outcome;
  acknowledgedAt?: number;
}

/** A reply that shows `values` in the log from index `start` on. */
export interface Sighting extends Witness {
  readonly start: number;
  readonly values: readonly string[];
}

export interface Pop extends Witness {
  readonly value: string;
}

export interface SlotData {
  readonly log: readonly string[];
  readonly queue: readonly string[];
  readonly balances: readonly number[];
}

export interface Loss {
  /** `seen`: a write that was not acknowledged, but that a reader saw. */
  readonly kind: 'acknowledged' | 'seen';
  readonly what: string;
  /** The loss is allowed if each of these lists has a witness whose write may be lost (see excuses.ts). */
  readonly witnesses: readonly (readonly Witness[])[];
}

export type Counts = Record<Outcome | 'reads' | 'jobs' | 'lost' | 'gone' | 'excused', number>;

export const noCounts = (): Counts => ({
  acknowledged: 0,
  refused: 0,
  unknown: 0,
  reads: 0,
  jobs: 0,
  lost: 0,
  gone: 0,
  excused: 0,
});

export const describeCounts = (counts: Counts): string =>
  `${counts.acknowledged} writes acknowledged, ${counts.refused} refused, ${counts.unknown} unknown, ` +
  `${counts.reads} reads, ${counts.jobs} jobs; ${counts.lost} acknowledged writes lost, ` +
  `${counts.gone} others seen and then gone, ${counts.excused} losses allowed`;

export const CHECKPOINT: Witness = { node: undefined, sentAt: 0, confirmed: true };

export class History {
  readonly writes = new Map<string, Write>();
  sightings: Sighting[] = [];
  pops: Pop[] = [];
  /** The number of pops that got no reply, minus the values that such pops are known to have removed. */
  unknownPops = 0;
  /** The values that have ever left the queue. A restart from an old file can reapply a pop that was lost. */
  readonly #everPopped = new Set<string>();

  constructor(readonly name: string) {}

  /**
   * Returns the losses since the last checkpoint, and makes `data` the new checkpoint.
   * @throws a `Finding` for a violation that no injected fault can justify
   */
  check(data: SlotData): Loss[] {
    this.#checkLog(data.log);
    this.#checkBalances(data);
    const losses = this.#lostFromLog(data.log);
    const removed = this.#removedFromQueue(data);
    losses.push(...this.#lostPops(removed));
    this.sightings = [{ ...CHECKPOINT, start: 0, values: data.log }];
    this.pops = removed.map((value) => ({ ...CHECKPOINT, value }));
    return losses;
  }

  #fail(problem: string): never {
    throw new Finding(`${this.name}: ${problem}`);
  }

  #writeOf(value: string): Write {
    const write = this.writes.get(value) ?? this.#fail(`${value} was never written to this log`);
    if (write.outcome === 'refused') this.#fail(`${value} was refused, but has run`);
    return write;
  }

  #checkLog(log: readonly string[]): void {
    const seen = new Set<string>();
    let latest: Write | undefined;
    for (const value of log) {
      if (seen.has(value)) this.#fail(`${value} is in the log twice`);
      seen.add(value);
      const write = this.#writeOf(value);
      if (latest !== undefined && (write.acknowledgedAt ?? Infinity) < latest.sentAt)
        this.#fail(`${value} follows ${latest.value}, which was sent after its reply`);
      if (latest === undefined || write.sentAt > latest.sentAt) latest = write;
    }
  }

  #checkBalances({ log, balances }: SlotData): void {
    const expected = new Array<number>(ACCOUNTS).fill(0);
    for (const { transfer } of log.map((value) => this.#writeOf(value))) {
      if (transfer === undefined) continue;
      expected[transfer.from]! -= transfer.amount;
      expected[transfer.to]! += transfer.amount;
    }
    if (`${expected}` !== `${balances}`)
      this.#fail(`a transfer is half applied: the balances are ${balances}, but the log gives ${expected}`);
  }

  #lostFromLog(log: readonly string[]): Loss[] {
    const positions = new Map(log.map((value, position) => [value, position]));
    const missing = new Map<string, Sighting[]>();
    for (const sighting of this.sightings) {
      let gap: string | undefined;
      for (const [i, value] of sighting.values.entries()) {
        this.#writeOf(value);
        const position = positions.get(value);
        if (position === undefined) {
          gap = value;
          missing.set(value, [...(missing.get(value) ?? []), sighting]);
        } else if (position !== sighting.start + i) {
          this.#fail(`${value} has moved from index ${sighting.start + i} to ${position}`);
        } else if (gap !== undefined) {
          this.#fail(`${gap} is gone, but ${value}, which followed it, is not`);
        }
      }
    }
    return Array.from(missing, ([value, sightings]) => ({
      kind: this.#writeOf(value).outcome === 'acknowledged' ? 'acknowledged' : 'seen',
      what: `${this.name}: ${value}`,
      witnesses: sightings.map((sighting) => [sighting]),
    }));
  }

  /** Checks that the queue is a suffix of the log's pushes, and returns the pushes before it. */
  #removedFromQueue({ log, queue }: SlotData): string[] {
    const pushed = log.filter((value) => this.#writeOf(value).pushes);
    const removed = pushed.splice(0, pushed.length - queue.length);
    if (`${pushed}` !== `${queue}`) this.#fail(`the queue is [${queue}], but the log ends with [${pushed}]`);
    return removed;
  }

  #lostPops(removed: readonly string[]): Loss[] {
    const byValue = new Map<string, Pop[]>();
    for (const pop of this.pops) {
      if (!this.#writeOf(pop.value).pushes) this.#fail(`${pop.value} was popped, but never pushed`);
      byValue.set(pop.value, [...(byValue.get(pop.value) ?? []), pop]);
    }
    const undelivered = removed.filter((value) => !byValue.has(value) && !this.#everPopped.has(value));
    for (const value of [...byValue.keys(), ...undelivered]) this.#everPopped.add(value);
    this.unknownPops -= undelivered.length;
    if (this.unknownPops < 0)
      this.#fail(`too few pops lack a reply to explain why no client got [${undelivered}]`);
    const gone = new Set(removed);
    return [...byValue].flatMap(([value, pops]): Loss[] => {
      const what = `${this.name}: the pop of ${value}`;
      if (!gone.has(value)) return [{ kind: 'acknowledged', what, witnesses: pops.map((pop) => [pop]) }];
      if (pops.length === 1) return [];
      // The value was popped several times, but at most one pop can have survived. So in every pair of pops,
      // the loss of at least one must be allowed.
      const pairs = pops.flatMap((pop, i) => pops.slice(i + 1).map((other) => [pop, other]));
      return [{ kind: 'acknowledged', what: `${what}, which was delivered again`, witnesses: pairs }];
    });
  }
}
