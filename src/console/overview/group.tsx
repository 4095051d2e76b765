/** The nodes of a failover group. */
import type { VNode } from 'preact';
import { type Fields, infoRows } from '../../base/info-text.js';
import { InSync } from '../components/durable.js';
import { Badge, Notice } from '../components/feedback.js';
import { Card } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';

function stateOf({ health, role, in_sync }: Fields): VNode {
  if (health !== 'up') return <Badge tone="bad">down</Badge>;
  return role === 'replica' ? <InSync inSync={in_sync === '1'} /> : <Badge tone="good">up</Badge>;
}

const COLUMNS: Column<Fields>[] = [
  { title: 'Node', kind: 'data', cell: ({ ip, port }) => `${ip}:${port}` },
  { title: 'Role', cell: ({ role }) => role },
  { title: 'State', cell: stateOf },
  { title: 'Voter', minor: true, cell: ({ voter }) => (voter === '1' ? 'yes' : 'no') },
  { title: 'ID', minor: true, cell: ({ id }) => id!.slice(0, 8) },
];

export function GroupCard({ info }: { info: Fields }): VNode | null {
  if (info.group_name === undefined) return null;
  const nodes = infoRows(info, 'group_node').map(([, node]) => node);
  return (
    <Card title={`Group ${info.group_name}`}>
      {info.group_reason !== undefined && (
        <Notice tone="bad">
          No primary: {info.group_reason}. {info.group_advice}
        </Notice>
      )}
      {info.group_failover === 'manual' && (
        <Notice tone="warn">Failover is manual: {info.group_failover_reason}.</Notice>
      )}
      {nodes.length > 0 && <Table columns={COLUMNS} rows={nodes} />}
    </Card>
  );
}
