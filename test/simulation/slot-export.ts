/**
 * A small model of slot_export.h. On one connection, it sends a snapshot of the slots in slices, then the end marker, then
 * every later change.
 */
import { PROBE, syncSlots } from '../../src/cluster/migration/job.js';
import type { Change, Keyspace } from './keyspace.js';
import type { End } from './network.js';
import type { SimNode } from './node.js';

/** A change, or a protocol command. */
export type ExportItem = Change | string;

const SLICE_KEYS = 4;
/** The interval between slices, in ms. */
const SLICE_EVERY = 10;
/** A backlog of this many changes is sent in one slice and applied quickly. */
const SMALL_BACKLOG = 4;
const PROBE_INTERVAL = 4;
/** How long writers are blocked at a time while the export tries to catch up, in ms. */
const CLOSING = 30;

export class SlotExport {
  /**
   * Whether writers are blocked. Once a pause is requested, they are blocked for CLOSING ms at a time, and
   * after closeGate() until the export ends.
   */
  gate = false;
  #closed = false;
  #snapshot: Change[] | null;
  #queue: ExportItem[] = [];
  #awaiting: number | null = null;
  #gone = false;
  /**
   * Positions in the export: the last sent, the last probed, and the last applied by the target (null until
   * it reports).
   */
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

  awaitDrain(limit: number): void {
    this.#awaiting = limit;
  }

  closeGate(): void {
    this.#closed = true;
    this.gate = true;
  }

  /** Called when the connection is gone. Unblocks writers, unless closeGate() has been called. */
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
    const { incarnation, simulation } = this.node;
    simulation.clock.after(SLICE_EVERY, () => {
      if (this.#gone || this.node.incarnation !== incarnation) return;
      if (!this.node.frozen) this.node.turn(() => this.#slice());
      this.#sliceSoon();
    });
  }

  #pass(item: ExportItem): void {
    this.node.simulation.network.pass(this.end, item);
    this.#given++;
  }

  #ask(): void {
    this.#asked = this.#given;
    this.#pass(syncSlots('CAPA', PROBE, `${this.#asked}`));
  }

  /** The number of sent items that the target has yet to apply, not counting the PLACE marker. */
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
    for (const item of this.#queue.splice(0, 2 * SMALL_BACKLOG)) this.#pass(item);
    if (this.#applied !== null && this.#given - this.#asked > PROBE_INTERVAL) this.#ask();
    if (this.#awaiting === null || this.#closed) return;
    const { now } = this.node.simulation.clock;
    if (this.#awaiting < 0 || (this.remaining <= this.#awaiting && this.#ahead <= SMALL_BACKLOG)) {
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
