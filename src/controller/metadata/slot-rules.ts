/** The rules for slot ownership, and for the config epochs that clients see. */

import { contains, intersect, overlaps, type Slots, subtract, union } from '../../base/slots.js';
import { type ChangeOf, type CommandOf, type Refusal, STALE } from './changes.js';
import type { Draft } from './draft.js';
import { isLedBy, MAX_ASSIGNED_EPOCH, type NodeRecord } from './state.js';

export function assignedSlots(draft: Draft): Slots {
  return union(
    draft.shards.all.flatMap(({ slots }) => slots),
    [],
  );
}

/** Takes the slots from their owners. With `cede`, those delete the keys. */
export function release(draft: Draft, slots: Slots, cede: boolean): void {
  for (const shard of draft.shards.all) {
    const lost = intersect(shard.slots, slots);
    if (lost.length === 0) continue;
    const ceded = cede ? union(shard.ceded, lost) : shard.ceded;
    draft.updateShard(shard.id, { slots: subtract(shard.slots, lost), ceded });
  }
  draft.closeMoves((move) => overlaps(move.slots, slots));
}

/** The slots get an owner, so the keys that a removed node has in them become outdated. */
export function unstrand(draft: Draft, slots: Slots): void {
  if (!draft.header.stranded.some((shard) => overlaps(shard.slots, slots))) return;
  const stranded = draft.header.stranded
    .map((shard) => ({ ...shard, slots: subtract(shard.slots, slots) }))
    .filter((shard) => shard.slots.length > 0);
  draft.header = { ...draft.header, stranded };
}

/** The slots must be unassigned. */
export function acquire(draft: Draft, id: string, slots: Slots): void {
  unstrand(draft, slots);
  const shard = draft.shards.get(id)!;
  draft.updateShard(id, { slots: union(shard.slots, slots), ceded: subtract(shard.ceded, slots) });
}

function transfer(draft: Draft, slots: Slots, to: string, cede: boolean): void {
  release(draft, slots, cede);
  acquire(draft, to, slots);
  draft.updateShard(to, { epoch: draft.nextEpoch() });
}

export function addSlots(draft: Draft, sender: NodeRecord, { slots }: CommandOf<'add-slots'>): Refusal {
  if (draft.shardOf(sender).primary !== sender.id) return 'Please use ADDSLOTS only with masters.';
  const [busy] = intersect(slots, assignedSlots(draft));
  if (busy !== undefined) return `Slot ${busy[0]} is already busy`;
  acquire(draft, sender.shard, slots);
  return null;
}

export function deleteSlots(draft: Draft, { slots }: CommandOf<'delete-slots'>): Refusal {
  const [free] = subtract(slots, assignedSlots(draft));
  if (free !== undefined) return `Slot ${free[0]} is already unassigned`;
  release(draft, slots, false);
  return null;
}

export function assignSlot(draft: Draft, { slot, node: id, cede }: CommandOf<'assign-slot'>): Refusal {
  const node = draft.nodes.get(id);
  if (node === undefined) return `Unknown node ${id}`;
  const shard = draft.shardOf(node);
  if (shard.primary !== id) return 'Target node is not a master';
  if (!contains(shard.slots, [[slot, slot]])) transfer(draft, [[slot, slot]], shard.id, cede);
  return null;
}

/** Raises the target's version, so that a delayed copy of this request cannot open the move again after it was closed. */
export function openMove(draft: Draft, sender: NodeRecord, change: ChangeOf<'open-move'>): Refusal {
  const { id, slots, version } = change;
  const target = draft.shardOf(sender);
  const node = draft.nodes.get(change.source);
  if (node === undefined || !isLedBy(target, sender.id) || target.version !== version) return STALE;
  const source = draft.shardOf(node);
  if (source.id === target.id || !isLedBy(source, node.id) || !contains(source.slots, slots)) return STALE;
  if (source.unconfirmed.length > 0) return STALE;
  draft.moves.put({ id, source: source.id, target: target.id, slots });
  draft.updateShard(target.id, {});
  return null;
}

export function completeMove(draft: Draft, sender: NodeRecord, id: string): Refusal {
  const move = draft.moves.get(id);
  if (move?.source !== sender.shard || !isLedBy(draft.shardOf(sender), sender.id)) return STALE;
  transfer(draft, move.slots, move.target, true);
  return null;
}

export function closeMove(draft: Draft, id: string): Refusal {
  if (draft.moves.get(id) !== undefined) draft.moves.delete(id);
  return null;
}

export function setEpoch(draft: Draft, sender: NodeRecord, { epoch }: CommandOf<'set-epoch'>): Refusal {
  if (epoch < 0 || epoch > MAX_ASSIGNED_EPOCH) return `Invalid config epoch specified: ${epoch}`;
  if (draft.nodes.all.length > 1)
    return 'The user can assign a config epoch only when the node does not know any other node.';
  if (draft.shardOf(sender).epoch !== 0) return 'Node config epoch is already non-zero';
  draft.updateShard(sender.shard, { epoch });
  draft.header = { ...draft.header, epoch: Math.max(draft.header.epoch, epoch) };
  return null;
}

export function bumpEpoch(draft: Draft, sender: NodeRecord): Refusal {
  const { epoch } = draft.shardOf(sender);
  if (epoch === 0 || epoch !== draft.header.epoch)
    draft.updateShard(sender.shard, { epoch: draft.nextEpoch() });
  return null;
}
