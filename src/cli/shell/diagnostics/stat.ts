/**
 * --stat: one line of INFO statistics per interval, in valkey-cli's columns. In a cluster they are sums over
 * the primaries.
 */
import { type Fields, keyCount } from '../../../base/info-text.js';
import { sleep } from '../../../base/timers.js';
import { readInfo } from '../../../client/info.js';
import { hasSucceeded, type Servers } from './servers.js';

const HEADER =
  '------- data ------ --------------------- load -------------------- - child -\n' +
  'keys       mem      clients blocked requests            connections\n';
const ROWS_PER_HEADER = 20;
const ACTIVITIES = { SAVE: 'rdb_bgsave_in_progress', AOF: 'aof_rewrite_in_progress', LOAD: 'loading' };

/** Runs until the process is stopped. @throws ToolError if no server answers at the start */
export async function watchStatistics(servers: Servers, intervalMs: number): Promise<never> {
  /** `total_commands_processed` in the previous row, by `run_id`. */
  let previous = new Map<string | undefined, number>();
  for (let rows = 0; ;) {
    const outcomes = await servers.each((connection) => readInfo(connection));
    servers.requireAnswer(outcomes);
    servers.reportFailures(outcomes);
    const infos = outcomes.filter(hasSucceeded);
    const current = new Map(infos.map((info) => [info.run_id, Number(info.total_commands_processed)]));
    let added = 0;
    // CONFIG RESETSTAT lowers the counter.
    for (const [id, requests] of current) added += Math.max(0, requests - (previous.get(id) ?? requests));
    previous = current;
    if (infos.length > 0) {
      if (rows++ % ROWS_PER_HEADER === 0) process.stdout.write(HEADER);
      const note = infos.length < outcomes.length ? ` (${infos.length} of ${outcomes.length} primaries)` : '';
      process.stdout.write(`${formatRow(infos, added)}${note}\n`);
    }
    await sleep(intervalMs);
    await servers.refresh();
  }
}

function formatRow(infos: readonly Fields[], addedRequests: number): string {
  const sum = (field: string) => infos.reduce((total, info) => total + Number(info[field] ?? 0), 0);
  const cells: [value: string | number, width: number][] = [
    [infos.reduce((total, info) => total + keyCount(info), 0), 10],
    [formatBytes(sum('used_memory')), 8],
    [sum('connected_clients'), 7],
    [sum('blocked_clients'), 7],
    [`${sum('total_commands_processed')} (+${addedRequests})`, 19],
    [sum('total_connections_received'), 11],
    [
      Object.entries(ACTIVITIES)
        .flatMap(([name, field]) => (sum(field) > 0 ? [name] : []))
        .join('+'),
      0,
    ],
  ];
  return cells
    .map(([value, width]) => `${value}`.padEnd(width))
    .join(' ')
    .trimEnd();
}

function formatBytes(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(bytes) / 10));
  return power > 0 ? `${(bytes / 1024 ** power).toFixed(2)}${'BKMGT'[power]}` : `${bytes}B`;
}
