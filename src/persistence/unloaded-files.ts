/** Keeps the data file that a start has passed over by a guess, before a save or a rewrite replaces it. */
import { mkdirSync } from 'node:fs';
import { dirname, relative } from 'node:path';
import { toPath, toUtf8 } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { syncDirectory } from '../base/sync-directory.js';
import { joinPath } from '../config/directory.js';
import { sizeOf } from './file-contents.js';
import { linkOrCopy } from './replace-file.js';

export const UNLOADED = 'unloaded';

/** A server can start in the new folder, because the files have the same names there. Paths are latin1 bytes. */
export function keepUnloaded(dir: string, paths: readonly string[], log: Log): void {
  const parent = joinPath(dir, UNLOADED);
  const folder = joinPath(parent, new Date().toISOString().replaceAll(/[-:]/g, ''));
  const directories = new Set([dir, parent, folder]);
  try {
    for (const path of paths.filter((each) => sizeOf(each) !== undefined)) {
      const kept = joinPath(folder, relative(dir, path));
      mkdirSync(toPath(dirname(kept)), { recursive: true, mode: 0o750 });
      linkOrCopy(toPath(path), toPath(kept));
      directories.add(dirname(kept));
    }
    for (const directory of directories) syncDirectory(toPath(directory));
    log.notice(`The data that were not loaded are kept in ${toUtf8(folder)}`);
  } catch (error) {
    log.warning(`Can't keep the data that were not loaded in ${toUtf8(folder)}: ${strerror(error)}`);
  }
}
