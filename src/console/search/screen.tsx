import type { VNode } from 'preact';
import { useRef, useState } from 'preact/hooks';
import type { Bytes, SearchIndex } from '../../http/api/contract.js';
import { call } from '../api.js';
import { asTyped, encodeUtf8, printable } from '../bytes.js';
import { Button, Form, SearchInput, Select } from '../components/controls.js';
import { Badge, Empty, Loaded } from '../components/feedback.js';
import { Heading } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';
import { formatBytes, formatCount, formatPercent } from '../format.js';
import { useQuery } from '../hooks.js';
import { DatabasePicker } from '../keys/database-picker.js';
import { type Selection, select } from '../selection.js';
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

export function SearchScreen({ selection }: { selection: Selection }): VNode {
  const { db } = selection;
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
      {indexes.length > 0 && (
        <QueryForm key={db} selection={selection} names={indexes.map(({ name }) => name)} />
      )}
      {indexes
        .filter(({ failures, progress }) => failures && progress === 1)
        .map(({ name, failures }) => (
          <LeftOut key={`${db} ${name}`} db={db} index={name} failures={failures!} />
        ))}
    </>
  );
}

function QueryForm({ selection, names }: { selection: Selection; names: readonly Bytes[] }): VNode {
  const { db, query } = selection;
  const [repeats, setRepeats] = useState(0);
  const index = names.find((name) => name === selection.index) ?? names[0]!;
  // Results belong to the index that was asked, which may have been dropped since.
  const asked = index === selection.index ? query : undefined;
  const input = useRef<HTMLInputElement>(null);
  const search = (chosen: Bytes): void => {
    const typed = encodeUtf8(input.current!.value);
    if (chosen === index && typed === asked) setRepeats(repeats + 1);
    select({ db, key: null, index: chosen, query: typed });
  };
  return (
    <>
      <Form class="row" onSubmit={() => search(index)}>
        <Select<string>
          label="Index"
          options={Object.fromEntries(names.map((name) => [name, printable(name)]))}
          value={index}
          onChange={(chosen) =>
            asked === undefined ? select({ db, key: null, index: chosen }) : search(chosen)
          }
        />
        <SearchInput
          label="Query"
          example="chair @price:[10 50]"
          searched={asTyped(query ?? '')}
          inputRef={input}
        />
        <Button primary>Search</Button>
      </Form>
      {asked !== undefined && (
        <Results key={JSON.stringify([index, asked, repeats])} db={db} index={index} query={asked} />
      )}
    </>
  );
}
