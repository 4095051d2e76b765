import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { Bytes, SearchHit, VectorPreview } from '../../http/api/contract.js';
import { call } from '../api.js';
import { printable } from '../bytes.js';
import { Empty, Loaded } from '../components/feedback.js';
import { type Column, Table } from '../components/table.js';
import { plural } from '../format.js';
import { useQuery } from '../hooks.js';
import { ExcerptText, isWhole, KeyLink, Names, ValueText } from '../keys/excerpt.js';
import { Pager } from '../keys/pager.js';

interface Similarity {
  readonly similarTo: Bytes;
  readonly field: Bytes;
}

interface Search {
  readonly db: number;
  readonly index: Bytes;
  readonly query: Bytes;
}

const rounded = (value: number): number => Number(value.toPrecision(4));

const formatVector = ({ start, dimensions }: VectorPreview): string =>
  `[${start.map(rounded).join(', ')}${dimensions > start.length ? `, … ${dimensions} in all` : ''}]`;

const DISTANCE: Column<SearchHit> = {
  title: 'Distance',
  kind: 'number',
  cell: ({ distance }) => (distance === null ? '' : `${rounded(distance)}`),
};

const columnsFor = (db: number, onSimilar: (similarity: Similarity) => void): Column<SearchHit>[] => [
  { title: 'Key', kind: 'data', cell: ({ key }) => <KeyLink db={db} name={key} /> },
  {
    title: 'Content',
    kind: 'data',
    cell: ({ key, fields, moreFields, vectors }) => (
      <>
        {fields
          .filter(({ isVector }) => !isVector)
          .map(({ name, value }, i) => (
            <div key={i}>
              <span class="muted">
                <ExcerptText {...name} />
              </span>{' '}
              <ValueText {...value} />
            </div>
          ))}
        {vectors.map((vector) => (
          <div key={`vector ${vector.field}`}>
            <span class="muted">{printable(vector.field)}</span> {formatVector(vector)}
            {isWhole(key) && (
              <button
                type="button"
                class="link"
                onClick={() => onSimilar({ similarTo: key.bytes, field: vector.field })}
              >
                find similar
              </button>
            )}
          </div>
        ))}
        {moreFields > 0 && <div class="muted">{plural(moreFields, 'more field')}</div>}
      </>
    ),
  },
];

export function Results(search: Search): VNode {
  const [similarity, setSimilarity] = useState<Similarity>();
  const columns = columnsFor(search.db, setSimilarity);
  if (similarity === undefined) return <Pages search={search} columns={columns} />;
  return (
    <>
      <p>
        Similar to <bdi>{printable(similarity.similarTo)}</bdi> by {printable(similarity.field)}
        <button type="button" class="link" onClick={() => setSimilarity(undefined)}>
          back to the query
        </button>
      </p>
      <Pages
        key={JSON.stringify(similarity)}
        search={{ ...search, ...similarity, query: '' }}
        columns={[...columns, DISTANCE]}
      />
    </>
  );
}

function Pages({
  search,
  columns,
}: {
  search: Search & Partial<Similarity>;
  columns: Column<SearchHit>[];
}): VNode {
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
              <p class="muted">
                {plural(total, 'result')} in <bdi>{printable(search.index)}</bdi>
              </p>
              {hits.length === 0 ? (
                <Empty title="No more results" />
              ) : (
                <Names names={hits.map(({ key }) => key.bytes)}>
                  <Table key={cursor} columns={columns} rows={hits} />
                </Names>
              )}
            </>
          )
        }
      </Loaded>
      <Pager trail={trail} next={page.data?.next} onChange={setTrail} />
    </div>
  );
}
