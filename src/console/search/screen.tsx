import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Bytes, SearchIndex } from '../../http/api/contract.js';
import { call } from '../api.js';
import { encodeUtf8, printable } from '../bytes.js';
import { Button, Form, Select } from '../components/controls.js';
import { Badge, Empty, Loaded } from '../components/feedback.js';
import { Heading } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';
import { formatBytes, formatCount, formatPercent } from '../format.js';
import { useQuery } from '../hooks.js';
import { DatabasePicker } from '../keys/database-picker.js';
import { LeftOut } from './left-out.js';
import { Results } from './results.js';

const POLL_MS = 5000;

const COLUMNS: Column<SearchIndex>[] = [
  {
    title: 'Index',
    kind: 'data',
    cell: ({ name, progress }) => (
      <>
        {printable(name)}{' '}
        {progress < 1 && <Badge tone="info">Building, {formatPercent(100 * progress)}</Badge>}
      </>
    ),
  },
  {
    title: 'Keys',
    kind: 'data',
    minor: true,
    cell: ({ keyType, prefixes }) =>
      `${keyType} ${prefixes.map((prefix) => `${printable(prefix)}*`).join(' ')}`,
  },
  {
    title: 'Fields',
    kind: 'data',
    cell: ({ fields }) => fields.map(({ name, type }) => `${printable(name)} ${type}`).join(', '),
  },
  { title: 'Documents', kind: 'number', cell: ({ documents }) => formatCount(documents) },
  { title: 'Failures so far', kind: 'number', minor: true, cell: ({ failures }) => formatCount(failures) },
  { title: 'Memory', kind: 'number', minor: true, cell: ({ memory }) => formatBytes(memory) },
];

export function SearchScreen({ db }: { db: number }): VNode {
  const query = useQuery(() => call('indexes', { db }), [db], POLL_MS);
  const { total = 0, indexes = [] } = query.data ?? {};
  return (
    <>
      <Heading title="Search">
        <DatabasePicker db={db} />
      </Heading>
      <div class="card stack">
        <Loaded query={query}>
          {() =>
            indexes.length === 0 ? (
              <Empty title="No indexes">FT.CREATE makes one.</Empty>
            ) : (
              <Table columns={COLUMNS} rows={indexes} />
            )
          }
        </Loaded>
        {total > indexes.length && (
          <p class="muted">Indexes not shown: {formatCount(total - indexes.length)}</p>
        )}
      </div>
      {indexes
        .filter(({ failures, progress }) => failures && progress === 1)
        .map(({ name, failures }) => (
          <LeftOut key={`${db} ${name}`} db={db} index={name} failures={failures!} />
        ))}
      {indexes.length > 0 && <QueryForm key={db} db={db} names={indexes.map(({ name }) => name)} />}
    </>
  );
}

function QueryForm({ db, names }: { db: number; names: readonly Bytes[] }): VNode {
  const [chosen, setChosen] = useState('');
  const [asked, setAsked] = useState<{ index: Bytes; query: Bytes; number: number }>();
  const index = names.includes(chosen) ? chosen : names[0]!;
  const submit = (text: string): void =>
    setAsked({ index, query: encodeUtf8(text), number: (asked?.number ?? 0) + 1 });
  return (
    <>
      <Form class="row" onSubmit={(field) => submit(field('query'))}>
        <Select<string>
          label="Index"
          options={Object.fromEntries(names.map((name) => [name, printable(name)]))}
          value={index}
          onChange={setChosen}
        />
        <input
          class="grow"
          name="query"
          type="search"
          aria-label="Query"
          placeholder="Query: chair @price:[10 50]"
          autocomplete="off"
          autocapitalize="none"
        />
        <Button primary>Search</Button>
      </Form>
      {asked && <Results key={asked.number} db={db} index={asked.index} query={asked.query} />}
    </>
  );
}
