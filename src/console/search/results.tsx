import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Bytes, SearchHit } from '../../http/api/contract.js';
import { call } from '../api.js';
import { Empty, Loaded } from '../components/feedback.js';
import { type Column, Table } from '../components/table.js';
import { plural } from '../format.js';
import { useQuery } from '../hooks.js';
import { ExcerptText } from '../keys/excerpt.js';
import { Pager } from '../keys/pager.js';

const COLUMNS: Column<SearchHit>[] = [
  { title: 'Key', kind: 'data', cell: ({ key }) => <ExcerptText {...key} /> },
  {
    title: 'Content',
    kind: 'data',
    cell: ({ fields, moreFields }) => (
      <>
        {fields.map(({ name, value }, i) => (
          <div key={i}>
            <span class="muted">
              <ExcerptText {...name} />
            </span>{' '}
            <ExcerptText {...value} />
          </div>
        ))}
        {moreFields > 0 && <div class="muted">{plural(moreFields, 'more field')}</div>}
      </>
    ),
  },
];

export function Results(search: { db: number; index: Bytes; query: Bytes }): VNode {
  const [trail, setTrail] = useState(['']);
  const cursor = trail.at(-1)!;
  const page = useQuery(() => call('search', { ...search, cursor }), [cursor]);
  return (
    <div class="card stack">
      <Loaded query={page}>
        {({ total, hits }) =>
          total === 0 ? (
            <Empty title="No results" />
          ) : (
            <>
              <p class="muted">{plural(total, 'result')}</p>
              <Table key={cursor} columns={COLUMNS} rows={hits} />
            </>
          )
        }
      </Loaded>
      <Pager trail={trail} next={page.data?.next} onChange={setTrail} />
    </div>
  );
}
