/**
 * Keeps the data files that a start has not loaded, before a save or a rewrite replaces them. A server can start in the new
 * folder, because the files have the same names there. Paths are latin1 bytes.
 */
import { constants, copyFileSync, linkSync, mkdirSync, renameSync } from 'node:fs';
import { dirname, relative } from 'node:path';
import { toPath, toUtf8 } from '../base/bytes.js';
import { ifAccessible, strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { syncDirectory, syncFile } from '../base/sync-directory.js';
import { joinPath } from '../config/directory.js';
import { sizeOf } from './file-contents.js';

export const UNLOADED = 'unloaded';

export interface UnloadedFiles {
  /** It is copied, because an operator's `cp` to the snapshot would write through a hard link. */
  readonly snapshot?: string;
  readonly linked?: readonly string[];
  readonly moved?: readonly string[];
}

type Transfer = (from: Buffer, to: Buffer) => void;

const copy: Transfer = (from, to) =>
  copyFileSync(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE);

/** A file system may have no hard links, and a disk no room for a copy. */
function either(first: Transfer, second: Transfer): Transfer {
  return (from, to) => {
    try {
      first(from, to);
    } catch {
      second(from, to);
    }
  };
}

/** Returns false after a failure, which is logged. */
export function keepUnloaded(dir: string, files: UnloadedFiles, log: Log): boolean {
  const parent = joinPath(dir, UNLOADED);
  const folder = joinPath(parent, new Date().toISOString().replaceAll(/[-:]/g, ''));
  const directories = new Set([dir, parent, folder]);
  const keep = (paths: readonly string[], transfer: Transfer): void => {
    for (const path of paths.filter((each) => sizeOf(each) !== undefined)) {
      const kept = joinPath(folder, relative(dir, path));
      mkdirSync(toPath(dirname(kept)), { recursive: true, mode: 0o750 });
      transfer(toPath(path), toPath(kept));
      directories.add(dirname(kept));
    }
  };
  const { snapshot, linked = [], moved = [] } = files;
  try {
    keep(moved, renameSync);
    keep(linked, either(linkSync, copy));
    keep(snapshot === undefined ? [] : [snapshot], either(copySynced, linkSync));
    for (const directory of directories) syncDirectory(toPath(directory));
    log.notice(`The data that were not loaded are kept in ${toUtf8(folder)}`);
    return true;
  } catch (error) {
    log.warning(`Can't keep the data that were not loaded in ${toUtf8(folder)}: ${strerror(error)}`);
    // Under another name, no later save deletes them.
    for (const path of moved) ifAccessible(() => renameSync(toPath(path), toPath(`${path}.${UNLOADED}`)));
    return false;
  }
}

function copySynced(from: Buffer, to: Buffer): void {
  copy(from, to);
  syncFile(to);
}
