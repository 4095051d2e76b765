/** The nodes of a failover group. */
import type { VNode } from 'preact';
import type { GroupMember, GroupStatus } from '../../http/api/contract.js';
import { Notice } from '../components/feedback.js';
import { Card } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';
import { NodeState } from '../health.js';

const COLUMNS: Column<GroupMember>[] = [
  { title: 'Node', kind: 'data', cell: ({ name }) => name },
  { title: 'Role', cell: ({ role }) => role },
  {
    title: 'State',
    cell: ({ role, problem }) => (
      <NodeState problem={problem} healthy={role === 'replica' ? 'in sync' : 'up'} />
    ),
  },
  { title: 'Voter', minor: true, cell: ({ isVoter }) => (isVoter ? 'yes' : 'no') },
  { title: 'ID', minor: true, cell: ({ id }) => id.slice(0, 8) },
];

export function GroupCard({ name, manual, outage, nodes }: GroupStatus): VNode {
  const reporter = nodes.find(({ myself }) => myself);
  return (
    <Card title={`Group ${name}`} aside={reporter && <span class="muted">as {reporter.name} sees it</span>}>
      {manual !== null && outage === null && <Notice tone="warn">Failover is manual: {manual}.</Notice>}
      {nodes.length > 0 && <Table columns={COLUMNS} rows={nodes} />}
    </Card>
  );
}
