/**
 * Plans how a slot in any state gets one owner that holds all its keys.
 *
 * A migration that is open on both nodes is finished. Otherwise a sole claimant keeps the slot; with no claimant or several, the
 * node with the most keys gets it. Other nodes hand over their keys, and all migrating and importing states are cleared.
 */
import type { NodeState } from '../../client/cluster/node-state.js';

export type FixStep =
  /** Takes sole ownership of slots, with a new epoch that overrides other nodes' views. */
  | { readonly do: 'claim'; readonly node: NodeState; readonly slots: readonly number[] }
  /** Makes the node forget that it is the owner. */
  | { readonly do: 'drop'; readonly node: NodeState; readonly slot: number }
  /** Tells the node which node owns the slot. */
  | { readonly do: 'assign'; readonly node: NodeState; readonly slot: number; readonly owner: NodeState }
  /** Marks the slot as open, because keys can be moved only out of an open slot. */
  | { readonly do: 'open'; readonly node: NodeState; readonly slot: number; readonly owner: NodeState }
  | { readonly do: 'close'; readonly node: NodeState; readonly slot: number }
  | { readonly do: 'move-keys'; readonly from: NodeState; readonly to: NodeState; readonly slot: number }
  /** Finishes a move that is under way on both sides. */
  | { readonly do: 'move-slot'; readonly from: NodeState; readonly to: NodeState; readonly slot: number };

/** A primary, and its number of keys in the slot. */
export interface Holder {
  readonly node: NodeState;
  readonly keys: number;
}

export function slotPlan(slot: number, holders: readonly Holder[]): FixStep[] {
  const claimants = holders.filter(({ node }) => node.slots.has(slot));
  const unfinished = claimants.length === 1 ? target(slot, claimants[0]!, holders) : undefined;
  if (unfinished !== undefined) {
    const from = claimants[0]!.node;
    const to = unfinished.node;
    const others = holders.filter(({ node }) => node !== from && node !== to);
    return [{ do: 'move-slot', from, to, slot }, ...cleaned(slot, others, to)];
  }
  if (claimants.length === 1) {
    const owner = claimants[0]!.node;
    const others = holders.filter(({ node }) => node !== owner);
    // Close the slot on the owner first. In the migrating state, the owner would answer with a redirect when
    // the other nodes move keys back to it.
    return [...closed(slot, owner), ...cleaned(slot, others, owner)];
  }
  const keyed = holders.filter(({ keys }) => keys > 0);
  const keyedClaimants = keyed.filter((holder) => claimants.includes(holder));
  const candidates = [keyedClaimants, keyed, claimants, holders].find((some) => some.length > 0)!;
  const owner = byKeys(candidates).node;
  const others = holders.filter(({ node }) => node !== owner);
  return [
    // These steps precede the claim, because a node that still owns the slot when it learns of a new owner
    // deletes its keys.
    ...others.flatMap((holder) => disowned(slot, holder, owner)),
    ...closed(slot, owner),
    { do: 'claim', node: owner, slots: [slot] },
    ...others.map(({ node }): FixStep => ({ do: 'assign', node, slot, owner })),
    ...others.flatMap((holder) => handedOver(slot, holder, owner)),
  ];
}

/** The target of the owner's migration, if it is importing the slot. */
function target(slot: number, { node: owner }: Holder, holders: readonly Holder[]): Holder | undefined {
  return holders.find(
    ({ node }) => node.id === owner.migrating.get(slot) && node.importing.get(slot) === owner.id,
  );
}

/** The holder with the most keys. Ties go to the highest epoch. */
function byKeys(holders: readonly Holder[]): Holder {
  return holders.reduce((best, one) => {
    if (one.keys !== best.keys) return one.keys > best.keys ? one : best;
    return one.node.epoch > best.node.epoch ? one : best;
  });
}

function isOpen(slot: number, { migrating, importing }: NodeState): boolean {
  return migrating.has(slot) || importing.has(slot);
}

function closed(slot: number, node: NodeState): FixStep[] {
  return isOpen(slot, node) ? [{ do: 'close', node, slot }] : [];
}

/** Steps that drop the node's claim, and open the slot if the node has keys in it. */
function disowned(slot: number, { node, keys }: Holder, owner: NodeState): FixStep[] {
  const steps: FixStep[] = [];
  if (node.slots.has(slot)) steps.push({ do: 'drop', node, slot });
  if (keys > 0) steps.push({ do: 'open', node, slot, owner });
  return steps;
}

function handedOver(slot: number, holder: Holder, owner: NodeState): FixStep[] {
  const { node, keys } = holder;
  if (keys === 0) return closed(slot, node);
  return [
    { do: 'move-keys', from: node, to: owner, slot },
    { do: 'close', node, slot },
  ];
}

/** Steps that clear the slot from nodes other than its owner. */
function cleaned(slot: number, holders: readonly Holder[], owner: NodeState): FixStep[] {
  return holders.flatMap((holder) => [...disowned(slot, holder, owner), ...handedOver(slot, holder, owner)]);
}

/** Assigns unowned, empty slots to the primaries with the fewest slots, in contiguous runs. */
export function spreadPlan(slots: readonly number[], primaries: readonly NodeState[]): FixStep[] {
  const counts = primaries.map((node) => ({ node, have: node.slots.count, gets: 0 }));
  for (const _ of slots) {
    counts.reduce((a, b) => (b.have + b.gets < a.have + a.gets ? b : a)).gets++;
  }
  const steps: FixStep[] = [];
  let at = 0;
  for (const { node, gets } of counts) {
    if (gets > 0) steps.push({ do: 'claim', node, slots: slots.slice(at, at + gets) });
    at += gets;
  }
  return steps;
}
