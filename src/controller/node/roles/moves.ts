/** A primary's part in the handover of an atomic slot migration. A move has its migration's name. */
import { check } from '../../../base/check.js';
import { type Slots, union } from '../../../base/slots.js';
import type { Session } from '../peers/session.js';
import type { Store } from '../storage/store.js';
import type { ControllerWorld } from '../world.js';

export class Moves {
  /** Moves that we have asked to complete, and whose migrations have stopped pausing writes. */
  readonly #undecided = new Set<string>();

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
  ) {}

  /** Our slots that the target may own by now. They must not be served. */
  get heldSlots(): Slots {
    if (this.#undecided.size === 0) return [];
    return union(
      [...this.#undecided].flatMap((id) => this.store.state.moves.get(id)?.slots ?? []),
      [],
    );
  }

  #isOpen(id: string): boolean {
    return this.store.state.moves.has(id);
  }

  /** As the target. `source`: the source's primary. Like complete(), returns whether it has sent a request. */
  open(id: string, source: string, slots: Slots): boolean {
    const version = this.store.myShard?.version ?? 0;
    return this.session.ask({ type: 'open-move', id, source, slots: union(slots, []), version });
  }

  /** As the source. */
  complete(id: string): boolean {
    check(this.#isOpen(id), 'a source asks to complete only a move whose closing it will see');
    return this.session.ask({ type: 'complete-move', id });
  }

  /** Returns false if the move was held already. */
  hold(id: string): boolean {
    const isNew = !this.#undecided.has(id);
    this.#undecided.add(id);
    return isNew;
  }

  /** As a primary: closes the moves whose migrations have failed here. */
  update(): void {
    const shard = this.store.myself?.shard;
    for (const id of this.#undecided) if (!this.#isOpen(id)) this.#undecided.delete(id);
    for (const { id, source, target } of this.store.state.moves.values())
      if ((source === shard || target === shard) && !this.world.data.wantsMove(id))
        this.session.ask({ type: 'close-move', id });
  }
}
