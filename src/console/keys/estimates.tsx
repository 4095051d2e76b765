/** The items of a top-k list, or the quantiles of a t-digest. */
import type { VNode } from 'preact';
import type { Quantile, SketchEstimates, TopItem } from '../../http/api/contract.js';
import { type Column, Table } from '../components/table.js';
import { formatCount } from '../format.js';
import { ExcerptText } from './excerpt.js';

const ITEM_COLUMNS: Column<TopItem>[] = [
  { title: 'Item', kind: 'data', cell: ({ item }) => <ExcerptText {...item} /> },
  { title: 'Estimated count', kind: 'number', cell: ({ count }) => formatCount(count) },
];

const QUANTILE_COLUMNS: Column<Quantile>[] = [
  { title: 'Quantile', cell: ({ name }) => name },
  { title: 'Estimate', kind: 'number', cell: ({ value }) => <code>{value}</code> },
];

export function Estimates(estimates: SketchEstimates): VNode {
  if (estimates.kind === 'refused') return <p class="muted">Showing estimates needs {estimates.command}.</p>;
  if (estimates.kind === 'too-large')
    return <p class="muted">This key is too large to list here. Send {estimates.command} from a client.</p>;
  if (estimates.shown.length === 0) return <p class="muted">Nothing has been added yet.</p>;
  if (estimates.kind === 'quantiles') {
    return (
      <section aria-label="Quantiles">
        <Table columns={QUANTILE_COLUMNS} rows={estimates.shown} />
      </section>
    );
  }
  const { shown, total } = estimates;
  return (
    <section aria-label="Top items">
      <Table columns={ITEM_COLUMNS} rows={shown} />
      {shown.length < total && (
        <p class="muted">
          These are the first {shown.length} of {formatCount(total)} items.
        </p>
      )}
    </section>
  );
}
