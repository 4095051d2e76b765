/** How much of the disk the journal may take. A save must always have the room that it would have without a journal. */

/** In bytes. */
export interface Space {
  /** What the disk has left, plus what a running save or full sync has written. */
  readonly free: number;
  readonly snapshot: number;
  readonly journal: number;
}

/** A smaller journal replays in about a second, so it is not worth a save. */
const MIN_SAVED_BYTES = 256 * 2 ** 20;
const MIN_CHECK_STEP = 64 * 2 ** 10;

/** The next snapshot may be as large as both files together. */
const margin = ({ free, snapshot, journal }: Space): number => free - snapshot - journal;

export const lacksRoom = (space: Space): boolean => margin(space) < 0;

export function isWorthSaving({ free, snapshot, journal }: Space): boolean {
  return journal > Math.max(snapshot, MIN_SAVED_BYTES) || journal > Math.max(0, free - snapshot) / 2;
}

/** The save would write over four times as much as it frees. */
export const isWastefulToSave = ({ snapshot, journal }: Space): boolean => journal * 4 < snapshot;

/** By how much the journal may grow before the space is measured again. Each of its bytes takes two from the margin. */
export function nextCheckAfter(space: Space): number {
  return Math.floor(Math.max(MIN_CHECK_STEP, Math.min(margin(space), MIN_SAVED_BYTES) / 8));
}
