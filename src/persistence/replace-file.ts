/** Renames and removes files that may be large. The kernel is slow to free their blocks, so that happens off the event loop. */
import {
  close,
  constants,
  copyFileSync,
  linkSync,
  openSync,
  type PathLike,
  renameSync,
  unlinkSync,
} from 'node:fs';

/** As rename(2). The file that was at `to` is freed off the event loop. */
export function replaceFile(from: Buffer, to: Buffer): void {
  keepOpen(to, () => renameSync(from, to));
}

/** As unlink(2). The file is freed off the event loop. */
export function removeFile(path: Buffer): void {
  keepOpen(path, () => unlinkSync(path));
}

/** Makes a hard link, or a copy where the file system has none. */
export function linkOrCopy(from: PathLike, to: PathLike): void {
  try {
    linkSync(from, to);
  } catch {
    copyFileSync(from, to, constants.COPYFILE_EXCL);
  }
}

/** Holds the file open during `act`. The last close frees its blocks, and that close runs on a libuv thread. */
function keepOpen(path: Buffer, act: () => void): void {
  let fd = -1;
  try {
    fd = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  } catch {
    // The file is missing or cannot be opened, so `act` frees it synchronously.
  }
  try {
    act();
  } finally {
    if (fd >= 0) close(fd, () => {});
  }
}
