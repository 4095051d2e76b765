/** Tells a file of an AOF from an RDB file that stands alone. */

import { readdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { fromUtf8 } from '../../base/bytes.js';
import { ifAccessible } from '../../base/errno.js';
import { splitWords } from '../../config/quoting.js';
import { readText } from '../read-text.js';

const AOF_PART = /\.\d+\.(base|incr)\.(rdb|aof)$|\.manifest$/;

/**
 * A base file of an AOF is a valid RDB, but lacks every write since the last rewrite. One that began as a single
 * AOF keeps that file's name, so only the manifest beside it tells.
 */
export function isAofPart(path: string): boolean {
  if (AOF_PART.test(path)) return true;
  const directory = dirname(path);
  const listsFile = (manifest: string): boolean =>
    fromUtf8(ifAccessible(() => readText(join(directory, manifest))) ?? '')
      .split('\n')
      .some((line) => splitWords(line)?.slice(0, 2).join(' ') === `file ${fromUtf8(basename(path))}`);
  const names = ifAccessible(() => readdirSync(directory)) ?? [];
  return names.filter((name) => name.endsWith('.manifest')).some(listsFile);
}
