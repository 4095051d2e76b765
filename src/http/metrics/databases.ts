/** The metrics of INFO dbstats. Their label is that of `redis_db_keys`. */
import { type Fields, infoRows } from '../../base/info-text.js';
import type { Exposition } from './exposition.js';

export function addDatabases(metrics: Exposition, info: Fields): void {
  const gauge = (name: string, help: string) => metrics.gauge(`kvasir_db_${name}`, help);
  const counter = (name: string, help: string) => metrics.counter(`kvasir_db_${name}_total`, help);
  const memory = gauge('memory_bytes', 'Size of the keys, as database-maxmemory counts it.');
  const limit = gauge('memory_max_bytes', 'The limit from database-maxmemory.');
  const commands = counter('commands', 'Commands.');
  const duration = counter('commands_duration_seconds', 'Execution time of the commands.');
  const hits = counter('hits', 'Reads that found their key.');
  const misses = counter('misses', 'Reads that did not find their key.');
  const evictions = counter('evicted_keys', 'Evicted keys.');
  const refusals = counter('refused_writes', 'Writes refused for lack of memory.');
  for (const [index, row] of infoRows(info, 'dbstats_')) {
    const labels = { db: `db${index}` };
    memory(row.bytes, labels);
    // Without a sample, a ratio to the limit is missing and not infinite.
    if (row.maxmemory !== '0') limit(row.maxmemory, labels);
    commands(row.commands, labels);
    duration(Number(row.usec) / 1e6, labels);
    hits(row.hits, labels);
    misses(row.misses, labels);
    evictions(row.evictions, labels);
    refusals(row.refusals, labels);
  }
}
