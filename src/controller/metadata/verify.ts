/** The invariants of the state. The rules keep them, and a state or entry from a peer or a file is refused without them. */

import { contains, countOf, overlaps, type SlotRange, subtract, union } from '../../base/slots.js';
import { Draft } from './draft.js';
import {
  changes,
  holdersOf,
  type Image,
  idOf,
  type Metadata,
  type Move,
  type NodeRecord,
  type Patch,
  type Records,
  type ShardRecord,
  slotsOfShards,
} from './state.js';

const isFirst = (id: string, at: number, ids: readonly string[]): boolean => ids.indexOf(id) === at;
const areDisjoint = (ranges: readonly SlotRange[]): boolean => countOf(union(ranges, [])) === countOf(ranges);

function inconsistencyWithin(shard: ShardRecord): string | null {
  const holders = holdersOf(shard);
  const isOwn = (id: string) => shard.nodes.includes(id);
  if (!isOwn(shard.primary) || !holders.every(isOwn) || !shard.unconfirmed.every(isOwn))
    return 'a shard names only its own nodes';
  if (!holders.every(isFirst)) return 'no node is both member and candidate';
  if (shard.led && !shard.inSync.includes(shard.primary)) return 'a primary is in sync';
  return overlaps(shard.slots, shard.ceded) ? 'a shard does not delete the keys of its own slots' : null;
}

function isNamedByItsNodes(shard: ShardRecord, nodes: Records<NodeRecord>): boolean {
  return shard.nodes.every(isFirst) && shard.nodes.every((id) => nodes.get(id)?.shard === shard.id);
}

function isPossible({ source, target, slots }: Move, shards: Records<ShardRecord>): boolean {
  const from = shards.get(source);
  return from?.led === true && shards.get(target)?.led === true && contains(from.slots, slots);
}

function byId<Record extends { readonly id: string }>(records: readonly Record[]): Map<string, Record> {
  const map = new Map<string, Record>();
  for (const record of records) map.set(record.id, record);
  return map;
}

/** Returns the first invariant that does not hold, or null. */
export function findInconsistency(image: Pick<Image, 'nodes' | 'shards' | 'moves'>): string | null {
  const [nodes, shards] = [byId(image.nodes), byId(image.shards)];
  if (nodes.size !== image.nodes.length || shards.size !== image.shards.length) return 'IDs are unique';
  if (image.shards.reduce((sum, shard) => sum + shard.nodes.length, 0) !== nodes.size)
    return 'each node is in one shard';
  const owned: SlotRange[] = [];
  for (const shard of image.shards) {
    if (!isNamedByItsNodes(shard, nodes)) return "a shard's nodes name it";
    const broken = inconsistencyWithin(shard);
    if (broken !== null) return broken;
    owned.push(...shard.slots);
  }
  if (!areDisjoint(owned)) return 'a slot has at most one owner';
  if (!image.moves.every((move) => isPossible(move, shards)))
    return 'a move is between primaries, from the owner';
  return null;
}

/** Whether the invariants hold after the patches, given that they do before. It checks only those whose fields they write. */
export function fits(state: Metadata, patches: readonly Patch[]): boolean {
  const draft = new Draft(state);
  const movedNodes: string[] = [];
  const [regrouped, reassigned] = [new Set<string>(), new Set<string>()];
  for (const { nodes, shards, moves } of patches) {
    const moving = nodes.filter((write) => changes(write, 'shard'));
    draft.write({ header: null, nodes: moving, shards, moves });
    for (const write of moving) movedNodes.push(idOf(write));
    for (const write of shards) {
      if (changes(write, 'nodes')) regrouped.add(idOf(write));
      if (changes(write, 'slots')) reassigned.add(idOf(write));
    }
  }
  return (
    draft.shards.written.every((shard) => inconsistencyWithin(shard) === null) &&
    draft.moves.all.every((move) => isPossible(move, draft.shards)) &&
    keepsMembership(state, draft, movedNodes, regrouped) &&
    keepsOneOwner(state, draft, [...reassigned])
  );
}

function keepsMembership(
  state: Metadata,
  draft: Draft,
  nodes: readonly string[],
  shards: ReadonlySet<string>,
): boolean {
  const isListed = (id: string): boolean => {
    const node = draft.nodes.get(id);
    return node === undefined || draft.shards.get(node.shard)?.nodes.includes(id) === true;
  };
  const isNamed = (id = ''): boolean => {
    const shard = draft.shards.get(id);
    return shard === undefined || isNamedByItsNodes(shard, draft.nodes);
  };
  return (
    nodes.every((id) => isListed(id) && isNamed(state.nodes.get(id)?.shard)) &&
    [...shards].every((id) => isNamed(id) && (state.shards.get(id)?.nodes.every(isListed) ?? true))
  );
}

function keepsOneOwner(state: Metadata, draft: Draft, shards: readonly string[]): boolean {
  if (shards.length === 0) return true;
  const owned = subtract(state.assigned, slotsOfShards(state.shards, shards));
  for (const id of shards) owned.push(...(draft.shards.get(id)?.slots ?? []));
  return areDisjoint(owned);
}
