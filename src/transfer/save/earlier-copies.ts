/** Keeps repeated imports from filling TMPDIR: each one that succeeds removes the copies of those that succeeded before it. */

import { lstatSync, readdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, sep } from 'node:path';
import { ifAccessible } from '../../base/errno.js';
import { shellWord } from '../../base/printable.js';
import type { Report } from '../report.js';
import type { Deployment } from '../server/deployment.js';
import { COPY_PREFIX } from './undo-copy.js';

/** The file that a successful import leaves in its copy. It names the target. */
const MARK = 'imported-into';

/** An address alone may lead to another server next time, as a tunnel's does. */
export async function identityOf(target: Deployment): Promise<string> {
  const names = await target.each(async (shard) => `${shard.name} ${(await shard.info('server')).run_id}\n`);
  return names.sort().join('');
}

/**
 * @param own the directory of this import's copy, if that is in TMPDIR
 * @param sourcePath the imported file, which may be the one in an earlier copy
 */
export function replaceEarlierCopies(
  identity: string,
  { own, sourcePath }: { own: string | undefined; sourcePath: string | undefined },
  report: Report,
): void {
  const source = sourcePath && ifAccessible(() => realpathSync(sourcePath));
  for (const name of ifAccessible(() => readdirSync(tmpdir())) ?? []) {
    if (!name.startsWith(COPY_PREFIX)) continue;
    const directory = join(tmpdir(), name);
    ifAccessible(() => {
      const entry = lstatSync(directory);
      if (!entry.isDirectory() || entry.uid !== process.getuid?.()) return;
      if (readFileSync(join(directory, MARK), 'utf8') !== identity) return;
      if (source?.startsWith(realpathSync(directory) + sep)) return;
      rmSync(directory, { recursive: true });
      report.line(`Removed the undo copy of an earlier import: ${shellWord(directory)}`);
    });
  }
  if (own !== undefined) ifAccessible(() => writeFileSync(join(own, MARK), identity, { mode: 0o600 }));
}
