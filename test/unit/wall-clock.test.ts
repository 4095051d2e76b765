/** The wall clock can be set, so intervals and timeouts use monotonicMs() in TypeScript and mono_ms in C++. */
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { monotonicMs } from '../../src/base/clock.js';

const ROOT = join(import.meta.dirname, '../..');
const WALL_CLOCK =
  /\bDate\.now\b|new Date\(\)|\bunixTime\(\)|\bwall_[mu]?s\b|\btime\(nullptr\)|system_clock|CLOCK_REALTIME/;

/** The files that need a date, and for what. */
const ALLOWED: Record<string, string> = {
  'crash_report.cc': 'log timestamp',
  'interrupt.cc': 'log timestamp',
  'debug.cc': 'log timestamp',
  'rdb.cc': 'RDB and AOF timestamps',
  'stats.cc': 'server_time_usec',
  'clock.h': 'definition',
  'process.cc': 'the clock of a test',
  'fake-date.ts': 'the clock of a test',
  'direct_clients.cc': 'the end of the millisecond of a cached reading, for key expiry',
  'core.h': 'cached reading',
  'monitors.cc': 'MONITOR timestamp',
  'server.cc': 'TIME',
  'background_save.cc': 'AOF timestamp',
  'core.cc': 'key expiry',
  'execution.h': 'TIME in a script',
  'command_stats.cc': 'command log timestamp',
  'propagator.cc': 'AOF timestamp',
  'emergency_log.cc': 'log timestamp',
  'commandlog.h': 'latency timestamps',
  'loading.cc': 'loading_start_time',
  'rdb_check.cc': 'key expiry',
  'rdb_load.cc': 'key expiry',
  'acl.ts': 'ACL LOG timestamps',
  'cluster.ts': 'gossip timestamps',
  'group.ts': 'time at which a log was founded',
  'migration-world.ts': 'job timestamps',
  'nodes-file.ts': 'temporary file name',
  'observability.ts': 'age of latency timestamps',
  'info-fields.ts': 'certificate expiry, age of loading_start_time',
  'log.ts': 'log timestamp',
  'certificate.ts': 'validity of a generated certificate',
  'command-backup.ts': 'time of a backup',
  'timeline.ts': 'whether a backup is dated in the future',
  'select.ts': 'relative times of a restore',
  'deployment.ts': 'key expiry in an import, corrected by the clock of the servers',
  'import-keys.ts': 'expiry of hash fields in a digest',
  'definitions.ts': 'version of the search indexes in a cluster',
  'restore.ts': "date of the record of a restore's files",
  'data-directory.ts': 'date of the record',
  'journal.ts': "order of a journal's segments",
  'unloaded-files.ts': 'folder name',
  'effects.ts': 'definition',
  'process_clock.h': 'definition',
  'driver.cc': "the load generator's serial numbers, and the times of its probes",
  'rdb.ts': 'LASTSAVE',
  'rdb-receiver.ts': 'temporary file name',
};

test('only the listed files read the wall clock', () => {
  const readers = ['src', 'native/core', 'native/addon']
    .flatMap((top) => readdirSync(join(ROOT, top), { recursive: true }).map((name) => `${top}/${name}`))
    .filter((path) => /\.(ts|cc|h)$/.test(path) && WALL_CLOCK.test(readFileSync(join(ROOT, path), 'utf8')));
  expect(readers).toContain('native/core/base/system/clock.h');
  expect(readers.filter((path) => !(basename(path) in ALLOWED))).toEqual([]);
});

test('monotonicMs ignores fake timers', () => {
  const before = monotonicMs();
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  vi.advanceTimersByTime(1e9);
  expect(monotonicMs()).toBeGreaterThanOrEqual(before);
  expect(monotonicMs()).toBeLessThan(1e9);
});
