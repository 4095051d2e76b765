/**
 * The source deletes its copy at the handover. Before that, the imported data must be on the target's replicas and, if the
 * target has persistence, on its disk.
 */
import type { DiskState, ImportPhase, MigrationWorld } from './world.js';

export class ImportSafety {
  readonly #offset: number;
  readonly #persist: () => DiskState;
  #disk: DiskState = 'waiting';
  #lastLag = Number.POSITIVE_INFINITY;
  #progressAt: number;

  /** Waits for the writes that have been applied so far. */
  constructor(
    private readonly world: MigrationWorld,
    slots: readonly number[],
    phase: ImportPhase,
  ) {
    this.#offset = world.requestAcks();
    this.#persist = world.persist(slots, phase);
    this.#progressAt = world.now();
  }

  /** Returns why the data is not safe yet, or null. Call it repeatedly. */
  obstacle(): string | null {
    const { world } = this;
    if (this.#disk === 'waiting') this.#disk = this.#persist();
    const known = world.myReplicas();
    const links = world
      .replicaLinks()
      .filter(({ id }) => !known.some((node) => node.id === id && node.failed));
    const done = links.filter(({ online, ackOffset }) => online && ackOffset >= this.#offset);
    // A replica may connect before the bus knows it, so count the links too. A replica of Valkey 8 does
    // not send its ID, so each such link that has caught up stands for one missing replica.
    const wanted = new Set([...known.filter(({ failed }) => !failed), ...links].map(({ id }) => id));
    const missing = [...wanted].filter((id) => id !== '' && !done.some((link) => link.id === id));
    const isReplicated = missing.length <= done.filter(({ id }) => id === '').length;

    const lag = links.reduce((sum, { ackOffset }) => sum + Math.max(0, this.#offset - ackOffset), 0);
    // Waiting for a full sync or a save counts as progress, because neither has a time limit.
    if (isReplicated || lag < this.#lastLag || links.some(({ online }) => !online))
      this.#progressAt = world.now();
    this.#lastLag = lag;
    if (!isReplicated) return `replica ${missing[0]} does not have the imported keys`;
    if (!world.isCommitted(this.#offset)) return 'the imported keys are not committed';
    return this.#disk === 'done' ? null : 'the imported keys are not on disk';
  }

  get diskFailed(): boolean {
    return this.#disk === 'failed';
  }

  /** No replica has made progress for long enough that a dead one would have been marked as failed. */
  get stalled(): boolean {
    const { world } = this;
    return world.now() - this.#progressAt > Math.max(world.replicationTimeout, 3 * world.nodeTimeout);
  }
}
