/** Decides to which replicas clients may send reads. */

import type { Metadata } from '../controller/metadata/state.js';
import type { Pulses } from '../controller/node/roles/pulses.js';
import { dataShard } from './roster.js';

/** How long a replica may be out of the in-sync set without catching up, in ms. A burst of writes can put all replicas out at once. */
const GRACE = 30_000;

export class Readers {
  /** The nodes that have been in sync, and up ever since. A restart or a failover begins a new `run`. */
  #joined = new Map<string, { readonly run: string; readonly leftAt: number | null }>();

  #caughtUp: Pulses['caughtUp'] | null = null;

  constructor(
    private readonly now: () => number,
    private readonly isLinked: (id: string) => boolean,
  ) {}

  update(state: Metadata, caughtUp: Pulses['caughtUp']): void {
    const before = this.#joined;
    const shard = dataShard(state);
    this.#joined = new Map();
    if (shard === undefined) return;
    for (const id of shard.nodes) {
      const { health, incarnation, process } = state.nodes.get(id)!;
      if (health !== 'up') continue;
      const run = `${process} ${incarnation} ${shard.term}`;
      const last = before.get(id);
      // This node may have started after the replica was removed early.
      const wasInSync = last?.run === run || (caughtUp !== this.#caughtUp && shard.slow?.includes(id));
      if (shard.inSync.includes(id)) this.#joined.set(id, { run, leftAt: null });
      else if (caughtUp.nodes.includes(id) && wasInSync)
        this.#joined.set(id, { run, leftAt: Math.max(caughtUp.at, last?.leftAt ?? this.now()) });
      else if (last?.run === run) this.#joined.set(id, { run, leftAt: last.leftAt ?? this.now() });
    }
    this.#caughtUp = caughtUp;
  }

  has(id: string): boolean {
    const leftAt = this.#joined.get(id)?.leftAt;
    if (leftAt === undefined) return false;
    return leftAt === null || (this.now() - leftAt < GRACE && this.isLinked(id));
  }
}
