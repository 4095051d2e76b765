/** The log's lines on the pauses of the journal. */
import type { Log } from '../../base/log.js';
import type { Mode, PauseCause } from './rules.js';

/** Null: the cause is routine, and the log has a line of its own for it. */
const WARNINGS: Record<PauseCause, string | null> = {
  start: null,
  'turned-on': null,
  'unlogged-change': null,
  'full-sync': null,
  'failed-reload': 'a load has failed, and the snapshot may be the only copy of the data',
  'write-failed': 'a write to it has failed',
  'sync-failed': 'an fsync has failed',
  'slow-write': 'a write to it took more than a second',
  'segment-deleted': 'one of its files has been deleted',
  'disk-space': 'the next snapshot needs the free disk space',
  'names-changed': 'dir or dbfilename has changed',
  'snapshot-lost': 'the snapshot has been deleted or replaced',
};

export const pauseWarning = (reason: string, savesItself: boolean): string =>
  `WARNING: The journal is paused, because ${reason}. A crash loses the writes from now on, until ` +
  (savesItself ? 'a save succeeds. The server retries by itself.' : 'the next save. Send BGSAVE to resume.');

export function logModeChange(log: Log, before: Mode, mode: Mode, detail: string): void {
  const causeBefore = before.kind === 'paused' ? before.cause : null;
  if (mode.kind === 'live' && causeBefore !== null && causeBefore !== 'start')
    log.notice('The journal has resumed, so a crash loses no writes.');
  if (mode.kind !== 'paused' || mode.cause === causeBefore || mode.cause === 'start') return;
  const warning = WARNINGS[mode.cause];
  if (warning === null) log.notice(`The journal is paused until the next snapshot (${mode.cause}).`);
  else log.warning(pauseWarning(`${warning}${detail && ` (${detail})`}`, mode.savesItself));
}
