/**
 * Keeps the members that stop cleanly electable for a while, as candidates. If the whole shard stops, any of them can then bring
 * it back. Nothing commits while there are candidates, so the next write drops them.
 */
import { holdersOf, type Metadata, type ShardRecord } from '../../metadata/state.js';

/** Dropping a candidate needs a majority of the voters, which may be gone when the next write comes. In ms. */
const LONGEST_CANDIDACY = 5000;

export class StoppedMembers {
  /** When each one began to leave the in-sync set. */
  #leftAt = new Map<string, number>();

  /** When keep() stops returning true by itself. */
  get dueAt(): number {
    return Math.min(...this.#leftAt.values()) + LONGEST_CANDIDACY;
  }

  /**
   * Whether the electable nodes outside `wanted`, the next in-sync set, should be candidates. Once false, it stays so for them.
   * `isPrimaryLeaving`: no write is expected.
   */
  keep(
    state: Metadata,
    shard: ShardRecord,
    wanted: readonly string[],
    now: number,
    isPrimaryLeaving: boolean,
  ): boolean {
    const leftAt = (id: string) =>
      this.#leftAt.get(id) ??
      (shard.inSync.includes(id) && state.nodes.get(id)!.description.leaving ? now : -Infinity);
    const outside = holdersOf(shard).filter((id) => id !== shard.primary && !wanted.includes(id));
    this.#leftAt = new Map(outside.map((id) => [id, leftAt(id)]));
    // The readers of a new member wait for a commit.
    if (wanted.some((id) => !shard.inSync.includes(id))) this.drop();
    return Number.isFinite(this.dueAt) && (isPrimaryLeaving || now < this.dueAt);
  }

  drop(): void {
    for (const id of this.#leftAt.keys()) this.#leftAt.set(id, -Infinity);
  }
}
