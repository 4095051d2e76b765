/** CLUSTER SETSLOT, which opens and closes the slots of a key-by-key migration. */
import type { ClusterView } from './cluster-view.js';

export type SetSlot =
  | { readonly action: 'migrating' | 'importing' | 'node'; readonly id: string }
  | { readonly action: 'stable' };

/** Returns the error, or null. `hasKeys`: this node has keys in the slot. */
export function checkOpenSlot(
  { table, myself }: Pick<ClusterView, 'table' | 'myself'>,
  slot: number,
  order: SetSlot,
  hasKeys: boolean,
): string | null {
  if (order.action === 'stable') return null;
  const node = table.find(order.id);
  const owner = table.owner(slot);
  if (order.action === 'migrating' && myself.isPrimary && owner !== myself) {
    return `I'm not the owner of hash slot ${slot}`;
  }
  if (order.action === 'importing' && owner === myself) return `I'm already the owner of hash slot ${slot}`;
  if (node === undefined) {
    return order.action === 'node' ? `Unknown node ${order.id}` : `I don't know about node ${order.id}`;
  }
  if (order.action !== 'node' && node === myself) return 'Target node is myself';
  if (node.isReplica) return 'Target node is not a master';
  if (order.action === 'node' && owner === myself && node !== myself && hasKeys) {
    return `Can't assign hashslot ${slot} to a different node while I still hold keys for this hash slot.`;
  }
  return null;
}
