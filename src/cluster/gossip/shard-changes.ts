/**
 * Derives pending work from changes to this node and its shard, by comparing their state with that of the last turn.
 *
 * Other nodes repeat what we forget about them. They cannot do that for our votes, our epoch, or the slots whose keys we
 * hold. So a change of these is synced to nodes.conf before any message of its turn leaves, whichever code has made it.
 */

import { type SlotRange, subtract } from '../../base/slots.js';
import { Flag } from '../../bus/wire/wire.js';
import type { ClusterNode } from '../view/node.js';
import type { BusContext } from './context.js';

/** The lists hold values that compare by identity. */
interface ShardState {
  /** What other nodes must learn at once. */
  readonly announced: readonly unknown[];
  /** Our identity and votes, the roles and epochs in our shard, and the slots that it withholds. */
  readonly synced: readonly unknown[];
  /** The slots of our shard's primary. */
  readonly slots: readonly SlotRange[];
  readonly migrating: ReadonlyMap<number, ClusterNode>;
  readonly importing: ReadonlyMap<number, ClusterNode>;
}

const NO_SLOTS: readonly SlotRange[] = [];
const NO_OPEN_SLOTS: ReadonlyMap<number, ClusterNode> = new Map();

export class ShardChanges {
  #last: ShardState;

  constructor(private readonly context: BusContext) {
    this.#last = shardState(context);
  }

  /** Whether collect() would find a change. */
  get isPending(): boolean {
    const state = shardState(this.context);
    return this.#needsSave(state) || !isSame(state.announced, this.#last.announced);
  }

  /** Schedules the work for the changes since the last call. */
  collect(): void {
    const { context } = this;
    const state = shardState(context);
    if (!isSame(state.announced, this.#last.announced)) context.pendingWork.broadcast = true;
    if (this.#needsSave(state)) {
      context.changed('topology');
      if (this.#needsSync(state)) context.pendingWork.fsync = true;
    }
    context.unsyncedSlots.clear();
    this.#last = state;
  }

  #needsSave(state: ShardState): boolean {
    const last = this.#last;
    return (
      !isSame(state.synced, last.synced) ||
      differingSlots(state.slots, last.slots).length > 0 ||
      opened(last, state).length > 0 ||
      opened(state, last).length > 0
    );
  }

  #needsSync(state: ShardState): boolean {
    const last = this.#last;
    // If a power loss undid an open slot, a target would delete the imported keys, and a source would treat
    // the migrated keys as missing.
    if (!isSame(state.synced, last.synced) || opened(last, state).length > 0) return true;
    const { unsyncedSlots } = this.context;
    for (const [first, end] of differingSlots(state.slots, last.slots))
      for (let slot = first; slot <= end; slot++) if (!unsyncedSlots.has(slot)) return true;
    return opened(state, last).some((slot) => !unsyncedSlots.has(slot));
  }
}

function shardState(context: BusContext): ShardState {
  const { myself, table, election } = context;
  const synced: unknown[] = [
    myself.id,
    myself.shardId,
    context.lastVoteEpoch,
    election.epoch,
    context.recovering,
  ];
  // After a power loss we must know which replicas may have newer data (failover/recovery.ts).
  for (const node of [...(table.shards.get(myself.shardId) ?? []), ...myself.replicas])
    synced.push(node, node.flags & (Flag.primary | Flag.replica), node.primary, node.configEpoch);
  synced.push(withheldSlots(context));
  return {
    announced: [myself.configEpoch, myself.isPrimary, myself.primary, myself.wantsController],
    synced,
    slots: context.myPrimary?.slots.cachedRanges() ?? NO_SLOTS,
    migrating: table.migrating.size === 0 ? NO_OPEN_SLOTS : new Map(table.migrating),
    importing: table.importing.size === 0 ? NO_OPEN_SLOTS : new Map(table.importing),
  };
}

/** The slots that the next primary of our shard would hold in doubt, as text. */
function withheldSlots({ table, myself, slots }: BusContext): string {
  if (table.unclaimed.count === 0 && !slots.hasHandovers) return '';
  const unclaimed: SlotRange[] = [];
  for (const [first, last] of table.unclaimed.cachedRanges()) {
    for (let from = first, to = 0; from <= last; from = to + 1) {
      to = table.endOfRun(from, last);
      if (table.owner(from)?.shardId === myself.shardId) unclaimed.push([from, to]);
    }
  }
  if (unclaimed.length === 0 && !slots.hasHandovers) return '';
  return `${unclaimed};${slots.handovers}`;
}

function isSame(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a.length === b.length && a.every((value, i) => value === b[i]);
}

/** The slots that are in only one of the two lists. */
function differingSlots(a: readonly SlotRange[], b: readonly SlotRange[]): SlotRange[] {
  return a === b ? [] : [...subtract(a, b), ...subtract(b, a)];
}

/** The slots that are open in `after`, and were closed or open towards another node in `before`. */
function opened(before: ShardState, after: ShardState): number[] {
  const found: number[] = [];
  for (const [slot, node] of after.migrating) if (before.migrating.get(slot) !== node) found.push(slot);
  for (const [slot, node] of after.importing) if (before.importing.get(slot) !== node) found.push(slot);
  return found;
}
