/** Compares a key of a backup with the target's, before a restore and after it. */
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';
import type { Deployment } from './deployment.js';
import { ANOTHER_VALUE, compareStates, type KeyState } from './key-state.js';
import { hasModuleType } from './target-types.js';

/** compareStates() covers only the part of these types that Redis's commands repeat. A restore compares all. */
function differsBeyondDigest({ db, key, data }: DataRecord, present: Buffer, target: Deployment): boolean {
  // Redis does not dump these values as it got them.
  if (target.info.valkey_version === undefined) return false;
  if (!['TSDB-TYPE', 'TopK-TYPE', 'TDIS-TYPE'].some((type) => hasModuleType(data, type))) return false;
  const [a, b] = [data, present].map((payload) => Buffer.from(openAddon().convertPayload(payload, key, db)));
  return !a!.equals(b!);
}

/** Says how the target differs, or returns null. */
export function compareRestored(record: DataRecord, present: KeyState, target: Deployment): string | null {
  const difference = compareStates(record, present, target.now());
  if (difference !== null || present.data === null) return difference;
  return differsBeyondDigest(record, present.data, target) ? ANOTHER_VALUE : null;
}
