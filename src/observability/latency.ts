/** LATENCY GRAPH and LATENCY DOCTOR: the latency monitor's time series as pictures and as advice. */
import type { Config } from '../config/config.js';
import type { BoolName } from '../config/parameters.js';
import type { LatencyRow } from '../native/latency.js';
import { bulletList } from './format.js';
import { sparkline } from './sparkline.js';

const GRAPH_COLUMNS = 80;
const GRAPH_ROWS = 4;

/** @param now seconds since the epoch */
export function latencyGraph([event, allTimeHigh, , , samples]: LatencyRow, now: number): string {
  const values = samples.map(([, ms]) => ms);
  const high = Math.max(0, ...values);
  const low = values.length === 0 ? 0 : Math.min(...values);
  const labelled = samples.map(([time, value]) => ({ value, label: age(now - time) }));
  return (
    `${event} - high ${high} ms, low ${low} ms (all time high ${allTimeHigh} ms)\n` +
    `${'-'.repeat(GRAPH_COLUMNS)}\n${sparkline(labelled, GRAPH_COLUMNS, GRAPH_ROWS)}`
  );
}

function age(seconds: number): string {
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)}m`;
  if (seconds < 86400) return `${Math.floor(seconds / 3600)}h`;
  return `${Math.floor(seconds / 86400)}d`;
}

/** The likely cause of an event's spikes and its remedy, if one is known. */
function adviceFor(event: string, config: Config): string | undefined {
  switch (event) {
    case 'command':
      return `A slow command delays every client. ${slowLogAdvice(config)} Read large collections in pages, with the SCAN family.`;
    case 'fast-command':
      return (
        'Constant-time commands were slow, so the main thread was probably not running. Check for CPU quotas, ' +
        'swapping and other processes on its core.'
      );
    case 'aof-fsync-always':
      return (
        "With 'appendfsync always', replies wait for the disk. 'everysec' syncs in the background, but a power " +
        'failure then loses the latest writes.'
      );
    case 'aof-write-active-child':
      return (
        "AOF writes competed with a snapshot for the disk. Save less often, or set 'no-appendfsync-on-rewrite yes' " +
        'if the AOF may stay unsynced during a snapshot.'
      );
    case 'aof-write':
    case 'aof-write-alone':
    case 'aof-write-pending-fsync':
    case 'aof-rename':
      return "The main thread waited for the file system. Put 'dir' on a faster or less busy disk.";
    case 'expire-cycle':
      return "Many keys expired together. Add jitter to their TTLs, or lower 'active-expire-effort'.";
    case 'active-defrag-cycle':
      return "A slice of defragmentation ran long. Lower 'active-defrag-cycle-us'.";
    case 'expire-del':
      return freeingAdvice('lazyfree-lazy-expire', config);
    case 'eviction-del':
      return freeingAdvice('lazyfree-lazy-eviction', config);
    case 'eviction-cycle':
      return "Writes waited for eviction to make room. Raise 'maxmemory', or lower 'maxmemory-eviction-tenacity'.";
    default:
      return undefined;
  }
}

function slowLogAdvice(config: Config): string {
  const thresholdUs = config.bigint('latency-monitor-threshold') * 1000n;
  const loggedFromUs = config.bigint('commandlog-execution-slower-than');
  if (config.int('commandlog-slow-execution-max-len') === 0)
    return "To log such commands, run 'CONFIG SET commandlog-slow-execution-max-len 128'.";
  if (thresholdUs > 0n && (loggedFromUs < 0n || loggedFromUs > thresholdUs))
    return `To log such commands, run 'CONFIG SET commandlog-execution-slower-than ${thresholdUs}'.`;
  return "'COMMANDLOG GET 10 slow' lists the latest ones.";
}

function freeingAdvice(parameter: BoolName, config: Config): string {
  return config.bool(parameter)
    ? 'Deleting a single key was slow. Look for very large values with MEMORY USAGE, and split them.'
    : `Large values were freed on the main thread. Set '${parameter} yes'.`;
}

/** @param now seconds since the epoch */
export function latencyReport(events: readonly LatencyRow[], config: Config, now: number): string {
  if (events.length === 0) {
    const threshold = config.int('latency-monitor-threshold');
    return threshold === 0
      ? "The latency monitor is off. To record spikes of 10 ms or more, run 'CONFIG SET latency-monitor-threshold 10'.\n"
      : `No latency spike of ${threshold} ms or more is on record.\n`;
  }
  const advice = new Set(events.flatMap(([event]) => adviceFor(event, config) ?? []));
  const sections = [`Latency spikes:\n${bulletList(events.map((row) => summary(row, now)))}`];
  if (advice.size > 0) sections.push(`Advice:\n${bulletList([...advice])}`);
  return sections.join('\n');
}

function summary([event, worst, , , samples]: LatencyRow, now: number): string {
  const mean = Math.round(samples.reduce((sum, [, ms]) => sum + ms, 0) / samples.length);
  const latest = Math.max(...samples.map(([time]) => time));
  return `${event}: ${samples.length} on record, mean ${mean} ms, worst ${worst} ms, latest ${age(now - latest)} ago.`;
}
