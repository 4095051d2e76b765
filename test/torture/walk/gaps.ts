/**
 * A failed fsync drops bytes in the middle of an incremental AOF file. If the power fails before the rewrite
 * that repairs the file, the server refuses to start, and docs/reference/guarantees.md tells the operator to truncate
 * the AOF at the gap. Every write that was guaranteed to be durable must precede the gap.
 */
import { existsSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Gaps } from '../../support/faulty-disk.js';

/** Returns the name of the incremental file that was truncated, if any. */
export function cutAofAtFirstGap(directory: string, gaps: Gaps): string | undefined {
  const manifest = join(directory, 'appendonlydir/appendonly.aof.manifest');
  if (!existsSync(manifest)) return undefined;
  const lines = readFileSync(manifest, 'latin1').split('\n');
  for (const [i, line] of lines.entries()) {
    const name = /^file (\S+) .*type i/.exec(line)?.[1];
    const offset = gaps.get(`appendonlydir/${name}`);
    if (offset === undefined) continue;
    truncateSync(join(directory, 'appendonlydir', name!), offset);
    writeFileSync(manifest, `${lines.slice(0, i + 1).join('\n')}\n`, 'latin1');
    for (const later of lines
      .slice(i + 1)
      .join('\n')
      .matchAll(/^file (\S+) .*type i/gm)) {
      rmSync(join(directory, 'appendonlydir', later[1]!), { force: true });
    }
    return name;
  }
  return undefined;
}
