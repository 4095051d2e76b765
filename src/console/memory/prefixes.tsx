import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Bytes } from '../../http/api/contract.js';
import { Button, Select } from '../components/controls.js';
import { Card } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';
import { formatBytes, formatCompact, formatCount, formatPercent, plural } from '../format.js';
import { Names, NameText } from '../keys/excerpt.js';
import { groupByPrefix, type PrefixGroup, sumOf, type Totals, type WeightedKey } from './estimate.js';

const MAX_GROUPS = 12;
const SEPARATORS = Object.fromEntries([...':/._-|'].map((char) => [char, `Split at ${char}`]));

type Row = PrefixGroup | (Totals & { readonly others: number });

export function Prefixes({ keys, memory }: { keys: readonly WeightedKey[]; memory: number }): VNode {
  const [separator, setSeparator] = useState(':');
  /** The prefixes that were opened, the innermost last. */
  const [trail, setTrail] = useState<(readonly Bytes[])[]>([]);
  const groups = useMemo(() => groupByPrefix(keys, separator, trail.at(-1) ?? []), [keys, separator, trail]);
  const rest = groups.slice(MAX_GROUPS);
  const rows: Row[] =
    rest.length > 1 ? [...groups.slice(0, MAX_GROUPS), { ...sumOf(rest), others: rest.length }] : groups;

  const patternOf = ({ path, continues }: PrefixGroup): Bytes =>
    path.join(separator) + (continues ? `${separator}*` : '');
  const nameOf = (row: Row): VNode => {
    if ('others' in row) return <span class="muted">{plural(row.others, 'other')}</span>;
    if (row.path.length === 0) return <span class="muted">(no prefix)</span>;
    const name = <NameText bytes={patternOf(row)} />;
    if (!row.continues) return name;
    return (
      <button type="button" class="name" onClick={() => setTrail([...trail, row.path])}>
        {name}
      </button>
    );
  };
  const columns: Column<Row>[] = [
    { title: 'Prefix', kind: 'data', cell: nameOf },
    {
      title: 'Share of the database',
      minor: true,
      cell: (row) => (
        <div class="share">
          <i style={{ '--share': row.memory / memory }} />
          {formatPercent(Math.round((1000 * row.memory) / memory) / 10)}
        </div>
      ),
    },
    { title: 'Memory', kind: 'number', cell: (row) => formatBytes(row.memory) },
    { title: 'Keys', kind: 'number', cell: (row) => formatCompact(Math.round(row.keys)) },
    { title: 'Per key', kind: 'number', minor: true, cell: (row) => formatBytes(row.memory / row.keys) },
    {
      title: 'Sampled',
      kind: 'number',
      cell: (row) => <span class="muted">{formatCount(row.sampled)}</span>,
    },
  ];
  const controls = (
    <div class="row">
      {trail.length > 0 && <Button onClick={() => setTrail(trail.slice(0, -1))}>Back</Button>}
      <Select<string>
        label="Separator"
        options={SEPARATORS}
        value={separator}
        onChange={(char) => {
          setSeparator(char);
          setTrail([]);
        }}
      />
    </div>
  );
  return (
    <Card title="By prefix" aside={controls}>
      <Names names={groups.slice(0, rows.length).map(patternOf)}>
        <Table columns={columns} rows={rows} />
      </Names>
    </Card>
  );
}
