/** The invariants of the state. The rules keep them, and a state from a peer or a file is refused without them. */
import { countOf } from '../../view/slot-set.js';
import { contains, overlaps, union } from './slot-ranges.js';
import { holdersOf, type Image } from './state.js';

/** Returns the first invariant that does not hold, or null. */
export function findInconsistency({ nodes, shards, moves }: Image): string | null {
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
