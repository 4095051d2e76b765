/** Selects the diagnostic mode of `kvasir cli`, and gives it its settings. */
import { keyPattern, outputStyle, type ShellOptions } from '../options.js';
import type { SessionSettings } from '../session.js';
import { findBigKeys } from './big-keys.js';
import { findHotKeys } from './hot-keys.js';
import { watchLatency } from './latency.js';
import { Servers } from './servers.js';
import { watchStatistics } from './stat.js';

const DEFAULT_HOT_KEYS = 16;
const DEFAULT_INTERVAL_MS = 1000;
const DEFAULT_HISTORY_INTERVAL_MS = 15_000;

/** Returns false if the exit code must be 1. @throws ToolError */
export function runDiagnostic(settings: SessionSettings, options: ShellOptions): Promise<boolean> {
  const intervalMs = (options.interval ?? 0) * 1000;
  const scan = { pattern: keyPattern(options), count: options.count, intervalMs };
  return Servers.use(settings, (servers) => {
    if (options.stat) return watchStatistics(servers, intervalMs || DEFAULT_INTERVAL_MS);
    if (options.hotkeys)
      return findHotKeys(servers, {
        ...scan,
        limit: options.hotkeysCount ?? DEFAULT_HOT_KEYS,
        database: options.db,
      });
    if (options.bigkeys || options.memkeys) {
      const measure = options.memkeys ? 'memory' : 'elements';
      return findBigKeys(servers, { ...scan, measure, samples: options.memkeysSamples ?? 0 });
    }
    const history = options.latencyHistory ?? false;
    return watchLatency(servers, {
      format: outputStyle(options).format,
      history,
      intervalMs: intervalMs || (history ? DEFAULT_HISTORY_INTERVAL_MS : DEFAULT_INTERVAL_MS),
    });
  });
}
