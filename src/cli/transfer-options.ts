/** The options that the imports and the restores share. */

import type { Command } from 'commander';
import { ToolError } from '../client/errors.js';
import type { Policy } from '../transfer/policy.js';

export interface TransferOptions {
  readonly keepExisting?: boolean;
  readonly skipUnsupported?: boolean;
  readonly flush?: boolean;
  readonly replace?: boolean;
  /** False for --no-undo. */
  readonly undo?: boolean;
  readonly undoDir?: string;
}

export const addUndoOptions = (command: Command): Command =>
  command
    .option(
      '--undo-dir <directory>',
      "where the target's data are saved before any is deleted (default: TMPDIR)",
    )
    .option('--no-undo', 'save no copy of the data that will be deleted');

/** @throws ToolError if --undo-dir would have no effect */
export function checkUndoOptions({ flush, replace, undo, undoDir }: TransferOptions): void {
  if (undoDir === '') throw new ToolError('--undo-dir is empty.');
  if (undoDir !== undefined && (undo === false || !(flush || replace)))
    throw new ToolError('--undo-dir is for a run with --flush or --replace, and without --no-undo.');
}

export function policyOf({
  flush,
  replace,
  keepExisting,
  skipUnsupported,
  undo,
  undoDir,
}: TransferOptions): Policy {
  const onConflict = replace ? 'replace' : keepExisting ? 'keep' : 'refuse';
  return { onConflict, onUnsupported: skipUnsupported ? 'skip' : 'refuse', flush, undo, undoDir };
}
