/** Measures, syncs and deletes the files of a journal. A failure is logged or returned. Paths are latin1 bytes. */
import { statfsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { toPath, toUtf8 } from '../../base/bytes.js';
import { errorCode, ifAccessible, strerror } from '../../base/errno.js';
import type { Log } from '../../base/log.js';
import { syncDirectory, syncFile } from '../../base/sync-directory.js';
import { NEW_FILE_MODE } from '../../base/text-file.js';
import { joinPath } from '../../config/directory.js';
import type { SegmentOptions } from '../../native/journal.js';
import { namesIn, sizeOf } from '../file-contents.js';
import { fingerprintOf } from '../file-marks.js';
import { removeFile } from '../remove-file.js';
import { lacksRoom, type Space } from './space.js';

export function measureSpace(snapshot: string, journal: number): Space {
  const dir = dirname(snapshot);
  const disk = ifAccessible(() => statfsSync(toPath(dir)));
  // Some file systems, such as those over an object store, report no size.
  const free = disk?.blocks ? disk.bavail * disk.bsize : Infinity;
  const space = { free, snapshot: sizeOf(snapshot) ?? 0, journal };
  if (!lacksRoom(space)) return space;
  const unfinished = namesIn(dir).filter((name) => /^temp-.*\.rdb$/.test(name));
  return { ...space, free: unfinished.reduce((sum, name) => sum + (sizeOf(joinPath(dir, name)) ?? 0), free) };
}

/** A segment is as private as its snapshot, and other accounts cannot read it. */
export function accessLike(snapshot: string): Pick<SegmentOptions, 'owner' | 'group' | 'mode'> {
  const stats = ifAccessible(() => statSync(toPath(snapshot)));
  return stats === undefined
    ? { owner: process.geteuid!(), group: process.getegid!(), mode: NEW_FILE_MODE & ~process.umask() }
    : { owner: stats.uid, group: stats.gid, mode: 0o600 | (stats.mode & 0o060) };
}

/** Syncs the files and then their directory. Returns whether all of that has succeeded. */
export function syncFiles(dir: string, paths: readonly string[]): boolean {
  const sync = () => {
    for (const path of paths) syncFile(toPath(path));
    syncDirectory(toPath(dir));
    return true;
  };
  return ifAccessible(sync) ?? false;
}

export function deleteFiles(paths: readonly string[], log: Log): void {
  for (const path of paths) {
    try {
      removeFile(toPath(path));
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') log.warning(`Can't remove ${toUtf8(path)}: ${strerror(error)}`);
    }
  }
}

/** Tells whether a file still has the contents that it had. It reads the file only after its size or time has changed. */
export class WatchedFile {
  #stamp: string | undefined;
  readonly #fingerprint: string | undefined;

  constructor(readonly path: string) {
    this.#stamp = this.#readStamp();
    this.#fingerprint = ifAccessible(() => fingerprintOf([toPath(path)]));
  }

  get hasChanged(): boolean {
    const stamp = this.#readStamp();
    if (stamp === this.#stamp) return false;
    if (ifAccessible(() => fingerprintOf([toPath(this.path)])) !== this.#fingerprint) return true;
    this.#stamp = stamp;
    return false;
  }

  #readStamp(): string | undefined {
    const stats = ifAccessible(() => statSync(toPath(this.path)));
    return stats && `${stats.ino} ${stats.size} ${stats.mtimeMs}`;
  }
}
