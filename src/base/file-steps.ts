/**
 * Runs a write to a file with its fsyncs on this thread, or on another. All else stays on this thread, so a write that was
 * cancelled can never land on top of a later one.
 */
import { fdatasync, fdatasyncSync, fsync, fsyncSync } from 'node:fs';

/** Yields each descriptor to sync. A failure of that is thrown into it. */
export type FileSteps<Result> = Generator<{ readonly fd: number; readonly dataOnly?: true }, Result, void>;

/** Drops the remaining steps and the result. The steps so far stay in effect. */
export type Cancel = () => void;

export function runNow<Result>(steps: FileSteps<Result>): Result {
  let step = steps.next();
  while (!step.done) {
    let failure: unknown = null;
    try {
      (step.value.dataOnly ? fdatasyncSync : fsyncSync)(step.value.fd);
    } catch (error) {
      failure = error;
    }
    step = failure === null ? steps.next() : steps.throw(failure);
  }
  return step.value;
}

/** Neither `steps` nor `done` may throw. `done` is called at once if the steps end before an fsync. */
export function runInBackground<Result>(steps: FileSteps<Result>, done: (result: Result) => void): Cancel {
  let isCancelled = false;
  const proceed = (failure: Error | null): void => {
    if (isCancelled) {
      // This closes the descriptor, which had to outlast its fsync.
      steps.return(undefined as Result);
      return;
    }
    const step = failure === null ? steps.next() : steps.throw(failure);
    if (step.done) done(step.value);
    else (step.value.dataOnly ? fdatasync : fsync)(step.value.fd, proceed);
  };
  proceed(null);
  return () => {
    isCancelled = true;
  };
}
