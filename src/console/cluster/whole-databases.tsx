/** The shard of each whole database. */
import type { VNode } from 'preact';
import { contains, union } from '../../base/slots.js';
import { type DatabaseLayout, wholeDatabasesWhere } from '../../base/whole-databases.js';
import { Button } from '../components/controls.js';
import { Card } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';
import { NodeName } from './shards.js';
import { primariesOf, type ShardNode } from './slots.js';

interface WholeDatabasesProps {
  nodes: readonly ShardNode[];
  layout: DatabaseLayout;
  disabled: boolean;
  onMove: () => void;
}

export function WholeDatabases({ nodes, layout, disabled, onMove }: WholeDatabasesProps): VNode {
  const list = ({ slots }: ShardNode): string => {
    const owned = union(slots, []);
    return wholeDatabasesWhere(layout, (slot) => contains(owned, [[slot, slot]])).join(', ') || 'None';
  };
  const columns: Column<ShardNode>[] = [
    { title: 'Primary', cell: ({ id }) => <NodeName nodes={nodes} id={id} /> },
    { title: 'Databases', kind: 'data', cell: list },
  ];
  const move = (
    <Button disabled={disabled} onClick={onMove}>
      Move database
    </Button>
  );
  return (
    <Card title="Whole databases" aside={move}>
      <Table columns={columns} rows={primariesOf(nodes)} />
    </Card>
  );
}
