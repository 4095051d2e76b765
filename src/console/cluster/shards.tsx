import type { VNode } from 'preact';
import type { ControllerStatus, NodeId } from '../../http/api/contract.js';
import { AXIS_COLOR } from '../colors.js';
import { DurableMode, InSync } from '../components/durable.js';
import { Badge } from '../components/feedback.js';
import { Card, Swatch } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';
import { formatBytes, formatCount, formatMicros } from '../format.js';
import { NodeState } from '../health.js';
import { countSlots, formatRanges, type ShardNode } from './slots.js';

export function NodeName({ nodes, id }: { nodes: readonly ShardNode[]; id: NodeId }): VNode {
  const node = nodes.find((candidate) => candidate.id === id);
  return (
    <span class="node" title={id}>
      <Swatch color={node?.color ?? AXIS_COLOR} />
      {node?.name ?? id.slice(0, 8)}
    </span>
  );
}

export const hasDurableMode = ({ durable }: ShardNode): boolean => durable !== null && durable.mode !== 'off';

function durableColumns(nodes: readonly ShardNode[]): Column<ShardNode>[] {
  const inSync = ({ id, durable }: ShardNode): VNode | string | false => {
    if (typeof durable?.inSync === 'boolean') return <InSync inSync={durable.inSync} />;
    const replicas = nodes.filter(({ primaryId }) => primaryId === id).length;
    return typeof durable?.inSyncReplicas === 'number' && `${durable.inSyncReplicas} of ${replicas}`;
  };
  return [
    { title: 'Durable', cell: ({ durable }) => durable !== null && <DurableMode mode={durable.mode} /> },
    { title: 'In sync', cell: inSync },
    {
      title: 'Added latency',
      kind: 'number',
      minor: true,
      cell: (node) =>
        node.primaryId === null && hasDurableMode(node) && formatMicros(node.durable?.addedLatencyUs),
    },
  ];
}

function controllerColumn({ voters, leader }: ControllerStatus): Column<ShardNode> {
  return {
    title: 'Controller',
    cell: ({ id }) => (id === leader ? <Badge tone="info">leader</Badge> : voters.includes(id) && 'voter'),
  };
}

export function Shards({
  nodes,
  controller,
}: {
  nodes: readonly ShardNode[];
  controller: ControllerStatus | null;
}): VNode {
  const columns: Column<ShardNode>[] = [
    {
      title: 'Node',
      cell: ({ id, name, primaryId }) =>
        primaryId === null ? (
          <NodeName nodes={nodes} id={id} />
        ) : (
          <span class="muted" title={id}>
            ↳ {name}
          </span>
        ),
    },
    { title: 'Role', minor: true, cell: ({ role }) => role },
    { title: 'State', cell: ({ problem }) => <NodeState problem={problem} healthy="online" /> },
    { title: 'Ranges', kind: 'data', minor: true, cell: ({ slots }) => formatRanges(slots) },
    {
      title: 'Slots',
      kind: 'number',
      cell: ({ slots, primaryId }) => primaryId === null && formatCount(countSlots(slots)),
    },
    { title: 'Keys', kind: 'number', cell: ({ usage }) => formatCount(usage?.keys) },
    { title: 'Memory', kind: 'number', cell: ({ usage }) => formatBytes(usage?.memory) },
    { title: 'Commands/s', kind: 'number', cell: ({ usage }) => formatCount(usage?.requests) },
    ...(nodes.some(hasDurableMode) ? durableColumns(nodes) : []),
    ...(controller === null ? [] : [controllerColumn(controller)]),
  ];
  return (
    <Card title="Shards">
      <Table columns={columns} rows={nodes} />
    </Card>
  );
}
