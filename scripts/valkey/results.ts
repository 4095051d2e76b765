/** Reads the output of Valkey's Tcl harness. */

export interface UnitResult {
  passed: number;
  /** The harness's message for each failure. */
  failures: string[];
  /** Cases left out by the skip list, and cases or groups left out by the suite's own tags. */
  excluded: string[];
}

/** A run that stops early or exits badly is a failure even if no case failed. `exitCode` is null after a signal. */
export function parseResults(output: string, exitCode: number | null): UnitResult {
  const result: UnitResult = { passed: 0, failures: [], excluded: [] };
  // The summary repeats every failure.
  const [body = '', summary] = output.split(/^ +The End$/m);
  for (const record of body.split(/^(?=\[)/m)) {
    const [, status, name = ''] = /^\[(\w+)\]: ?(.*)/.exec(record) ?? [];
    if (status === 'ok') result.passed++;
    else if (status === 'skip' || status === 'ignore') result.excluded.push(name);
    else if (status === 'err' || status === 'exception' || status === 'TIMEOUT') {
      result.failures.push(record.trim().split('\n', 6).join('\n'));
    }
  }
  if (summary === undefined || (exitCode !== 0 && result.failures.length === 0)) {
    const reason = exitCode === null ? 'killed, or over the time limit' : `exit code ${exitCode}`;
    result.failures.push(`[exception]: the harness did not finish normally (${reason})`);
  }
  return result;
}
