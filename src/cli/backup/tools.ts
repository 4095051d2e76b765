/** The subcommands of `kvasir backup`. They include a server, so they are a bundle of their own, which other tools do not load. */

import { BackupError } from '../../backup/store/store.js';
import { strerror } from '../../base/errno.js';
import { ToolError } from '../../client/errors.js';
import { processScreen, Report } from '../report.js';
import { type ListOptions, list } from './list.js';
import { backUpNow, type NowOptions } from './now.js';
import { type RestoreOptions, restore } from './restore.js';
import { type VerifyOptions, verify } from './verify.js';

export const runList = (source: string, options: ListOptions): Promise<void> =>
  run((report) => list(source, options, report));

export const runNow = (server: string, options: NowOptions): Promise<void> =>
  run((report) => backUpNow(server, options, report));

export const runVerify = (source: string, options: VerifyOptions): Promise<void> =>
  run((report) => verify(source, options, report));

export const runRestore = (
  source: string,
  target: string | undefined,
  options: RestoreOptions,
): Promise<void> => run((report) => restore(source, target, options, report));

async function run(work: (report: Report) => Promise<void>): Promise<void> {
  try {
    await work(new Report(processScreen));
  } catch (error) {
    const { message, syscall, path = 'a file' } = error as NodeJS.ErrnoException;
    if (error instanceof ToolError || error instanceof BackupError) processScreen.err(`${message}\n`);
    else if (syscall !== undefined) processScreen.err(`Cannot use ${path}: ${strerror(error)}\n`);
    else throw error;
    process.exitCode = 1;
  }
}
