/** Says how to continue a restore to a running target. The same command may by then select other data. */

import { formatTime } from '../../backup/archive/manifest.js';
import type { Piece } from '../../backup/archive/timeline.js';
import { flushedDatabases, type SelectOptions } from './select.js';

/** @param isOwnBackup the target writes this backup, whose newest data will be those of the unfinished restore */
export function howToContinue(
  pieces: readonly Piece[],
  { at, beforeFlush, flush, db }: SelectOptions & { readonly flush?: boolean },
  { isOwnBackup, isFlushed }: { isOwnBackup: boolean; isFlushed: boolean },
): string {
  const changes: string[] = [];
  if (isOwnBackup || beforeFlush || (at ?? 'latest') !== 'latest')
    changes.push(` with --at ${formatTime(secondOf(pieces))}`);
  const needsFlush = flush && beforeFlush && !db && pieces.some((piece) => flushedDatabases(piece) !== null);
  if (flush && isFlushed && !needsFlush) changes.push(' without --flush');
  const note = needsFlush ? ' Only --flush restores all databases, and it empties the target again.' : '';
  return `Run it again${changes.join(' and')} to continue.${note}`;
}

/** The last second that all logs have reached, or else the first after all snapshots. */
function secondOf(pieces: readonly Piece[]): number {
  const seconds = (some: readonly Piece[]): number[] => some.map(({ time }) => Math.floor(time / 1000));
  const logs = pieces.filter(({ chain }) => chain.snapshotIntervalMs === null);
  return 1000 * (logs.length > 0 ? Math.min(...seconds(logs)) : Math.max(...seconds(pieces)) + 1);
}
