/** Simulated clients that write one key after another, wait for each reply, and follow cluster redirects. */
import type { Confirmed, KeyedData, Write, WriteAnswer } from './keyed-data.js';
import type { Entry, Ledger } from './ledger.js';
import type { Random } from './random.js';
import type { Simulation } from './simulation.js';

/** ms */
const REPLY_TIMEOUT = 2000;
const GAP = [5, 150] as const;
const AFTER_DOWN = [20, 200] as const;
const DELETIONS = 0.15;
/** The number of writes to a key before the client moves to a new one. */
const KEY_WRITES = 12;

type Order = Omit<Write, 'answer'>;

export class Writers {
  #stopped = false;
  #keys = 0;
  #values = 0;

  constructor(
    private readonly simulation: Simulation,
    private readonly ledger: Ledger,
    private readonly random: Random,
    private readonly slots: readonly number[],
    count: number,
  ) {
    for (let i = 0; i < count; i++) this.#takeKey();
  }

  stop(): void {
    this.#stopped = true;
  }

  #takeKey(): void {
    if (this.#stopped) return;
    const key = `k${this.#keys++}`;
    const slot = this.random.pick(this.slots);
    const entry: Entry = { slot, value: null, open: undefined, excused: null, excusedAt: 0 };
    this.ledger.entries.set(key, entry);
    this.#later(GAP, () => this.#write(key, entry, KEY_WRITES));
  }

  #later([least, most]: readonly [number, number], task: () => void): void {
    this.simulation.clock.after(this.random.between(least, most), task);
  }

  #write(key: string, entry: Entry, left: number): void {
    if (this.#stopped) return;
    if (left === 0) {
      this.#takeKey();
      return;
    }
    const value = this.random.chance(DELETIONS) ? null : ++this.#values;
    entry.open = value;
    let ended = false;
    const end = (known: boolean) => {
      if (ended) return;
      ended = true;
      // After a write with an unknown outcome, the client moves on to a new key.
      if (known) this.#later(GAP, () => this.#write(key, entry, left - 1));
      else this.#takeKey();
    };
    this.simulation.clock.after(REPLY_TIMEOUT, () => end(false));
    const write: Order = { slot: entry.slot, key, value, gone: () => ended };
    this.#send(write, this.#randomNode(), (answer) => {
      if (ended) return;
      this.ledger.confirmed(key, entry, value, answer);
      end(true);
    });
  }

  #randomNode(): number {
    return this.random.below(this.simulation.nodes.length);
  }

  /** Sends the write to a node, and follows redirects. */
  #send(order: Order, to: number, done: (answer: Confirmed) => void): void {
    const { clock, nodes, settings } = this.simulation;
    const node = nodes[to]!;
    const answer = (given: WriteAnswer) => {
      // Deliver a confirmation without network delay: it counts from when it is sent, not from when it
      // arrives.
      if (given.type === 'confirmed') return done(given);
      const moved = given.type === 'moved';
      const next = moved ? nodes.findIndex(({ id }) => id === given.to) : this.#randomNode();
      this.#later(moved ? settings.delay : AFTER_DOWN, () => {
        if (!order.gone()) this.#send(order, next, done);
      });
    };
    clock.after(this.random.between(...settings.delay), () => {
      if (order.gone()) return;
      if (node.bus === null) answer({ type: 'down' });
      else node.turn(() => (node.data as KeyedData).write({ ...order, answer }));
    });
  }
}
