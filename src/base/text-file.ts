/** The server's small text files: configuration, ACL, nodes.conf and the AOF manifest. Paths and contents are latin1 bytes. */

import {
  closeSync,
  fchmodSync,
  fchownSync,
  openSync,
  readFileSync,
  renameSync,
  type Stats,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { fromUtf8, toPath } from './bytes.js';
import { strerror } from './errno.js';
import { type FileSteps, runNow } from './file-steps.js';
import { directorySyncSteps } from './sync-directory.js';

/** Undoes what editors add: a byte-order mark, UTF-16 (which becomes UTF-8), and lines that all end with a lone CR. */
export function normalizeText(bytes: string): string {
  let text = bytes;
  if (/^(\xff\xfe|\xfe\xff)/.test(bytes) && bytes.length % 2 === 0) {
    const units = Buffer.from(bytes, 'latin1');
    text = fromUtf8((bytes[0] === '\xfe' ? units.swap16() : units).toString('utf16le'));
  }
  if (!text.includes('\n')) text = text.replaceAll('\r', '\n');
  // Concatenated files have byte-order marks at the start of later lines too.
  return text.replace(/(^|\n)(?:\xef\xbb\xbf)+/g, '$1');
}

export function readTextFile(path: string): string {
  return normalizeText(readFileSync(toPath(path), 'latin1'));
}

/**
 * The step at which replaceTextFile() failed. If `syncDirectory` failed, the new file is in place. If another
 * step failed, the old file is.
 */
export type ReplaceStep = 'open' | 'write' | 'sync' | 'rename' | 'syncDirectory';

/** The new file gets the owner, group, mode and POSIX ACL of the old one. */
export interface KeptAccess {
  /** Removes the permissions for "other" users. The mode is 600 if there is no old file. */
  readonly secret: boolean;
  /** Copies the POSIX ACL of `path` to `fd`, using the addon. Returns false if that failed. */
  readonly copyPosixAcl: (path: string, fd: number) => boolean;
}

const WITHOUT_ACL: KeptAccess = { secret: false, copyPosixAcl: () => true };

/** Before the umask is applied. Other accounts cannot read the server's files. */
export const NEW_FILE_MODE = 0o640;

export interface ReplaceOptions {
  /** In the same directory as the file. */
  readonly temporary: string;
  /** Fail if the temporary file exists. */
  readonly exclusive?: boolean;
  /** Only the owner gets access, whatever the old file allowed. */
  readonly isPrivate?: boolean;
  /** By default the POSIX ACL is not copied. */
  readonly access?: KeptAccess;
  /**
   * Whether the rename is synced too. Otherwise a power loss may bring back the old file. The contents are
   * always synced, or a power loss could leave an empty file.
   */
  readonly sync?: boolean;
  /** No later file gets the name `temporary`, so the rename may run in the background too. */
  readonly isNameUnique?: boolean;
}

/**
 * Copies the old file's owner, group, mode and ACL, as far as the process and the file system allow. If a
 * part cannot be copied, the new file gets fewer permissions.
 */
export function copyAccess(fd: number, path: string, { uid, gid, mode }: Stats, access: KeptAccess): void {
  const succeeds = (change: () => void): boolean => {
    try {
      change();
      return true;
    } catch {
      return false;
    }
  };
  const sameGroup = succeeds(() => fchownSync(fd, uid, gid)) || succeeds(() => fchownSync(fd, -1, gid));
  // With a POSIX ACL, the group bits of the mode are the upper limit for every named user and group.
  const groupBits = sameGroup && access.copyPosixAcl(path, fd) ? 0o070 : 0;
  succeeds(() => fchmodSync(fd, mode & (0o700 | groupBits | (access.secret ? 0 : 0o007))));
}

export interface ReplaceFailure {
  readonly step: ReplaceStep;
  /** The text of errno. */
  readonly reason: string;
}

/** Replaces a file atomically. Returns the failure, or null. Never throws. */
export function replaceTextFile(
  path: string,
  text: string | Buffer,
  options: ReplaceOptions,
): ReplaceFailure | null {
  return runNow(replaceSteps(path, text, options));
}

/** The steps of replaceTextFile(), which can also run in the background. */
export function* replaceSteps(
  path: string,
  text: string | Buffer,
  {
    temporary,
    exclusive = false,
    isPrivate = false,
    access = WITHOUT_ACL,
    sync = true,
    isNameUnique = false,
  }: ReplaceOptions,
): FileSteps<ReplaceFailure | null> {
  let step: ReplaceStep = 'open';
  try {
    const old = isPrivate ? undefined : statSync(toPath(path), { throwIfNoEntry: false });
    const initialMode = old || isPrivate || access.secret ? 0o600 : NEW_FILE_MODE;
    const fd = openSync(toPath(temporary), exclusive ? 'wx' : 'w', initialMode);
    try {
      if (old) copyAccess(fd, path, old, access);
      step = 'write';
      writeFileSync(fd, text, 'latin1');
      step = 'sync';
      yield { fd };
      // Before the close: a server that starts in this directory removes the temporary files that are not open.
      step = 'rename';
      if (isNameUnique) yield { from: toPath(temporary), to: toPath(path) };
      else renameSync(toPath(temporary), toPath(path));
      step = 'syncDirectory';
    } finally {
      closeSync(fd);
    }
    if (sync) yield* directorySyncSteps(toPath(dirname(path)));
    return null;
  } catch (error) {
    try {
      if (step !== 'open') unlinkSync(toPath(temporary));
    } catch {
      // The first error is the one to report.
    }
    return { step, reason: strerror(error) };
  }
}
