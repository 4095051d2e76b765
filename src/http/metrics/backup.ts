/** The metrics of `backup-to`. */
import type { Fields } from '../../base/info-text.js';
import type { Exposition } from './exposition.js';

const STATES = ['ok', 'starting', 'late', 'failing', 'standby'];

export function addBackup(metrics: Exposition, info: Fields): void {
  if (info.backup_state === undefined) return;
  const gauge = (name: string, help: string) => metrics.gauge(`kvasir_backup_${name}`, help);
  const current = gauge('state', "1 for the current state of this node's backup.");
  for (const state of STATES) current(Number(state === info.backup_state), { state });
  gauge('age_seconds', 'The age of the newest data that can be restored.')(info.backup_age_seconds);
  gauge('interval_seconds', 'The time between uploads or snapshots.')(info.backup_interval_seconds);
  gauge('held_bytes', 'The disk space of deleted files that wait for the store.')(info.backup_held_bytes);
  metrics.counter('kvasir_backup_gaps_total', 'Chains that were given up.')(info.backup_gaps);
  if (info.backup_last_error)
    gauge('last_error_timestamp_seconds', 'When the last error occurred.')(info.backup_last_error_time, {
      // Without the names of chains and parts, which would make each error a new series.
      error: info.backup_last_error.replace(/\d{4}-?\d\d-?\d\dT[\d:]+Z(-\w+(\/[\w.-]*\w)?)?/g, '*'),
    });
}
