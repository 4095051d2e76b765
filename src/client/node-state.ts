/** A node as plans are made of it: nothing here is connected to anything. */
import { ranges, SlotSet } from '../cluster/bus/slot-set.js';
import { formatAddress } from './address.js';
import { isReplica, type NodeLine } from './nodes-text.js';

export interface NodeState {
  readonly id: string;
  /** host:port */
  readonly name: string;
  readonly replica: boolean;
  readonly primaryId: string | null;
  readonly epoch: number;
  /** What the node itself claims; of one that is not reached, what is said about it. */
  readonly slots: SlotSet;
  readonly migrating: ReadonlyMap<number, string>;
  readonly importing: ReadonlyMap<number, string>;
}

/** Slots that are to change hands. */
export interface Move {
  readonly from: NodeState;
  readonly to: NodeState;
  readonly slots: SlotSet;
}

export function stateOf(line: NodeLine, name?: string): NodeState {
  const { id, address, primaryId, epoch, slots, migrating, importing } = line;
  return {
    id,
    name: name ?? (address === null ? shortId(id) : formatAddress(address)),
    replica: isReplica(line),
    primaryId,
    epoch,
    slots,
    migrating,
    importing,
  };
}

export function shortId(id: string): string {
  return `${id.slice(0, 8)}…`;
}

export function slotSet(slots: Iterable<number>): SlotSet {
  const set = new SlotSet();
  for (const slot of slots) set.add(slot);
  return set;
}

/** `0-5460 6000`, as CLUSTER NODES has them. */
export function formatSlots(slots: Iterable<number>): string {
  return ranges(slots)
    .map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`))
    .join(' ');
}

export function counted(count: number, what: string): string {
  const plural = /[^aeiou]y$/.test(what) ? `${what.slice(0, -1)}ies` : `${what}s`;
  return `${count} ${count === 1 ? what : plural}`;
}
