/**
 * Notices slow fsyncs of the controller's file and the AOF. Clients may not feel them, but a failover takes several in a row.
 * Also tests the disk when the primary's fails.
 */
import { TICK } from '../timing.js';
import type { ControllerWorld } from '../world.js';
import type { Store } from './store.js';

/** An fsync is slow from this many ms on, and is remembered for so long. */
const SLOW = 1000;
const MEMORY = 30_000;
/** A longer gap between two samples may be a stall of this process, so it counts as only this many ms. */
const LONGEST_STEP = 300;

export class DiskWatch {
  #sampledAt = 0;
  #slowAt = -Infinity;
  #blockingSyncUs = 0;
  #isTested = false;
  /** For the controller's file and the AOF: what was being synced at the last sample, and for how long. */
  readonly #syncs = [0, 1].map(() => ({ what: null as unknown, ms: 0 }));

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
  ) {}

  get isSlow(): boolean {
    return this.world.now() - this.#slowAt < MEMORY;
  }

  get dueAt(): number {
    return this.#syncs.some(({ what }) => what) ? this.#sampledAt + LONGEST_STEP : Infinity;
  }

  update(): void {
    const { store, world } = this;
    const now = world.now();
    if (now - this.#sampledAt < TICK) return;
    const step = Math.min(now - this.#sampledAt, LONGEST_STEP);
    this.#sampledAt = now;
    const { pendingSyncs = 0, blockingSyncUs = 0 } = world.data.aofSyncs() ?? {};
    if (blockingSyncUs !== this.#blockingSyncUs && blockingSyncUs >= 1000 * SLOW) this.#markSlow();
    this.#blockingSyncUs = blockingSyncUs;
    for (const [i, what] of [store.pendingWrite, pendingSyncs > 0].entries()) {
      const sync = this.#syncs[i]!;
      sync.ms = what && what === sync.what ? sync.ms + step : 0;
      sync.what = what;
      if (sync.ms >= SLOW) this.#markSlow();
    }
  }

  /**
   * Disks of one size fill together, and an append may still fit in a file's last block. A rewrite needs new blocks, so it fails
   * before this node takes over a term that it could never commit.
   */
  testIfPrimaryFails(): void {
    const { id, myShard, state } = this.store;
    const isDue =
      myShard?.primary !== id && state.nodes.get(myShard?.primary ?? '')?.description.failingDisk === true;
    if (isDue && !this.#isTested) this.store.invalidate();
    this.#isTested = isDue;
  }

  #markSlow(): void {
    const { world } = this;
    if (!this.isSlow) world.log('warning', 'An fsync takes more than a second. A failover would be slow.');
    this.#slowAt = world.now();
  }
}
