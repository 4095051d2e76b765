/** An import: a transfer into a target that no client uses yet. */

import type { Policy } from './policy.js';
import type { Report } from './report.js';
import { findEarlierCopies, identityOf, markAsSucceeded, removeCopies } from './save/earlier-copies.js';
import type { Deployment } from './server/deployment.js';
import type { RunOptions, Transfer } from './transfer.js';

export interface ImportJob {
  readonly target: Deployment;
  readonly policy: Policy;
  /** The path of the source, if it is a file. */
  readonly sourcePath?: string | undefined;
  readonly report: Report;
}

/** @throws ToolError */
export async function runImport(
  transfer: Transfer,
  { target, policy, sourcePath, report }: ImportJob,
  options: Omit<RunOptions, 'advise'>,
): Promise<void> {
  const identity = await identityOf(target);
  const earlier = findEarlierCopies(identity);
  const { isReplicated, isWithinLimits, copy } = await transfer.run({ ...options, advise });
  if (!isReplicated)
    return report.warning('The import is complete on the primary. Check its replicas before clients switch.');
  removeCopies(earlier, sourcePath, report);
  if (copy !== null && policy.undoDir === undefined) markAsSucceeded(copy.directory, identity);
  if (isWithinLimits) report.ok('The import is complete. Clients can switch to the target now.');
  else report.warning('The import is complete. Raise the limit before clients switch.');
}

const advise: RunOptions['advise'] = ({ isVerified, targetWasEmpty }) => {
  const state = isVerified
    ? 'The copy was verified, but the target may no longer equal the source.'
    : 'The import is incomplete.';
  const remedy = targetWasEmpty
    ? '--replace, which keeps the keys that the source has deleted since. Only if no client has written to the target, --flush starts afresh'
    : "--replace. --flush would also delete the target's own keys";
  return `${state} To repeat it, add ${remedy}.`;
};
