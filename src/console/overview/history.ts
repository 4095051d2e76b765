/** Turns successive samples of a server's counters into rates. */

import { type Fields, infoRows, parseFields, parseInfo } from '../../base/info-text.js';
import { MONITORING_COMMAND, type Stats } from '../../http/api/contract.js';

export const HISTORY_SECONDS = 300;
/** A longer pause between two samples is a gap in the charts. */
const GAP_SECONDS = 10;

export type Measure =
  | 'requests'
  | 'errors'
  | 'p50'
  | 'p99'
  | 'used'
  | 'rss'
  | 'hitRate'
  | 'unsaved'
  | 'replicated'
  | 'lag'
  | 'tierRead'
  | 'tierWritten';

/** `time` is the server's, in Unix seconds. */
export type Point = { readonly time: number } & Partial<Record<Measure, number | null>>;

export interface CommandRate {
  readonly name: string;
  readonly perSecond: number;
  readonly meanUsec: number;
}

export interface History {
  readonly info: Fields;
  readonly latency: Stats['latency'];
  /** Never empty. */
  readonly points: readonly Point[];
  /** The commands that ran between the last two samples, the most frequent first. */
  readonly commands: readonly CommandRate[];
}

export function replicaLag(info: Fields, replica: Fields): number | null {
  return replica.state === 'online'
    ? Math.max(0, Number(info.master_repl_offset) - Number(replica.offset))
    : null;
}

export function addSample(previous: History | undefined, { info: text, latency }: Stats): History {
  const info = parseInfo(text);
  const time = Number(info.server_time_usec) / 1e6;
  const lags = infoRows(info, 'slave').flatMap(([, replica]) => replicaLag(info, replica) ?? []);
  const levels: Point = {
    time,
    used: Number(info.used_memory),
    rss: Number(info.used_memory_rss),
    unsaved: Number(info.rdb_changes_since_last_save),
    lag: lags.length > 0 ? Math.max(...lags) : null,
  };
  const kept =
    previous?.points.filter((point) => point.time < time && point.time > time - HISTORY_SECONDS) ?? [];
  const seconds = time - (previous?.points.at(-1)?.time ?? 0);
  const growth = (field: string): number => Number(info[field]) - Number(previous?.info[field]);
  // Counters start again after a restart or CONFIG RESETSTAT.
  const continues = info.run_id === previous?.info.run_id && growth('total_commands_processed') >= 0;
  if (previous === undefined || !continues || seconds <= 0 || seconds > GAP_SECONDS)
    return { info, latency, points: [...kept, { time: time - 1e-3 }, levels], commands: [] };

  const commands = commandRates(previous.info, info, seconds);
  const lookups = growth('keyspace_hits') + growth('keyspace_misses');
  // The offset also grows for the AOF, and for a replica that has gone.
  const replicates =
    (Number(info.connected_slaves) > 0 || info.master_link_status === 'up') &&
    info.master_replid === previous.info.master_replid;
  const point: Point = {
    ...levels,
    requests: commands.reduce((sum, { perSecond }) => sum + perSecond, 0),
    errors: Math.max(0, growth('total_error_replies')) / seconds,
    hitRate: lookups > 0 ? (100 * growth('keyspace_hits')) / lookups : null,
    replicated: replicates ? growth('master_repl_offset') / seconds : null,
    p50: percentile(previous.latency, latency, 0.5),
    p99: percentile(previous.latency, latency, 0.99),
    ...(info.tier_status !== undefined && {
      tierRead: growth('tier_read_bytes') / seconds,
      tierWritten: growth('tier_written_bytes') / seconds,
    }),
  };
  return { info, latency, points: [...kept, point], commands };
}

function commandRates(before: Fields, after: Fields, seconds: number): CommandRate[] {
  return infoRows(after, 'cmdstat_')
    .map(([name, row]) => {
      const old = parseFields(before[`cmdstat_${name}`] ?? '');
      const calls = Number(row.calls) - Number(old.calls ?? 0);
      return {
        name,
        perSecond: calls / seconds,
        meanUsec: (Number(row.usec) - Number(old.usec ?? 0)) / calls,
      };
    })
    .filter(({ name, perSecond }) => perSecond > 0 && !MONITORING_COMMAND.test(name))
    .sort((a, b) => b.perSecond - a.perSecond);
}

/** A latency percentile of the calls between two samples, as the upper bound of its histogram bucket. */
function percentile(before: Stats['latency'], after: Stats['latency'], share: number): number | null {
  let total = 0;
  // Integer keys enumerate in ascending order.
  const buckets = Object.entries(after ?? {}).map(([bound, calls]) => {
    total += calls - (before?.[Number(bound)] ?? 0);
    return { bound: Number(bound), cumulative: total };
  });
  return total > 0 ? buckets.find(({ cumulative }) => cumulative >= share * total)!.bound : null;
}
