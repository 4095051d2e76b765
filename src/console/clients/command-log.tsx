import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { CommandLog, LogEntry, NodeId } from '../../http/api/contract.js';
import { call } from '../api.js';
import { formatCommand, printable } from '../bytes.js';
import { Segmented } from '../components/controls.js';
import { Empty, Loaded } from '../components/feedback.js';
import { Heading } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';
import { formatBytes, formatCount, formatDateTime, formatMicros } from '../format.js';
import { useQuery } from '../hooks.js';
import { formatClientAddress } from './clients.js';

const POLL_MS = 5000;
const LOGS: Record<CommandLog, string> = {
  slow: 'Slow',
  'large-request': 'Large requests',
  'large-reply': 'Large replies',
};

export function CommandLogScreen({ node, picker }: { node: NodeId; picker: ComponentChildren }): VNode {
  const [log, setLog] = useState<CommandLog>('slow');
  const query = useQuery(() => call('commandlog', { node, log }), [node, log], POLL_MS);
  const format = log === 'slow' ? formatMicros : formatBytes;
  const threshold = query.data?.threshold ?? null;
  const columns: Column<LogEntry>[] = [
    { title: 'Command', kind: 'data', cell: ({ args }) => formatCommand(args) },
    { title: log === 'slow' ? 'Duration' : 'Size', kind: 'number', cell: ({ amount }) => format(amount) },
    { title: 'Time', cell: ({ time }) => formatDateTime(time) },
    {
      title: 'Client',
      minor: true,
      cell: ({ client, clientName }) => (
        <>
          {formatClientAddress(client)} <span class="muted">{printable(clientName)}</span>
        </>
      ),
    },
  ];
  return (
    <>
      <Heading
        title="Command log"
        detail={
          threshold !== null && (threshold < 0 ? 'This log is turned off' : `Threshold: ${format(threshold)}`)
        }
      >
        {picker}
      </Heading>
      <Segmented label="Log" options={LOGS} value={log} onChange={setLog} />
      <div class="card stack">
        <Loaded query={query}>
          {({ entries }) =>
            entries.length === 0 ? (
              <Empty title="Nothing logged">Commands above the threshold appear here.</Empty>
            ) : (
              <Table columns={columns} rows={entries} />
            )
          }
        </Loaded>
        {Boolean(query.data?.hidden) && (
          <p class="muted">Left out, from the console's own polling: {formatCount(query.data?.hidden)}</p>
        )}
      </div>
    </>
  );
}
