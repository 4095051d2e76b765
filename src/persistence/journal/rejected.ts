/** Keeps a journal that the start has not replayed to its end in `unloaded/`, before a save deletes it. */
import { dirname } from 'node:path';
import { toUtf8 } from '../../base/bytes.js';
import type { Log } from '../../base/log.js';
import { keepUnloaded, UNLOADED } from '../unloaded-files.js';
import { measureSpace } from './journal-files.js';
import { segmentName, segmentPaths } from './segment-files.js';

export class RejectedJournal {
  /** The snapshot whose journal waits for this server to get the lock. */
  #snapshot: string | null = null;

  constructor(
    private readonly log: Log,
    private readonly holdsLock: (snapshot: string) => boolean,
  ) {}

  /** None of its writes are loaded. */
  keepWhole(snapshot: string): void {
    this.#snapshot = snapshot;
    this.setAside();
  }

  /** The writes before the damage in the segments with these IDs are loaded. */
  keepDamaged(snapshot: string, ids: readonly string[]): void {
    const names = ids.map((id) => toUtf8(segmentName(snapshot, id)));
    this.log.warning(
      `WARNING: The journal is damaged or missing in ${names.join(' and ')}, so the writes after that place are lost. ` +
        `Its files will be kept in ${UNLOADED}/.`,
    );
    // The valid writes are loaded, so a copy of the snapshot must not take the room of the next one.
    const space = measureSpace(snapshot, 0);
    const files = { linked: segmentPaths(snapshot), ...(space.free > 3 * space.snapshot && { snapshot }) };
    if (this.holdsLock(snapshot)) keepUnloaded(dirname(snapshot), files, this.log);
    else this.#snapshot = snapshot;
  }

  /** Does nothing without the snapshot's lock. */
  setAside(): void {
    const snapshot = this.#snapshot;
    if (snapshot === null || !this.holdsLock(snapshot)) return;
    this.#snapshot = null;
    keepUnloaded(dirname(snapshot), { snapshot, moved: segmentPaths(snapshot) }, this.log);
  }
}
