/**
 * The rules for a node that the state lacks, because CLUSTER FORGET has removed it or a new generation has never known it.
 * It may have the only copy of its slots, so it returns with those that no other shard has got meanwhile.
 */

import { overlaps, subtract } from '../../base/slots.js';
import { type ChangeOf, type Refusal, STALE } from './changes.js';
import { newNode } from './cluster-rules.js';
import { refuseDatabases } from './database-rules.js';
import type { Draft } from './draft.js';
import { MAX_FORGOTTEN } from './node-rules.js';
import { newShard, without } from './shard-rules.js';
import { acquire, assignedSlots } from './slot-rules.js';
import { type Header, isLedBy, type ShardRecord } from './state.js';

export type Prospect = 'now' | 'later' | 'never';

/** The record with which a node may return. For a forgotten one only the log's counts, because its own may be outdated. */
export function lastRecordOf(
  { forgotten, stranded }: Header,
  id: string,
  own: ShardRecord | null,
): ShardRecord | null {
  const recorded = stranded.find(({ primary }) => primary === id);
  if (recorded !== undefined) return { ...recorded, led: true };
  // A full list may have lost the node.
  return forgotten.includes(id) || forgotten.length >= MAX_FORGOTTEN ? null : own;
}

export function prospectOf(draft: Draft, id: string, last: ShardRecord): Prospect {
  const existing = draft.shards.get(last.id);
  if (existing !== undefined) return existing.unconfirmed.length > 0 ? 'later' : 'now';
  if (!isLedBy(last, id)) return 'later';
  // A shard that has not reported may yet give slots up.
  const isUndecided = ({ slots, unconfirmed }: ShardRecord) =>
    unconfirmed.length > 0 && overlaps(slots, last.slots);
  if (draft.shards.all.some(isUndecided)) return 'later';
  return subtract(last.slots, assignedSlots(draft)).length > 0 ? 'now' : 'never';
}

/** A primary brings its shard back. Another node joins the shard, outside the in-sync set. */
export function takeBack(draft: Draft, id: string, process: string, change: ChangeOf<'return'>): Refusal {
  const { description } = change;
  const last = lastRecordOf(draft.header, id, change.shard);
  if (last === null || draft.nodes.get(id) !== undefined || prospectOf(draft, id, last) !== 'now')
    return STALE;
  const disagreement = refuseDatabases(draft.nodes.all, id, description.databases);
  if (disagreement !== null) return disagreement;
  const { cluster, forgotten } = draft.header;
  draft.header = { ...draft.header, forgotten: without(forgotten, id) };
  draft.nodes.put(newNode({ id, process, description }, last.id, cluster));
  const existing = draft.shards.get(last.id);
  if (existing !== undefined) {
    draft.updateShard(last.id, { nodes: [...existing.nodes, id] });
    return null;
  }
  const { term, version } = last;
  draft.shards.put({
    ...newShard(last.id, id, draft.nextEpoch()),
    term: term + 1,
    ceded: last.ceded,
    inherited: { term, version },
  });
  acquire(draft, last.id, subtract(last.slots, assignedSlots(draft)));
  return null;
}
