/**
 * Keeps the RDB file of an import through a flush. FLUSHALL makes a server with save points, and each such replica, save its
 * empty data set over its own file. A container's paths do not show whether that is the file being imported.
 */
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { fromUtf8 } from '../../base/bytes.js';
import { errorCode, strerror } from '../../base/errno.js';
import { syncDirectory } from '../../base/sync-directory.js';
import { ToolError } from '../../client/errors.js';
import type { Report } from '../cluster/screen.js';
import type { Deployment, Shard } from '../import/deployment.js';
import type { RdbFile } from '../import/rdb-file.js';
import { announce } from './announce.js';
import type { UndoOptions } from './options.js';

/** A setting that the server does not tell counts as a risk, and so do a replica's. */
async function flushMaySave(shard: Shard, name: string): Promise<boolean> {
  if (Number((await shard.info('replication')).connected_slaves) > 0) return true;
  if ((await shard.setting('save')) === '') return false;
  return [undefined, fromUtf8(name)].includes(await shard.setting('dbfilename'));
}

export class SourceCopy {
  private constructor(
    private readonly file: RdbFile,
    private readonly path: string,
  ) {}

  /**
   * Prints the copy's path. Null if the file is not at risk. As for the undo copy, a failure is only a warning without
   * --undo-dir. @throws ToolError
   */
  static async saveIfAtRisk(
    file: RdbFile,
    target: Deployment,
    { undo, undoDir }: UndoOptions,
    report: Report,
    signal: AbortSignal,
  ): Promise<SourceCopy | null> {
    if (undo === false) return null;
    const name = basename(file.isInPlace() ? realpathSync(file.path) : file.path);
    if (!(await target.each((shard) => flushMaySave(shard, name))).includes(true)) return null;
    const parent = resolve(undoDir ?? tmpdir());
    let copy: SourceCopy | undefined;
    try {
      mkdirSync(parent, { recursive: true, mode: 0o700 });
      copy = new SourceCopy(file, join(mkdtempSync(join(parent, 'kvasir-source-')), name));
      await file.saveAs(copy.path, signal);
      for (const directory of [dirname(copy.path), parent]) syncDirectory(Buffer.from(directory));
      await announce(report, copy.advice, undoDir !== undefined);
    } catch (error) {
      copy?.remove();
      if (signal.aborted) throw new ToolError('Interrupted.');
      if (errorCode(error) === undefined) throw error;
      const reason = `Cannot copy ${file.path} to ${parent}: ${strerror(error)}. The flush may empty that file if the target or a replica saves to it.`;
      if (undoDir !== undefined) throw new ToolError(reason);
      report.warning(`${reason}\nGoing on without that copy. With --undo-dir, the tool would stop here.`);
      return null;
    }
    return copy;
  }

  get advice(): string {
    return `The flush may empty ${this.file.path} if the target or a replica saves to it. To repeat the import, use its copy: ${this.path}`;
  }

  /** After a success. The copy stays if it is the only one, because it also has what the import has skipped. */
  release(report: Report): void {
    if (this.file.isInPlace()) this.remove();
    else report.warning(`${this.file.path} has been replaced. The file that was imported is ${this.path}`);
  }

  remove(): void {
    rmSync(dirname(this.path), { recursive: true, force: true });
  }
}
