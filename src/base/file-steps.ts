/**
 * Runs a write to a file with its fsyncs and renames on this thread, or on another. All else stays on this thread, so a write
 * that was cancelled can never land on top of a later one.
 */
import { fdatasync, fdatasyncSync, fsync, fsyncSync, rename, renameSync, unlinkSync } from 'node:fs';
import { errorCode } from './errno.js';

type FileStep =
  | { readonly fd: number; readonly dataOnly?: true }
  /** `from` is a temporary file. No other may get its name while isBeingRenamed(). */
  | { readonly from: Buffer; readonly to: Buffer };

/** Yields each descriptor to sync and each rename. A failure of that is thrown into it. */
export type FileSteps<Result> = Generator<FileStep, Result, void>;

/** Drops the remaining steps and the result. The steps so far stay in effect. */
export type Cancel = () => void;

const renaming = new Set<string>();

export const isBeingRenamed = (path: Buffer): boolean => renaming.has(path.toString('latin1'));

export function runNow<Result>(steps: FileSteps<Result>): Result {
  let next = steps.next();
  while (!next.done) {
    const step = next.value;
    let failure: unknown = null;
    try {
      if ('from' in step) renameSync(step.from, step.to);
      else (step.dataOnly ? fdatasyncSync : fsyncSync)(step.fd);
    } catch (error) {
      failure = error;
    }
    next = failure === null ? steps.next() : steps.throw(failure);
  }
  return next.value;
}

/** Makes a rename that another thread has begun fail, unless it has taken place. Returns whether it has. */
function settleRename(from: Buffer): boolean {
  try {
    unlinkSync(from);
    return false;
  } catch (error) {
    return errorCode(error) === 'ENOENT';
  }
}

/** Neither `steps` nor `done` may throw. `done` is called at once if the steps end before an fsync. */
export function runInBackground<Result>(steps: FileSteps<Result>, done: (result: Result) => void): Cancel {
  let isCancelled = false;
  let renamed: Buffer | null = null;
  const proceed = (failure: Error | null): void => {
    if (renamed !== null) renaming.delete(renamed.toString('latin1'));
    renamed = null;
    if (isCancelled) {
      // This closes the descriptor, which had to outlast its fsync.
      steps.return(undefined as Result);
      return;
    }
    const { done: hasEnded, value: step } = failure === null ? steps.next() : steps.throw(failure);
    if (hasEnded) {
      done(step);
    } else if ('from' in step) {
      renamed = step.from;
      renaming.add(renamed.toString('latin1'));
      rename(step.from, step.to, proceed);
    } else {
      (step.dataOnly ? fdatasync : fsync)(step.fd, proceed);
    }
  };
  proceed(null);
  return () => {
    if (renamed !== null && !isCancelled) {
      // The steps note a rename that has taken place.
      if (settleRename(renamed)) steps.next();
      steps.return(undefined as Result);
    }
    isCancelled = true;
  };
}
