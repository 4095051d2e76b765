/** Clients that append to lists and read them, and the check that nothing they were shown is ever gone. */
import type { Host } from './host.js';
import type { Simulation } from './simulation.js';

/** The slots that hold data. */
export const SLOTS_IN_USE = [100, 2900, 5000, 5800, 8000, 10_500, 11_500, 13_000, 16_000];

const isPrefix = (some: readonly number[], all: readonly number[]) =>
  some.every((value, i) => all[i] === value);

export class Ledger {
  acknowledged = 0;
  /** The longest list that a reply has shown, by slot. */
  readonly shown = new Map<number, readonly number[]>();
  #values = 0;

  constructor(private readonly simulation: Simulation) {}

  /** The result tells whether the reply has come. */
  send(host: Host, slot: number, kind: 'append' | 'read'): { answered: boolean } {
    const { server } = host;
    const value = kind === 'append' ? ++this.#values : null;
    const result = { answered: false };
    const before = this.shown.get(slot) ?? [];
    const answer = (list: readonly number[]) => {
      result.answered = true;
      const known = this.shown.get(slot) ?? [];
      // A read may be stale. A write follows everything that was shown before it was sent.
      const isValid =
        (isPrefix(list, known) || isPrefix(known, list)) && (value === null || isPrefix(before, list));
      if (!isValid)
        throw new Error(
          `slot ${slot} on ${host.name} shows ...${list.slice(-6)} after ...${known.slice(-6)}`,
        );
      if (list.length > known.length) this.shown.set(slot, list);
      if (value !== null) this.acknowledged++;
    };
    server.deliver(() => server.request({ slot, value, sentAt: server.now, answer }));
    return result;
  }

  /** Sends a request to every node that believes that it serves a random slot. */
  step(): void {
    const { hosts, random } = this.simulation;
    const slot = random.pick(SLOTS_IN_USE);
    for (const host of hosts)
      if (host.process?.serves(slot)) this.send(host, slot, random.chance(0.7) ? 'append' : 'read');
  }

  /** For a cluster at rest. */
  verify(): void {
    for (const [slot, shown] of this.shown) {
      const owner = this.simulation.hosts.find((host) => host.process?.serves(slot));
      const list = owner?.server.lists.get(slot) ?? [];
      if (!isPrefix(shown, list))
        throw new Error(`slot ${slot} has ...${list.slice(-6)}, but showed ...${shown.slice(-6)}`);
    }
  }
}
