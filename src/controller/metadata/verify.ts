/** The invariants of the state. The rules keep them, and a state or entry from a peer or a file is refused without them. */

import { contains, countOf, overlaps, subtract, union } from '../../base/slots.js';
import { Draft } from './draft.js';
import { changes, holdersOf, type Image, idOf, type Metadata, type Patch, slotsOfShards } from './state.js';

/** Returns the first invariant that does not hold, or null. */
export function findInconsistency({
  nodes,
  shards,
  moves,
}: Pick<Image, 'nodes' | 'shards' | 'moves'>): string | null {
  const shardOfNode = new Map(nodes.map(({ id, shard }) => [id, shard]));
  const shardById = new Map(shards.map((shard) => [shard.id, shard]));
  if (shardOfNode.size !== nodes.length || shardById.size !== shards.length) return 'IDs are unique';
  if (new Set(shards.flatMap((shard) => shard.nodes)).size !== nodes.length)
    return 'each node is in one shard';
  for (const shard of shards) {
    const holders = holdersOf(shard);
    if (!shard.nodes.every((id) => shardOfNode.get(id) === shard.id)) return "a shard's nodes name it";
    if (![shard.primary, ...holders, ...shard.unconfirmed].every((id) => shard.nodes.includes(id)))
      return 'a shard names only its own nodes';
    if (new Set(holders).size !== holders.length) return 'no node is both member and candidate';
    if (shard.led && !shard.inSync.includes(shard.primary)) return 'a primary is in sync';
    if (overlaps(shard.slots, shard.ceded)) return 'a shard does not delete the keys of its own slots';
  }
  const owned = shards.flatMap(({ slots }) => slots);
  if (countOf(union(owned, [])) !== countOf(owned)) return 'a slot has at most one owner';
  for (const { source, target, slots } of moves) {
    const [from, to] = [shardById.get(source), shardById.get(target)];
    if (!from?.led || !to?.led || !contains(from.slots, slots))
      return 'a move is between primaries, from the owner';
  }
  return null;
}

/** Whether the invariants hold after the patches, given that they do before. It reads only the shards that they concern. */
export function fits(state: Metadata, all: readonly Patch[]): boolean {
  // The other fields of a node are in no invariant.
  const patches = all.map((patch) => ({
    ...patch,
    nodes: patch.nodes.filter((write) => changes(write, 'shard')),
  }));
  const draft = new Draft(state);
  for (const patch of patches) draft.write(patch);
  const moves = draft.moves.all;
  const shardIds = new Set([
    ...patches.flatMap(({ shards }) => shards.map(idOf)),
    ...moves.flatMap(({ source, target }) => [source, target]),
  ]);
  const nodeIds = new Set(patches.flatMap(({ nodes }) => nodes.map(idOf)));
  for (const id of nodeIds)
    for (const node of [state.nodes.get(id), draft.nodes.get(id)])
      if (node !== undefined) shardIds.add(node.shard);
  const shards = [...shardIds].flatMap((id) => draft.shards.get(id) ?? []);
  for (const shard of [...shards, ...[...shardIds].flatMap((id) => state.shards.get(id) ?? [])])
    for (const id of shard.nodes) nodeIds.add(id);
  const nodes = [...nodeIds].flatMap((id) => draft.nodes.get(id) ?? []);
  const gained = subtract(
    slotsOfShards(draft.shards, [...shardIds]),
    slotsOfShards(state.shards, [...shardIds]),
  );
  if (overlaps(state.assigned, gained)) return false;
  return findInconsistency({ nodes, shards, moves }) === null;
}
