/** The ID under which a standalone server archives. It lasts as long as the server's directory. */
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { toPath, toUtf8 } from '../base/bytes.js';
import { errorCode, strerror } from '../base/errno.js';
import type { Config } from '../config/config.js';
import { joinPath } from '../config/directory.js';
import { sha256 } from './archive/manifest.js';
import { BackupError } from './store/store.js';

export const SERVER_ID_FILE = 'backup-id';

/** Paths are part of the ID, so that a copy of the directory, or a second server in it, has another. @throws BackupError */
export function serverId(config: Config): string {
  const path = joinPath(config.directory.path, SERVER_ID_FILE);
  const names = (['dbfilename', 'appenddirname', 'appendfilename'] as const).map((name) => config.str(name));
  try {
    return sha256(JSON.stringify([readSeed(toPath(path)), path, ...names])).slice(0, 40);
  } catch (error) {
    throw new BackupError(`Cannot store ${toUtf8(path)}: ${strerror(error)}`);
  }
}

function readSeed(path: Buffer): string {
  try {
    const seed = readFileSync(path, 'latin1');
    if (seed !== '') return seed;
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error;
  }
  const seed = `${randomBytes(20).toString('hex')}\n`;
  writeFileSync(path, seed, { mode: 0o600, flush: true });
  return seed;
}
