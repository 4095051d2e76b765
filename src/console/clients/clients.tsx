import type { ComponentChildren, VNode } from 'preact';
import type { Fields } from '../../base/info-text.js';
import type { NodeId } from '../../http/api/contract.js';
import { call } from '../api.js';
import { printable } from '../bytes.js';
import { Empty, Loaded } from '../components/feedback.js';
import { Heading } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';
import { formatBytes, formatCount, formatSeconds, MISSING, plural } from '../format.js';
import { useQuery } from '../hooks.js';
import { type Filter, Filters, filterInput } from './filters.js';

const POLL_MS = 5000;

const text = (bytes = ''): string => printable(bytes.trim()) || MISSING;

/** An in-process connection has the address of a Unix socket without a path. */
export const formatClientAddress = (address = ''): string =>
  address === ':0' ? 'in-process' : text(address);

const COLUMNS: Column<Fields>[] = [
  { title: 'ID', minor: true, cell: ({ id }) => id },
  { title: 'Address', cell: ({ addr }) => formatClientAddress(addr) },
  { title: 'Name', kind: 'data', cell: ({ name }) => text(name) },
  { title: 'User', cell: ({ user }) => text(user) },
  {
    title: 'Library',
    minor: true,
    cell: (client) => text(`${client['lib-name'] ?? ''} ${client['lib-ver'] ?? ''}`),
  },
  { title: 'DB', cell: ({ db }) => db },
  { title: 'Flags', cell: ({ flags }) => flags },
  {
    title: 'Last command',
    cell: ({ cmd }) => <code>{cmd === 'NULL' ? MISSING : cmd?.replace('|', ' ').toUpperCase()}</code>,
  },
  { title: 'Commands', kind: 'number', cell: (client) => formatCount(Number(client['tot-cmds'])) },
  { title: 'Age', kind: 'number', cell: ({ age }) => formatSeconds(Number(age)) },
  { title: 'Idle', kind: 'number', cell: ({ idle }) => formatSeconds(Number(idle)) },
  { title: 'Memory', kind: 'number', cell: (client) => formatBytes(Number(client['tot-mem'])) },
];

interface ClientsScreenProps {
  node: NodeId;
  picker: ComponentChildren;
  /** Stored outside the component, so that they are kept while the user visits another screen. */
  filters: readonly Filter[];
  onFilter: (filters: Filter[]) => void;
}

export function ClientsScreen({ node, picker, filters, onFilter }: ClientsScreenProps): VNode {
  const list = useQuery(() => call('clients', { node, ...filterInput(filters) }), [node, filters], POLL_MS);
  const data = list.error ? undefined : list.data;
  const cut = data && data.clients.length < data.total ? `The first ${data.clients.length} of ` : '';
  return (
    <>
      <Heading title="Clients" detail={data && cut + plural(data.total, 'connection')}>
        {picker}
      </Heading>
      <Filters filters={filters} onChange={onFilter} />
      <div class="card stack">
        <Loaded query={list}>
          {({ clients }) =>
            clients.length === 0 ? (
              <Empty title="No client matches these filters" />
            ) : (
              <Table columns={COLUMNS} rows={clients} />
            )
          }
        </Loaded>
      </div>
    </>
  );
}
