/** The rules for a node's start, its shard and its removal. */
import { type ChangeOf, type CommandOf, type Refusal, STALE } from './changes.js';
import { refuseDatabases, refuseReplica } from './database-rules.js';
import type { Draft } from './draft.js';
import { beginTerm, endTerm, newShard, without } from './shard-rules.js';
import { holdersOf, type NodeRecord } from './state.js';

export const MAX_FORGOTTEN = 64;
export const LAST_COPY =
  'Only this node may have all acknowledged writes of its shard. Wait until another one is in sync, or give up those writes with ' +
  'CLUSTER FAILOVER TAKEOVER on a replica first. If all its nodes are lost, use kvasir cluster fix --with-unreachable-primaries.';

/** The new process may have lost writes, so the node leaves the in-sync set and the primary role. */
export function start(draft: Draft, node: NodeRecord, process: string, change: ChangeOf<'start'>): Refusal {
  if (node.process === process) return null;
  if (node.incarnation !== change.replaces) return STALE;
  if (node.health === 'up') return 'Another process with this node ID is running';
  const { id } = node;
  const { description } = change;
  const disagreement = refuseDatabases(draft.nodes.all, id, description.databases);
  if (disagreement !== null) return disagreement;
  const incarnation = node.incarnation + 1;
  draft.updateNode(id, { description, process, incarnation, health: 'up', command: 0, refusal: null });
  const shard = draft.shardOf(node);
  if (shard.primary === id) endTerm(draft, shard.id);
  if (shard.inSync.includes(id))
    draft.updateShard(shard.id, { inSync: without(shard.inSync, id), candidates: [...shard.candidates, id] });
  return null;
}

/** Both at once, because the record of a shard that has not reported may still be replaced by one that names the old process. */
export function startAndTakeOver(
  draft: Draft,
  node: NodeRecord,
  process: string,
  change: ChangeOf<'start'>,
): Refusal {
  if (node.process === process) return null;
  const refusal = start(draft, node, process, change);
  if (refusal === null) beginTerm(draft, draft.shardOf(node), node.id, [], []);
  return refusal;
}

/** The slots of a shard without nodes become unassigned. */
function leaveShard(draft: Draft, node: NodeRecord): void {
  const shard = draft.shardOf(node);
  const nodes = without(shard.nodes, node.id);
  if (shard.primary === node.id) endTerm(draft, shard.id);
  if (nodes.length === 0) {
    draft.shards.delete(shard.id);
    return;
  }
  const inSync = without(shard.inSync, node.id);
  draft.updateShard(shard.id, {
    nodes,
    primary: shard.primary === node.id ? (inSync[0] ?? nodes[0]!) : shard.primary,
    inSync,
    candidates: without(shard.candidates, node.id),
    unconfirmed: without(shard.unconfirmed, node.id),
  });
}

export function removeNode(draft: Draft, node: NodeRecord): void {
  leaveShard(draft, node);
  draft.nodes.delete(node.id);
}

export function forget(draft: Draft, sender: NodeRecord, { node: id }: CommandOf<'forget'>): Refusal {
  const node = draft.nodes.get(id);
  if (node === undefined) return draft.header.forgotten.includes(id) ? null : `Unknown node ${id}`;
  const shard = draft.shardOf(node);
  const isHolder = shard.slots.length > 0 && holdersOf(shard).includes(id);
  const hasOtherCopy = shard.inSync.some((other) => other !== id && draft.nodes.get(other)!.health === 'up');
  // A node that resets itself has no keys, or discards them. A shard's only node can return (return-rules.ts).
  if (id !== sender.id && isHolder && shard.nodes.length > 1 && !hasOtherCopy) return LAST_COPY;
  removeNode(draft, node);
  const forgotten = [...without(draft.header.forgotten, id), id].slice(-MAX_FORGOTTEN);
  const isStranded = id !== sender.id && shard.slots.length > 0 && shard.nodes.length === 1;
  const stranded = [...draft.header.stranded, ...(isStranded ? [shard] : [])].slice(-MAX_FORGOTTEN);
  draft.header = { ...draft.header, forgotten, stranded };
  return null;
}

/** A replica discards its data when it leaves its shard. */
function protectLastCopy(draft: Draft, node: NodeRecord): Refusal {
  const shard = draft.shardOf(node);
  if (shard.slots.length === 0 || !holdersOf(shard).includes(node.id)) return null;
  if (shard.led && draft.nodes.get(shard.primary)!.health === 'up') return null;
  return 'This replica may have the only copy of its shard, whose primary is down. Fail over first.';
}

/** A primary without slots takes its replicas along. */
export function replicate(draft: Draft, sender: NodeRecord, { primary }: CommandOf<'replicate'>): Refusal {
  const node = draft.nodes.get(primary);
  if (node === undefined) return `Unknown node ${primary}`;
  if (primary === sender.id) return "Can't replicate myself";
  const [from, to] = [draft.shardOf(sender), draft.shardOf(node)];
  if (to.primary !== primary) return 'I can only replicate a master, not a replica.';
  if (to.id === from.id) return null;
  const isPrimary = from.primary === sender.id;
  if (isPrimary && from.slots.length > 0)
    return 'To set a master the node must be empty and without assigned slots.';
  const refusal = protectLastCopy(draft, sender) ?? refuseReplica(draft.nodes, sender, to);
  if (refusal !== null) return refusal;
  const moving = isPrimary ? from.nodes : [sender.id];
  for (const id of moving) {
    const one = draft.nodes.get(id)!;
    leaveShard(draft, one);
    draft.updateNode(id, { shard: to.id, incarnation: one.incarnation + 1 });
  }
  draft.updateShard(to.id, { nodes: [...to.nodes, ...moving] });
  return null;
}

/** CLUSTER REPLICATE NO ONE */
export function startShard(draft: Draft, sender: NodeRecord, { shard }: CommandOf<'new-shard'>): Refusal {
  if (draft.shardOf(sender).primary === sender.id) return null;
  if (draft.shards.get(shard) !== undefined) return STALE;
  const refusal = protectLastCopy(draft, sender);
  if (refusal !== null) return refusal;
  leaveShard(draft, sender);
  draft.shards.put(newShard(shard, sender.id, draft.nextEpoch()));
  draft.updateNode(sender.id, { shard, incarnation: sender.incarnation + 1 });
  return null;
}
