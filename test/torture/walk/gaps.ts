/**
 * A failed fsync drops bytes in the middle of an increment. If the power fails before the rewrite that repairs it, the server
 * refuses to start, and docs/guarantees.md tells the operator to cut the AOF at the gap. Every promised write must precede it.
 */
import { existsSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Gaps } from '../../support/faulty-disk.js';

/** Returns the name of the increment that was cut, if any. */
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
