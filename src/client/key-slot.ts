import { isWholeDatabase, slotOfWholeDatabase } from '../base/whole-databases.js';
import { openAddon } from '../native/addon.js';

/** The slot of a key in a cluster whose `first-whole-database` is `firstWhole`. */
export function keySlot(firstWhole: number, db: number, key: string): number {
  return isWholeDatabase(firstWhole, db) ? slotOfWholeDatabase(db) : openAddon().hashSlot(key);
}
