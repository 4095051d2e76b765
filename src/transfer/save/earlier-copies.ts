/** Keeps repeated imports from filling TMPDIR: each one that succeeds removes the copies of those that had succeeded when it began. */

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

/** An address alone may lead to another server next time, as a tunnel's does. Each database is a target of its own. */
export async function identityOf(target: Deployment): Promise<string> {
  const names = await target.each(async (shard) => `${shard.name} ${(await shard.info('server')).run_id}\n`);
  return names.sort().join('') + (target.confinement === null ? '' : `database ${target.confinement.db}\n`);
}

/** The copies of the imports into this target that have succeeded so far. */
export function findEarlierCopies(identity: string): string[] {
  return (ifAccessible(() => readdirSync(tmpdir())) ?? [])
    .filter((name) => name.startsWith(COPY_PREFIX))
    .map((name) => join(tmpdir(), name))
    .filter((directory) =>
      ifAccessible(() => {
        const entry = lstatSync(directory);
        const isOurs = entry.isDirectory() && entry.uid === process.getuid?.();
        return isOurs && readFileSync(join(directory, MARK), 'utf8') === identity;
      }),
    );
}

/** @param sourcePath the imported file, which may be the one in an earlier copy */
export function removeCopies(
  directories: readonly string[],
  sourcePath: string | undefined,
  report: Report,
): void {
  const source = sourcePath && ifAccessible(() => realpathSync(sourcePath));
  for (const directory of directories) {
    ifAccessible(() => {
      if (source?.startsWith(realpathSync(directory) + sep)) return;
      rmSync(directory, { recursive: true });
      report.line(`Removed the undo copy of an earlier import: ${shellWord(directory)}`);
    });
  }
}

/** Lets the next import into this target remove the copy. */
export function markAsSucceeded(directory: string, identity: string): void {
  ifAccessible(() => writeFileSync(join(directory, MARK), identity, { mode: 0o600 }));
}
