// Whole databases (`first-whole-database`). Each has its own channels, and in a cluster all its keys are in one slot.
// native/core/base/hashing/whole_databases.h is the same rule for C++.

/** The value of `first-whole-database` with which no database is whole. */
export const NO_WHOLE_DATABASE = -1;

/** `firstWhole` is the value of `first-whole-database`. */
export function isWholeDatabase(firstWhole: number, db: number): boolean {
  return firstWhole !== NO_WHOLE_DATABASE && db >= firstWhole;
}

/** The number with its 14 bits reversed, which spreads consecutive databases evenly over ranges of slots. */
export function slotOfWholeDatabase(db: number): number {
  let slot = 0;
  for (let bit = 0; bit < 14; bit++) slot = (slot << 1) | ((db >> bit) & 1);
  return slot;
}
