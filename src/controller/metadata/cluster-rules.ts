/** The rules for beginning and ending a log: founding, merging, new generations and the return to gossip. */

import { countOf, SLOTS, type Slots, subtract, union } from '../../base/slots.js';
import type { DatabaseLayout } from '../../base/whole-databases.js';
import { type ChangeOf, type Refusal, STALE } from './changes.js';
import { layoutOfCluster, refuseLayouts } from './database-rules.js';
import { Draft } from './draft.js';
import { removeNode } from './node-rules.js';
import { beginTerm, newShard, without } from './shard-rules.js';
import { acquire, assignedSlots, release, unstrand } from './slot-rules.js';
import {
  type Description,
  type Generation,
  type Header,
  type Image,
  isLedBy,
  Metadata,
  type NodeRecord,
  voterKey,
} from './state.js';
import type { UsersSummary } from './user-rules.js';

export interface Founder {
  readonly id: string;
  readonly process: string;
  readonly description: Description;
}

export interface FoundingShard {
  readonly id: string;
  /** The primary first. */
  readonly nodes: readonly Founder[];
  readonly epoch: number;
  readonly slots: Slots;
}

export function newNode(founder: Founder, shard: string, origin: string): NodeRecord {
  return { ...founder, shard, origin, health: 'up', incarnation: 1, merges: 0, command: 0, refusal: null };
}

/** The first state of a cluster. Its only voter is `voter`, and each in-sync set is the primary alone. */
export function found(
  { cluster, createdAt, epoch }: Pick<Header, 'cluster' | 'createdAt' | 'epoch'>,
  voter: Founder,
  shards: readonly FoundingShard[],
): Image {
  const generation = { number: 0, id: cluster };
  return {
    index: 1,
    voters: [voterKey(voter.id, voter.description.file)],
    header: {
      cluster,
      createdAt,
      generation,
      used: false,
      epoch,
      forgotten: [],
      stranded: [],
      successor: null,
    },
    nodes: shards.flatMap(({ id, nodes }) => nodes.map((node) => newNode(node, id, cluster))),
    shards: shards.map(({ id, nodes, epoch, slots }) => ({
      ...newShard(id, nodes[0]!.id, epoch),
      nodes: nodes.map((node) => node.id),
      slots,
    })),
    moves: [],
  };
}

/** What decides which of two clusters absorbs the other. */
export type Rank = Pick<Header, 'cluster' | 'createdAt' | 'used'> & {
  readonly users?: UsersSummary | undefined;
  /** See layoutOfCluster(). */
  readonly databases?: DatabaseLayout | undefined;
};

/** Whether `ours` ends when it meets `theirs`. The order has no cycles, because a cluster that has ended cannot become used. */
export function yieldsTo(ours: Rank, theirs: Rank): boolean {
  if (ours.used || theirs.used) return !ours.used;
  return ours.createdAt === theirs.createdAt
    ? ours.cluster > theirs.cluster
    : ours.createdAt > theirs.createdAt;
}

/** Only a cluster of one node can tell that it has no keys any more. */
export function markUsed(draft: Draft, used: boolean): Refusal {
  if (!used && draft.nodes.all.length > 1) return STALE;
  if (draft.header.used !== used) draft.header = { ...draft.header, used };
  return null;
}

/** Any primary of a cluster that serves all slots may have acknowledged a write that the log has yet to hear of. */
export function markUsedIfServing(draft: Draft): void {
  if (draft.header.used || draft.nodes.all.length === 1) return;
  if (draft.shards.all.reduce((sum, { slots }) => sum + countOf(slots), 0) === SLOTS) markUsed(draft, true);
}

export function dissolve(draft: Draft, { into }: ChangeOf<'dissolve'>): Refusal {
  if (draft.header.used || draft.nodes.get(into.id)?.health === 'up') return STALE;
  draft.header = { ...draft.header, successor: into };
  return null;
}

export function hasAbsorbed(nodes: { get(id: string): NodeRecord | undefined }, image: Image): boolean {
  return image.nodes.some(({ id, origin }) => nodes.get(id)?.origin === origin);
}

/**
 * A directory from when the node was alone knows no other node, and continues the log by itself. That log must rank below
 * the one of the grown cluster, or their entries would be mixed.
 */
function next({ number, id }: Generation): Generation {
  const head = (Number.parseInt(id.slice(0, 8), 36) + 1).toString(36).padStart(8, '0');
  return { number, id: head + id.slice(8) };
}

/** The node starts outside the in-sync set. A delayed copy of the request does not bring a removed node back. */
export function admit(draft: Draft, { id, process, description, shard }: ChangeOf<'admit'>): Refusal {
  if (draft.nodes.get(id) !== undefined) return null;
  if (draft.users !== null && !description.sharesUsers) return STALE;
  const existing = draft.shards.get(shard);
  if (draft.header.forgotten.includes(id) || existing?.unconfirmed.length) return STALE;
  if (draft.nodes.all.length === 1)
    draft.header = { ...draft.header, generation: next(draft.header.generation) };
  draft.nodes.put(newNode({ id, process, description }, shard, draft.header.cluster));
  if (existing === undefined) draft.shards.put(newShard(shard, id, draft.nextEpoch()));
  else draft.updateShard(shard, { nodes: [...existing.nodes, id] });
  return null;
}

/** Adds the nodes and shards of a cluster that has ended. Slots that are assigned here stay where they are. */
export function absorb(draft: Draft, { image }: ChangeOf<'absorb'>): Refusal {
  if (hasAbsorbed(draft.nodes, image)) return null;
  // A node that was reset without reaching the controller still has a record.
  const outdated = image.nodes.flatMap(({ id }) => draft.nodes.get(id) ?? []);
  if (outdated.some(({ health }) => health === 'up')) return STALE;
  if (image.shards.some(({ id }) => draft.shards.get(id) !== undefined)) return STALE;
  const disagreement = refuseLayouts(
    layoutOfCluster(draft.nodes.all),
    layoutOfCluster(image.nodes),
    'the other cluster',
  );
  if (disagreement !== null) return disagreement;
  if (draft.nodes.all.length === 1)
    draft.header = { ...draft.header, generation: next(draft.header.generation) };
  for (const node of outdated) removeNode(draft, node);
  const assigned = assignedSlots(draft);
  const epochs = new Set(draft.shards.all.map(({ epoch }) => epoch));
  draft.header = { ...draft.header, epoch: Math.max(draft.header.epoch, image.header.epoch) };
  for (const { usersOffer, usersVersion, usersMissed, ...node } of image.nodes)
    draft.nodes.put({ ...node, merges: node.merges + 1 });
  for (const shard of image.shards) {
    const epoch = epochs.has(shard.epoch) ? draft.nextEpoch() : shard.epoch;
    draft.shards.put({ ...shard, epoch, slots: subtract(shard.slots, assigned) });
    unstrand(draft, shard.slots);
  }
  return null;
}

/** Gossip cannot continue an election or a handover. */
export function mayReturnToGossip({ nodes, shards, moves }: Metadata): boolean {
  for (const { description } of nodes.values()) if (description.durable) return false;
  for (const { led, unconfirmed } of shards.values()) if (!led || unconfirmed.length > 0) return false;
  return moves.size === 0 && nodes.size > 0;
}

/** The first state of a new generation, in which `founder` is the only voter and the primary of its shard. */
export function newGeneration(newest: Image, id: string, founder: Founder): Image {
  const state = new Metadata(newest);
  const draft = new Draft(state);
  const node = state.nodes.get(founder.id)!;
  const generation = { number: state.header.generation.number + 1, id };
  draft.header = { ...draft.header, generation, successor: null };
  draft.closeMoves(() => true);
  for (const { id, nodes, term, version } of state.shards.values())
    draft.shards.put({ ...state.shards.get(id)!, unconfirmed: nodes, inherited: { term, version } });
  const incarnation = node.incarnation + 1;
  draft.updateNode(node.id, { ...founder, incarnation, health: 'up', command: 0, refusal: null });
  beginTerm(draft, draft.shardOf(node), node.id, [], []);
  state.write(draft.patch!);
  return { ...state.image, index: state.index + 1, voters: [voterKey(node.id, founder.description.file)] };
}

/** Adopts a node's record of its shard if it is newer than ours. The primary's record is the last word. */
export function confirm(draft: Draft, sender: NodeRecord, { shard: theirs }: ChangeOf<'confirm'>): Refusal {
  const ours = draft.shardOf(sender);
  if (!ours.unconfirmed.includes(sender.id)) return null;
  const isOurs = (id: string) => ours.nodes.includes(id);
  const isComparable = theirs.id === ours.id && isOurs(theirs.primary);
  const { primary, led, term, version } = theirs;
  if (isComparable && (term - ours.inherited.term || version - ours.inherited.version) > 0) {
    const inSync = theirs.inSync.filter(isOurs);
    const candidates = theirs.candidates.filter(isOurs);
    const epoch = primary === ours.primary ? ours.epoch : draft.nextEpoch();
    const inherited = { term, version };
    draft.updateShard(ours.id, { primary, led, term, version, epoch, inSync, candidates, inherited });
    const confirmed = draft.shards.all.filter(({ unconfirmed }) => unconfirmed.length === 0);
    const slots = confirmed.reduce((left: Slots, shard) => subtract(left, shard.slots), theirs.slots);
    release(draft, union(ours.slots, slots), false);
    acquire(draft, ours.id, slots);
    // The shard may have got a slot back, and have its only copy.
    draft.updateShard(ours.id, { ceded: subtract(ours.ceded, theirs.slots) });
  }
  const isFinal = isComparable && term >= ours.term && isLedBy(theirs, sender.id);
  draft.updateShard(ours.id, { unconfirmed: isFinal ? [] : without(ours.unconfirmed, sender.id) });
  return null;
}
