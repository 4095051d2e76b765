/**
 * The rules for a node that the state lacks, because CLUSTER FORGET has removed it or a new generation has never known it.
 * It may have the only copy of its slots, so it returns with those that no other shard has got meanwhile.
 */
import { type ChangeOf, type Refusal, STALE } from './changes.js';
import type { Draft } from './draft.js';
import { newShard, without } from './shard-rules.js';
import { overlaps, subtract } from './slot-ranges.js';
import { assignedSlots } from './slot-rules.js';
import { isLedBy, type ShardRecord } from './state.js';

export type Prospect = 'now' | 'later' | 'never';

/** Whether the node can return, given the last record of its shard. */
export function prospectOf(draft: Draft, id: string, last: ShardRecord): Prospect {
  const isForgotten = draft.header.forgotten.includes(id);
  const existing = draft.shards.get(last.id);
  if (isForgotten && (existing !== undefined || last.primary !== id)) return 'never';
  if (existing !== undefined) return existing.unconfirmed.length > 0 ? 'later' : 'now';
  if (!isForgotten && !isLedBy(last, id)) return 'later';
  // A shard that has not reported may yet give slots up.
  if (
    draft.shards.all.some(({ slots, unconfirmed }) => unconfirmed.length > 0 && overlaps(slots, last.slots))
  )
    return 'later';
  return subtract(last.slots, assignedSlots(draft)).length > 0 ? 'now' : 'never';
}

/** A primary brings its shard back. Another node joins the shard, outside the in-sync set. */
export function takeBack(draft: Draft, id: string, process: string, change: ChangeOf<'return'>): Refusal {
  const { description, shard: last } = change;
  if (draft.nodes.get(id) !== undefined || prospectOf(draft, id, last) !== 'now') return STALE;
  const { cluster, forgotten } = draft.header;
  const initial = { incarnation: 1, origin: cluster, merges: 0, command: 0, refusal: null };
  draft.header = { ...draft.header, forgotten: without(forgotten, id) };
  draft.nodes.put({ id, process, description, shard: last.id, health: 'up', ...initial });
  const existing = draft.shards.get(last.id);
  if (existing === undefined)
    draft.shards.put({
      ...newShard(last.id, id, draft.nextEpoch()),
      term: last.term + 1,
      slots: subtract(last.slots, assignedSlots(draft)),
      inherited: { term: last.term, version: last.version },
    });
  else draft.updateShard(last.id, { nodes: [...existing.nodes, id] });
  return null;
}
