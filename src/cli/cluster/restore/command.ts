/** `kvasir cluster restore`: writes the keys and functions of a backup to whichever primaries own their slots now. */

import { counted } from '../../../base/counted.js';
import type { Address } from '../../../client/address.js';
import { ClusterView } from '../../../client/cluster/view.js';
import { ToolError } from '../../../client/errors.js';
import { runningMigrations } from '../../../client/moves/atomic.js';
import { describeContents, planRestore } from '../../../transfer/restore.js';
import { Deployment } from '../../../transfer/server/deployment.js';
import { describeKey } from '../../../transfer/server/key-state.js';
import { libraryName } from '../../../transfer/server/library.js';
import { runUntilSignal } from '../../interruption.js';
import { checkUndoOptions, policyOf, type TransferOptions } from '../../transfer-options.js';
import { requireEqualSettings, requireHealthy } from '../command-check.js';
import type { Context } from '../context.js';
import { Backup } from './backup.js';

const SKIP_FUNCTIONS = '--skip-functions restores only keys.';

export interface RestoreOptions extends TransferOptions {
  readonly allowIncomplete?: boolean;
  readonly skipStrayKeys?: boolean;
  readonly skipFunctions?: boolean;
}

export function runRestore(
  context: Context,
  seed: Address,
  directory: string,
  options: RestoreOptions,
): Promise<boolean> {
  checkUndoOptions(options);
  return Backup.use(directory, (backup) => restore(context, seed, backup, options));
}

function restore(context: Context, seed: Address, backup: Backup, options: RestoreOptions): Promise<boolean> {
  const { report, access } = context;
  return ClusterView.use(seed, access, async (view) => {
    requireHealthy(context, view);
    const [absent] = view.absentPrimaries;
    if (absent !== undefined)
      throw new ToolError(`The primary ${absent.name} does not answer: ${absent.reason}`);
    await requireEqualSettings(context, view.members);
    if ((await runningMigrations(view.primaries)).length > 0)
      throw new ToolError('Slots are being migrated. Restore when that has ended.');
    await checkFiles(context, backup, options);
    return Deployment.use({ address: seed, access }, async (target) => {
      const file = backup.contents().filter(({ kind }) => kind !== 'library' || !options.skipFunctions);
      const transfer = await planRestore(
        file,
        target,
        { ...policyOf(options), engineRemedy: SKIP_FUNCTIONS },
        report,
      );
      const repeated = [...transfer.plan.libraries]
        .map(libraryName)
        .find((name, i, all) => all.indexOf(name) < i);
      if (repeated !== undefined)
        throw new ToolError(
          `The backup has several versions of function library '${repeated}'. ${SKIP_FUNCTIONS}\nNothing was written.`,
        );
      if (context.dryRun) return true;
      const { isVerified, isReplicated } = await runUntilSignal(transfer, {
        advise: () => 'The restore is incomplete. Run it again to continue.',
        patienceMs: context.waitMs,
      });
      report.ok(
        `${describeContents(transfer.plan)} restored${isVerified && isReplicated ? ' and verified' : ''}.`,
      );
      return true;
    });
  });
}

/** @throws ToolError if keys would be left out, and no option allows that */
async function checkFiles({ report }: Context, backup: Backup, options: RestoreOptions): Promise<void> {
  const obstacles: string[] = [];
  const note = (isAllowed: boolean | undefined, problem: string, remedy: string): void => {
    if (isAllowed) report.warning(problem);
    else obstacles.push(`${problem} ${remedy}`);
  };
  if (backup.gaps.length > 0)
    note(
      options.allowIncomplete,
      `The backup is incomplete. ${backup.gaps.join(' ')}`,
      '--allow-incomplete restores what it has.',
    );
  report.step(`Reading ${counted(backup.files.length, 'file')}`);
  const progress = report.progress(backup.files.length, 'files');
  const strays = await backup.index(() => progress.advance(1)).finally(() => progress.end());
  if (strays.length > 0)
    note(
      options.skipStrayKeys,
      `Keys saved only by a node that did not own their slot: ${strays.length}, such as ${describeKey(strays[0]!)}.`,
      'Clients could not see them. --skip-stray-keys leaves them out.',
    );
  if (obstacles.length > 0) throw new ToolError([...obstacles, 'Nothing was written.'].join('\n'));
}
