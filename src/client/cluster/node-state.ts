/** A node's state as plain data for planning, without a connection. */
import { ranges, SlotSet } from '../../cluster/view/slot-set.js';
import { formatAddress } from '../address.js';
import { isReplica, type NodeLine } from './nodes-text.js';

export interface NodeState {
  readonly id: string;
  /** host:port */
  readonly name: string;
  readonly replica: boolean;
  readonly primaryId: string | null;
  readonly epoch: number;
  /** The slots that the node claims. For an unreachable node, those that other nodes report for it. */
  readonly slots: SlotSet;
  readonly migrating: ReadonlyMap<number, string>;
  readonly importing: ReadonlyMap<number, string>;
}

/** Slots to move from one node to another. */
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

/** Formats slots as CLUSTER NODES does: `0-5460 6000`. */
export function formatSlots(slots: Iterable<number>): string {
  return ranges(slots)
    .map(([first, last]) => (first === last ? `${first}` : `${first}-${last}`))
    .join(' ');
}
