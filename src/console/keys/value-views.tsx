/** One page of a value, by type. */
import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';
import { KEY_TYPES, type ListedType } from '../../base/key-types.js';
import type { Bytes, ElementName, Excerpt, ValuePage, ValueRow } from '../../http/api/contract.js';
import { decodeUtf8, hexDump, printable } from '../bytes.js';
import { Segmented } from '../components/controls.js';
import { Empty } from '../components/feedback.js';
import { JsonText } from '../components/json-text.js';
import { type Column, Table } from '../components/table.js';
import { formatTtl } from '../format.js';
import { asJsonContainer } from '../json.js';
import { Estimates } from './estimates.js';
import { ExcerptText, isWhole, Names, ValueText } from './excerpt.js';
import { NoMatch } from './no-match.js';
import { SeriesChart } from './series-chart.js';
import { StreamGroupList } from './stream-groups.js';

const labelColumn = (title: string): Column<ValueRow> => ({
  title,
  cell: ({ label }) => <code>{label!.bytes}</code>,
});
const valueColumn = (title: string): Column<ValueRow> => ({
  title,
  kind: 'data',
  cell: ({ values }) => <ValueText {...values[0]!} />,
});

function streamFields({ values }: ValueRow): VNode[] {
  return values
    .filter((_, i) => i % 2 === 0)
    .map((field, i) => (
      <div key={i}>
        <span class="muted">
          <ExcerptText {...field} />
        </span>{' '}
        <ValueText {...values[2 * i + 1]!} />
      </div>
    ));
}

const PROPERTY_COLUMNS = [labelColumn('Property'), valueColumn('Value')];

const COLUMNS: Readonly<Record<string, Column<ValueRow>[]>> = {
  list: [labelColumn('Index'), valueColumn('Element')],
  set: [valueColumn('Member')],
  zset: [valueColumn('Member'), { ...labelColumn('Score'), kind: 'number' }],
  hash: [
    { title: 'Field', kind: 'data', cell: ({ label }) => <ExcerptText {...label!} /> },
    valueColumn('Value'),
    { title: 'TTL', kind: 'number', cell: ({ ttlMs }) => formatTtl(ttlMs) },
  ],
  stream: [labelColumn('ID, newest first'), { title: 'Fields', kind: 'data', cell: streamFields }],
  pathhash: [
    { title: 'Path', kind: 'data', cell: ({ label }) => <ExcerptText {...label!} /> },
    { title: 'Fields, up to 20', kind: 'data', cell: streamFields },
  ],
  vectorset: [
    { title: 'Element', kind: 'data', cell: ({ label }) => <ExcerptText {...label!} /> },
    valueColumn('Attributes'),
    { title: 'Vector', kind: 'data', cell: ({ values }) => <ExcerptText {...values[1]!} /> },
  ],
  'ReJSON-RL': [
    { title: 'Member or index', kind: 'data', cell: ({ label }) => <ExcerptText {...label!} /> },
    valueColumn('JSON'),
  ],
} satisfies Record<Exclude<ListedType, 'string'>, Column<ValueRow>[]>;

/** For each type with editable rows, a function that returns a row's field, index or member. */
const ELEMENT_NAMES: Readonly<Record<string, (row: ValueRow) => Excerpt>> = {
  list: ({ label }) => label!,
  hash: ({ label }) => label!,
  'ReJSON-RL': ({ label }) => label!,
  set: ({ values }) => values[0]!,
  zset: ({ values }) => values[0]!,
};

export type RowAction =
  | { readonly kind: 'edit' | 'remove'; readonly target: Omit<ElementName, 'db' | 'key'> }
  | { readonly kind: 'field-ttl'; readonly field: Bytes; readonly ttlMs: number | null };

interface ViewProps {
  page: ValuePage;
  /** Left out while the whole value is shown. */
  pager: ComponentChildren;
  /** The pattern that the rows match, or '' unless they are its first matches. */
  filter: string;
  /** Null if the user cannot edit. */
  onAction: ((action: RowAction) => void) | null;
}

function FormattedJson({ text }: { text: string }): VNode {
  return (
    <pre class="text">
      <JsonText text={text} />
    </pre>
  );
}

function StringView({ page, pager }: ViewProps): VNode {
  const { label, values } = page.rows[0]!;
  const { bytes } = values[0]!;
  const binary = bytes.includes('\0') || decodeUtf8(bytes) === null;
  const json = page.json ? asJsonContainer(page.json) : null;
  const [chosen, setChosen] = useState('json');
  if (page.length === 0) return <Empty title="Empty string" />;
  const views = { ...(json !== null && { json: 'JSON' }), text: 'Text', hex: 'Hex' };
  const view = chosen in views ? chosen : binary ? 'hex' : 'text';
  return (
    <>
      <Segmented<string> label="View" options={views} value={view} onChange={setChosen} />
      {view === 'json' ? (
        <FormattedJson text={json!} />
      ) : (
        <>
          <pre class={view}>
            {view === 'hex' ? hexDump(bytes, Number(label!.bytes)) : printable(bytes, binary ? '' : '\n\t\\')}
          </pre>
          {pager}
        </>
      )}
    </>
  );
}

/** The buttons of a row, by label. */
function actionsOf(type: string, row: ValueRow, element: Bytes): Record<string, RowAction> {
  const target = {
    type,
    element,
    ...(type === 'list' || type === 'ReJSON-RL'
      ? { shown: row.values[0]!.bytes, shownDigest: row.digest }
      : {}),
  };
  return {
    Edit: { kind: 'edit', target },
    ...(type === 'hash' && { TTL: { kind: 'field-ttl', field: element, ttlMs: row.ttlMs ?? null } }),
    ...(type !== 'ReJSON-RL' && { Remove: { kind: 'remove', target } }),
  };
}

function actionColumn({ page, onAction }: ViewProps): Column<ValueRow>[] {
  const nameOf = ELEMENT_NAMES[page.type];
  if (onAction === null || nameOf === undefined) return [];
  // A row with a truncated name cannot be edited, because that name could be another element's.
  const cell = (row: ValueRow): VNode[] =>
    Object.entries(actionsOf(page.type, row, nameOf(row).bytes)).map(([label, action]) => (
      <button
        key={label}
        type="button"
        class="link"
        disabled={!isWhole(nameOf(row))}
        onClick={() => onAction(action)}
      >
        {label}
      </button>
    ));
  return [{ title: '', kind: 'number', cell }];
}

function RowsView(props: ViewProps): VNode {
  const { type, rows, groups, plot, estimates } = props.page;
  const columns = KEY_TYPES.get(type)?.summary ? PROPERTY_COLUMNS : COLUMNS[type];
  if (columns === undefined) return <Empty title="The console cannot show values of this type" />;
  const empty =
    props.filter === '' ? (
      <Empty title="No elements on this page" />
    ) : (
      <NoMatch noun="elements" pattern={props.filter} />
    );
  const names = rows.map(
    ({ label, values }) => (type === 'set' || type === 'zset' ? values[0] : label)?.bytes ?? '',
  );
  return (
    <>
      {plot !== undefined && <SeriesChart {...plot} />}
      {estimates !== undefined && <Estimates {...estimates} />}
      {groups !== undefined && <StreamGroupList groups={groups} />}
      {rows.length === 0 ? (
        empty
      ) : (
        <Names names={names}>
          <Table columns={[...columns, ...actionColumn(props)]} rows={rows} />
        </Names>
      )}
      {props.pager}
    </>
  );
}

function DocumentView({ text, ...props }: ViewProps & { text: string }): VNode {
  const [view, setView] = useState<'document' | 'members'>('document');
  return (
    <>
      <Segmented
        label="View"
        options={{ document: 'Document', members: 'Members' }}
        value={view}
        onChange={setView}
      />
      {view === 'document' ? <FormattedJson text={text} /> : <RowsView {...props} />}
    </>
  );
}

export function ValueView(props: ViewProps): VNode {
  const { type, json } = props.page;
  if (type === 'string') return <StringView {...props} />;
  const text = json ? decodeUtf8(json) : null;
  return text === null ? <RowsView {...props} /> : <DocumentView text={text} {...props} />;
}
