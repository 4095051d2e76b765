/** A restore: a transfer from RDB files into a target that clients may be using. It can be repeated after an interruption. */

import { counted } from '../base/counted.js';
import type { CopyPlan } from './check/preflight.js';
import type { Policy } from './policy.js';
import type { Report } from './report.js';
import type { Deployment } from './server/deployment.js';
import { isUnfinishedKey } from './server/key-state.js';
import { libraryConflict, libraryName } from './server/library.js';
import type { RdbFile } from './sources/rdb-file.js';
import { Transfer } from './transfer.js';

const RESTORE: Partial<Policy> = {
  expectsClients: true,
  onDifference: 'explain',
  wording: { step: 'Restoring', participle: 'restored' },
};

/** Checks the files against the target, and prints the plan. It writes nothing. @throws ToolError */
export async function planRestore(
  file: RdbFile,
  target: Deployment,
  policy: Policy,
  report: Report,
): Promise<Transfer> {
  // This restore may need such a name itself, and the two values would mix.
  const finished = file.filter(({ kind, key }) => kind !== 'key' || !isUnfinishedKey(key));
  const transfer = await Transfer.check(finished, target, { ...policy, ...RESTORE }, report);
  const { plan } = transfer;
  report.step(`Plan for restoring ${describeContents(plan)}:`);
  if (policy.flush) report.line(`  Deleted first: ${counted((await target.keyCounts()).keys, 'key')}`);
  for (const [name, keys] of plan.keysByShard) report.line(`  ${counted(keys, 'key')} to ${name}`);
  if (plan.expired > 0) report.line(`  Expired since the backup: ${counted(plan.expired, 'key')}`);
  if (plan.differing > 0)
    report.line(
      `  Different on the target, and ${policy.onConflict === 'replace' ? 'overwritten' : 'kept'}: ${counted(plan.differing, 'key')}`,
    );
  for (const key of plan.differences) report.line(`    ${key}`);
  const present = await target.libraries();
  for (const library of plan.libraries)
    if (libraryConflict(library, present) !== null)
      report.line(`  Overwritten: function library '${libraryName(library)}'`);
  return transfer;
}

export const describeContents = ({ keys, expired, libraries }: CopyPlan): string =>
  `${counted(keys - expired, 'key')} and ${counted(libraries.size, 'function library')}`;
