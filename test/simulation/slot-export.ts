/**
 * Slots of a simulated node on their way to another: what they held at one moment, in slices, the mark, and every change
 * since, behind each other on one connection. It is slot_export.h in small.
 */
import { PLACE, syncSlots } from '../../src/cluster/migration/job.js';
import type { Change, Keyspace } from './keyspace.js';
import type { End } from './network.js';
import type { SimNode } from './node.js';

/** What goes over the connection: a change, or words of the protocol. */
export type Parcel = Change | string;

const SLICE_KEYS = 4;
/** ms between slices. */
const SLICE_EVERY = 10;
/** So many changes are written off in one slice, and obeyed soon. */
const CLOSE_ENOUGH = 4;
const ASK_EVERY = 4;
/** ms for which the gate is closed at a time until it is for good. */
const CLOSING = 30;

export class SlotExport {
  /** Writers wait: for CLOSING at a time once an end of writes is wanted, or for good. */
  gate = false;
  #closed = false;
  #snapshot: Change[] | null;
  #queue: Parcel[] = [];
  #awaiting: number | null = null;
  #gone = false;
  /** In parcels: passed on, asked about last, and obeyed, if the target tells. */
  #given = 0;
  #asked = 0;
  #applied: number | null = null;
  #closingSince = 0;

  constructor(
    private readonly node: SimNode,
    readonly end: End,
    private readonly slots: ReadonlySet<number>,
    keyspace: Keyspace,
    private readonly mark: string,
    private readonly events: { snapshotDone(): void; low(rest: number): void; opened(): void },
  ) {
    this.#snapshot = [...slots].flatMap((slot) =>
      [...(keyspace.slots.get(slot) ?? [])].map(
        ([key, value]) => ({ kind: 'set', slot, key, value }) as const,
      ),
    );
    this.#sliceSoon();
  }

  has(slot: number): boolean {
    return this.slots.has(slot);
  }

  get remaining(): number {
    return this.#queue.length + (this.#snapshot?.length ?? 0);
  }

  changed(change: Change): void {
    if (!this.#gone && change.kind !== 'command' && this.slots.has(change.slot)) this.#queue.push(change);
  }

  send(words: string): void {
    this.#queue.push(words);
  }

  applied(place: number): void {
    this.#applied = Math.max(place, this.#applied ?? 0);
  }

  awaitLow(limit: number): void {
    this.#awaiting = limit;
  }

  closeGate(): void {
    this.#closed = true;
    this.gate = true;
  }

  /** The connection is gone; a gate that is closed for good stays so. */
  forget(): void {
    this.#gone = true;
    this.#queue = [];
    if (!this.#closed) this.open();
  }

  open(): void {
    this.#gone = true;
    if (!this.gate) return;
    this.gate = false;
    this.events.opened();
  }

  #sliceSoon(): void {
    const { life, simulation } = this.node;
    simulation.clock.after(SLICE_EVERY, () => {
      if (this.#gone || this.node.life !== life) return;
      if (!this.node.frozen) this.node.turn(() => this.#slice());
      this.#sliceSoon();
    });
  }

  #pass(parcel: Parcel): void {
    this.node.simulation.network.pass(this.end, parcel);
    this.#given++;
  }

  #ask(): void {
    this.#asked = this.#given;
    this.#pass(syncSlots('CAPA', PLACE, `${this.#asked}`));
  }

  /** What the target has still to do; the question itself is nothing. */
  get #ahead(): number {
    return this.#applied === null
      ? this.remaining
      : this.remaining + Math.max(0, this.#given - this.#applied - 1);
  }

  #slice(): void {
    if (this.#snapshot !== null) {
      for (const change of this.#snapshot.splice(0, SLICE_KEYS)) this.#pass(change);
      if (this.#snapshot.length > 0) return;
      this.#snapshot = null;
      this.#ask();
      this.#pass(this.mark);
      this.events.snapshotDone();
      return;
    }
    for (const parcel of this.#queue.splice(0, 2 * CLOSE_ENOUGH)) this.#pass(parcel);
    if (this.#applied !== null && this.#given - this.#asked > ASK_EVERY) this.#ask();
    if (this.#awaiting === null || this.#closed) return;
    const { now } = this.node.simulation.clock;
    if (this.#awaiting < 0 || (this.remaining <= this.#awaiting && this.#ahead <= CLOSE_ENOUGH)) {
      const rest = this.remaining;
      this.#awaiting = null;
      this.events.low(rest);
    } else if (this.gate && now - this.#closingSince >= CLOSING) {
      this.gate = false;
      this.events.opened();
    } else if (!this.gate) {
      this.#closingSince = now;
      this.gate = true;
    }
  }
}
