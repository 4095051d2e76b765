import type { VNode } from 'preact';
import type { StreamGroup, StreamGroups } from '../../http/api/contract.js';
import { Badge } from '../components/feedback.js';
import { type Column, Table } from '../components/table.js';
import { formatCount } from '../format.js';
import { ExcerptText } from './excerpt.js';

function Lag({ lag }: StreamGroup): VNode {
  if (lag === null) return <Badge tone="plain">unknown</Badge>;
  return <Badge tone={lag === 0 ? 'good' : 'warn'}>{formatCount(lag)}</Badge>;
}

const COLUMNS: Column<StreamGroup>[] = [
  { title: 'Consumer group', kind: 'data', cell: ({ name }) => <ExcerptText {...name} /> },
  { title: 'Lag', kind: 'number', cell: Lag },
  { title: 'Pending', kind: 'number', cell: ({ pending }) => formatCount(pending) },
  { title: 'Consumers', kind: 'number', minor: true, cell: ({ consumers }) => formatCount(consumers) },
  {
    title: 'Last delivered',
    kind: 'number',
    minor: true,
    cell: ({ lastDeliveredId }) => <code>{lastDeliveredId}</code>,
  },
];

export function StreamGroupList({ groups }: { groups: StreamGroups | null }): VNode {
  if (groups === null) return <p class="muted">Showing consumer groups needs XINFO GROUPS.</p>;
  const { shown, total } = groups;
  if (total === 0) return <p class="muted">No consumer groups.</p>;
  return (
    <section class="groups" aria-label="Consumer groups">
      <Table columns={COLUMNS} rows={shown} />
      <p class="muted">
        Lag: entries not yet delivered. Pending: delivered, not acknowledged.
        {shown.some(({ lag }) => lag === null) && ' The server cannot always tell the lag, as after XDEL.'}
        {shown.length < total && ` These are the first ${shown.length} of ${formatCount(total)} groups.`}
      </p>
    </section>
  );
}
