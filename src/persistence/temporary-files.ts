/**
 * Removes the temporary files that killed servers have left.
 *
 * A server keeps each temporary file open until it has renamed or removed it, so one that no process has open is abandoned.
 * The kernel knows that also of processes in other containers, of which the pid in the file's name says nothing.
 */
import { close, closeSync, constants, fstatSync, openSync } from 'node:fs';
import { toPath, toUtf8 } from '../base/bytes.js';
import { errorCode, ifAccessible, strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { NEW_FILE_MODE } from '../base/text-file.js';
import type { Config } from '../config/config.js';
import { joinPath } from '../config/directory.js';
import { openAddon } from '../native/addon.js';
import { placeOf, recordName } from './choice/facts.js';
import { namesIn } from './file-contents.js';
import { removeFile } from './remove-file.js';

/** A result of tempTagFor(): a pid, that of an embedded server or a container's hash, then perhaps the target's hash. */
const TAG = '(\\d{1,7}|(\\d{1,7}-)?[0-9a-f]{8})(-[0-9a-f]{12})?';
const TEMPORARY_NAMES = [
  `temp-(\\d{10}\\.)?${TAG}\\.rdb`,
  `temp-rewriteaof-(bg-)?${TAG}\\.aof`,
  'temp-backup-\\d{8}T\\d{6}Z-[0-9a-f]{12}\\.rdb',
  // Of nodes.conf, group.conf and the ACL file.
  '.+\\.tmp-\\d{1,7}-(\\d{13}|[0-9a-f]{8})',
];
const TEMPORARY_NAME = new RegExp(`^(${TEMPORARY_NAMES.join('|')})$`);

/** Creates the file, and keeps it open until the result is called. For a file that its writer closes before the rename. */
export function holdTemporaryFile(path: Buffer): () => void {
  let fd = -1;
  try {
    fd = openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_NONBLOCK, NEW_FILE_MODE);
  } catch {
    // The writer reports why the file cannot be opened.
  }
  return () => {
    // A file that has got its final name must be closed before it is replaced in turn. Closing any other frees its blocks.
    if (fd >= 0 && ifAccessible(() => fstatSync(fd).nlink)) ifAccessible(() => closeSync(fd));
    else if (fd >= 0) close(fd, () => {});
    fd = -1;
  };
}

export function removeAbandonedFiles(config: Config, log: Log): void {
  if (config.directory.scratch !== null) return;
  const directory = config.directory.path;
  const aof = config.str('appendfilename');
  const dataFiles = [config.str('dbfilename'), aof];
  const inAofDirectory = [`${aof}.incr`, `${aof}.manifest`, `${recordName(placeOf(config))}.new`];
  const names = [
    ...namesIn(directory).filter((name) => TEMPORARY_NAME.test(name) && !dataFiles.includes(name)),
    ...inAofDirectory.map((name) => joinPath(config.str('appenddirname'), `temp-${name}`)),
  ];
  for (const name of names) {
    const path = joinPath(directory, name);
    if (!openAddon().isFileUnused(path)) continue;
    try {
      removeFile(toPath(path));
      log.notice(`Removed the abandoned temporary file ${toUtf8(name)}`);
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') log.warning(`Can't remove ${toUtf8(name)}: ${strerror(error)}`);
    }
  }
}
