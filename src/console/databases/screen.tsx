/** The size, limit and load of each database. */
import type { VNode } from 'preact';
import type { DatabaseStats } from '../../base/database-stats.js';
import { call } from '../api.js';
import { Empty, Loaded } from '../components/feedback.js';
import { Heading } from '../components/layout.js';
import { type Column, Table } from '../components/table.js';
import { type Format, formatBytes, formatCount, formatMicros, formatPercent, plural } from '../format.js';
import { useQuery } from '../hooks.js';
import { formatSelection } from '../selection.js';

const POLL_MS = 2000;

interface Row extends DatabaseStats {
  /** Since the previous sample. Null for the first one, and after the counters have restarted or become another node's. */
  readonly commandsPerSecond: number | null;
}

interface Sample {
  readonly atMs: number;
  readonly source: string;
  readonly rows: readonly Row[];
}

async function takeSample(previous: Sample | undefined): Promise<Sample> {
  const { source, databases } = await call('database-stats', {});
  const atMs = performance.now();
  const earlier = new Map(previous?.rows.map(({ db, commands }) => [db, commands]));
  const rateOf = ({ db, commands }: DatabaseStats): number | null => {
    const before = earlier.get(db) ?? null;
    if (previous?.source !== source || before === null || commands === null || commands < before) return null;
    return (1000 * (commands - before)) / (atMs - previous.atMs);
  };
  return { atMs, source, rows: databases.map((stats) => ({ ...stats, commandsPerSecond: rateOf(stats) })) };
}

const figure = (title: string, name: keyof Row, format: Format, minor = false): Column<Row> => ({
  title,
  kind: 'number',
  minor,
  cell: (row) => format(row[name]),
  sortBy: (row) => row[name],
});

const COLUMNS: Column<Row>[] = [
  {
    title: 'Database',
    cell: ({ db }) => (
      <a class="name" href={formatSelection('keys', { db, key: null })}>
        {db}
      </a>
    ),
    sortBy: ({ db }) => db,
  },
  figure('Keys', 'keys', formatCount),
  figure('Size', 'bytes', formatBytes),
  figure('Limit', 'limit', formatBytes, true),
  figure('Full', 'fullness', (share) => formatPercent(share && Math.floor(100 * share))),
  figure('Commands/s', 'commandsPerSecond', formatCount),
  figure('Commands', 'commands', formatCount, true),
  figure('CPU time', 'usec', formatMicros, true),
  figure('Hits', 'hits', formatCount, true),
  figure('Misses', 'misses', formatCount, true),
  figure('Evictions', 'evictions', formatCount, true),
  figure('Refusals', 'refusals', formatCount, true),
];

export function DatabasesScreen({ clustered }: { clustered: boolean }): VNode {
  const sample = useQuery<Sample>(takeSample, [], POLL_MS);
  return (
    <>
      <Heading
        title="Databases"
        detail={sample.data && `${plural(sample.data.rows.length, 'database')} in use`}
      />
      <div class="card stack">
        <Loaded query={sample}>
          {({ rows }) =>
            rows.length === 0 ? (
              <Empty title="No database is in use" />
            ) : (
              <Table columns={COLUMNS} rows={rows} />
            )
          }
        </Loaded>
        {clustered && (
          <p class="muted">
            Summed over the primaries. A limit holds on each node, and Full is that of the fullest node.
          </p>
        )}
      </div>
    </>
  );
}
