/** The metrics of `tier-dir`. */
import type { Fields } from '../../base/info-text.js';
import type { Exposition } from './exposition.js';

const STATES = ['ok', 'full', 'exhausted', 'write_error'];

export function addTier(metrics: Exposition, info: Fields): void {
  if (info.tier_status === undefined) return;
  const gauge = (name: string, help: string) => metrics.gauge(`kvasir_tier_${name}`, help);
  const counter = (name: string, help: string) => metrics.counter(`kvasir_tier_${name}_total`, help);
  const current = gauge('state', '1 for the current state of the tier.');
  for (const state of STATES) current(Number(state === info.tier_status), { state });
  gauge('cold_keys', 'Keys whose value is in the file.')(info.tier_cold_keys);
  gauge('cold_bytes', 'Size of the values in the file.')(info.tier_cold_bytes);
  gauge('capacity_bytes', 'The cold bytes at which the file is full.')(info.tier_capacity_bytes);
  counter('reads', 'Values read from the file.')(info.tier_reads);
  counter('read_bytes', 'Bytes read from the file.')(info.tier_read_bytes);
  counter('written_bytes', 'Bytes written to the file.')(info.tier_written_bytes);
  counter('wait_seconds', "The main thread's time in calls on the file.")(Number(info.tier_wait_usec) / 1e6);
}
