/** The figures of each database from INFO, summed over the primaries of a cluster. The console uses this in the browser too. */
import { type Fields, infoRows } from './info-text.js';

/** The sections that sumDatabases() reads. */
export const DATABASE_SECTIONS = ['keyspace', 'dbstats'] as const;

const SUMMED = ['bytes', 'commands', 'usec', 'hits', 'misses', 'evictions', 'refusals'] as const;

/** The sums are null if a server with keys of the database has no Dbstats section, as Valkey has none. */
export interface DatabaseStats extends Readonly<Record<(typeof SUMMED)[number], number | null>> {
  readonly db: number;
  readonly keys: number;
  /** It holds on each node. If the nodes differ, this is the lowest. Null for none. */
  readonly limit: number | null;
  /** The share of its limit that the database takes on the node where that is highest, from 0. */
  readonly fullness: number | null;
}

/** The databases that have keys or have been used, in ascending order. */
export function sumDatabases(infos: readonly Fields[]): DatabaseStats[] {
  const rows = infos.flatMap((info) => [
    ...new Map([...infoRows(info, 'db'), ...infoRows(info, 'dbstats_')]),
  ]);
  return [...Map.groupBy(rows, ([db]) => Number(db))]
    .map(([db, found]) =>
      sumRows(
        db,
        found.map(([, row]) => row),
      ),
    )
    .sort((a, b) => a.db - b.db);
}

function sumRows(db: number, rows: readonly Fields[]): DatabaseStats {
  const sum = (name: string): number => rows.reduce((total, row) => total + Number(row[name]), 0);
  const sums = SUMMED.map((name) => [name, rows.every((row) => name in row) ? sum(name) : null]);
  const limited = rows.filter(({ maxmemory }) => Number(maxmemory) > 0);
  const isLimited = limited.length > 0;
  return {
    db,
    keys: sum('keys'),
    ...(Object.fromEntries(sums) as Pick<DatabaseStats, (typeof SUMMED)[number]>),
    limit: isLimited ? Math.min(...limited.map(({ maxmemory }) => Number(maxmemory))) : null,
    fullness: isLimited
      ? Math.max(...limited.map(({ bytes, maxmemory }) => Number(bytes) / Number(maxmemory)))
      : null,
  };
}
