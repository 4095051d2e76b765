import { InvalidArgumentError } from 'commander';
import { withoutControls } from '../base/printable.js';
import { ToolError } from '../client/errors.js';
import { AddonError } from '../native/load.js';

/** Runs a command. The exit code is 1 if it returns false or fails; an expected failure is printed without a stack. */
export async function runTool(
  printError: (text: string) => void,
  work: () => Promise<unknown>,
): Promise<void> {
  try {
    if ((await work()) === false) process.exitCode = 1;
  } catch (error) {
    const isSystemError = error instanceof Error && 'syscall' in error;
    const isExpected =
      error instanceof ToolError || error instanceof InvalidArgumentError || error instanceof AddonError;
    if (!(isSystemError || isExpected)) throw error;
    printError(`${withoutControls(error.message)}\n`);
    process.exitCode = 1;
  }
}
