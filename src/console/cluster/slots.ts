/** Slot ranges as text, and nodes grouped into shards. */
import type { ClusterNode, NodeId, NodeStatus, SlotRange } from '../../http/api/contract.js';
import { ALERT_COLOR, AXIS_COLOR, seriesColor } from '../colors.js';

export const SLOTS = 16_384;
const SHOWN_RANGES = 4;

export function countSlots(ranges: readonly SlotRange[]): number {
  return ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0);
}

export function listSlots(ranges: readonly SlotRange[]): number[] {
  return ranges.flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, i) => first + i));
}

export function formatRanges(ranges: readonly SlotRange[]): string {
  const texts = ranges
    .slice(0, SHOWN_RANGES)
    .map(([first, last]) => (first === last ? first : `${first}-${last}`));
  return texts.join(', ') + (ranges.length > SHOWN_RANGES ? ` and ${ranges.length - SHOWN_RANGES} more` : '');
}

/** @throws Error with a message for the user. */
export function parseRanges(text: string): SlotRange[] {
  return (text.replace(/\s*[-–]\s*/g, '-').match(/[^\s,]+/g) ?? []).map((word) => {
    const [, first, last = first] = /^(\d+)(?:-(\d+))?$/.exec(word) ?? [];
    if (Number(first) <= Number(last) && Number(last) < SLOTS) return [Number(first), Number(last)];
    throw new Error(`"${word}" is not a slot or a range within 0-${SLOTS - 1}.`);
  });
}

export function byName(a: { name: string }, b: { name: string }): number {
  return a.name.localeCompare(b.name, 'en', { numeric: true });
}

export interface ShardNode extends NodeStatus {
  /** The colour of the node's shard, unless the node is down. */
  readonly color: string;
}

/** As after a failover. It is no shard. */
const isFormerPrimary = ({ role }: NodeStatus): boolean => role === 'former primary';

function colorOf(node: NodeStatus, shard: number): string {
  if (isFormerPrimary(node)) return AXIS_COLOR;
  return node.problem?.isDown ? ALERT_COLOR : seriesColor(shard);
}

/** Each primary followed by its replicas. The order is by address, so colours stay when slots move. */
export function orderByShard(nodes: readonly NodeStatus[]): ShardNode[] {
  const shardOf = ({ id, primaryId }: ClusterNode): NodeId => primaryId ?? id;
  const sorted = nodes.toSorted(
    (a, b) =>
      Number(isFormerPrimary(a)) - Number(isFormerPrimary(b)) ||
      Number(a.primaryId !== null) - Number(b.primaryId !== null) ||
      byName(a, b),
  );
  return [...new Set(sorted.map(shardOf))].flatMap((shard, i) =>
    sorted.filter((node) => shardOf(node) === shard).map((node) => ({ ...node, color: colorOf(node, i) })),
  );
}

export function primariesOf(nodes: readonly ShardNode[]): ShardNode[] {
  return nodes.filter(({ role }) => role === 'primary');
}
