import type { VNode } from 'preact';
import type { MoveFindings, SlotMove } from '../../http/api/contract.js';
import { Notice } from '../components/feedback.js';
import { type Column, Table } from '../components/table.js';
import { formatCount, plural } from '../format.js';
import { MoveItem } from './migrations.js';
import { NodeName } from './shards.js';
import { countSlots, listSlots, primariesOf, type ShardNode } from './slots.js';

interface PreviewProps {
  nodes: readonly ShardNode[];
  moves: readonly SlotMove[];
  keysBySlot: readonly number[] | undefined;
}

export function Preview({ nodes, moves, keysBySlot }: PreviewProps): VNode {
  if (moves.length === 0)
    return <Notice tone="good">Nothing to move: the slots are already in place.</Notice>;
  const moved = (end: 'from' | 'to', { id }: ShardNode): number =>
    countSlots(moves.filter((move) => move[end] === id).flatMap(({ slots }) => slots));
  const after = (node: ShardNode): number => countSlots(node.slots) + moved('to', node) - moved('from', node);
  const emptied = nodes.filter((node) => moved('from', node) > 0 && after(node) === 0);
  const columns: Column<ShardNode>[] = [
    { title: 'Primary', cell: ({ id }) => <NodeName nodes={nodes} id={id} /> },
    { title: 'Slots now', kind: 'number', cell: ({ slots }) => formatCount(countSlots(slots)) },
    { title: 'After', kind: 'number', cell: (node) => <b>{formatCount(after(node))}</b> },
  ];
  return (
    <>
      <h2>Preview</h2>
      <ul class="moves">
        {moves.map((move) => (
          <MoveItem key={move.from + move.to} nodes={nodes} move={move}>
            {keysBySlot &&
              `about ${plural(
                listSlots(move.slots).reduce((sum, slot) => sum + keysBySlot[slot]!, 0),
                'key',
              )}`}
          </MoveItem>
        ))}
      </ul>
      <Table columns={columns} rows={primariesOf(nodes)} />
      {emptied.map(({ id, name }) => (
        <Notice key={id} tone="warn">
          {name} gives away its last slot and may become a replica.
        </Notice>
      ))}
    </>
  );
}

export function Findings({ warnings, obstacles }: MoveFindings): VNode {
  return (
    <>
      {warnings.length > 0 && <Notice tone="warn">{warnings.join(' ')}</Notice>}
      {obstacles.length > 0 && <Notice tone="bad">{obstacles.join(' ')}</Notice>}
    </>
  );
}
