// Whole databases (`first-whole-database`). Each has its own channels, and in a cluster all its keys are in one slot.
// native/core/base/hashing/whole_databases.h is the same rule for C++.

import type { Fields } from './info-text.js';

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

/** The databases of a cluster node: `cluster-databases` and `first-whole-database`. */
export interface DatabaseLayout {
  readonly count: number;
  readonly firstWhole: number;
}

export const hasWholeDatabases = (layout: DatabaseLayout | undefined): boolean =>
  layout !== undefined && layout.firstWhole !== NO_WHOLE_DATABASE;

/** The whole database whose keys are in the slot, or null. */
export function wholeDatabaseIn({ count, firstWhole }: DatabaseLayout, slot: number): number | null {
  // Reversing the bits again gives the number back.
  const db = slotOfWholeDatabase(slot);
  return db < count && isWholeDatabase(firstWhole, db) ? db : null;
}

/** The whole databases whose slots are wanted, in ascending order. */
export function wholeDatabasesWhere(layout: DatabaseLayout, isWanted: (slot: number) => boolean): number[] {
  const numbers: number[] = [];
  for (let db = layout.firstWhole; hasWholeDatabases(layout) && db < layout.count; db++)
    if (isWanted(slotOfWholeDatabase(db))) numbers.push(db);
  return numbers;
}

/** The first database that both have, and that is whole in only one of them. Null if there is none. */
export function firstDisputedDatabase(a: DatabaseLayout, b: DatabaseLayout): number | null {
  const common = Math.min(a.count, b.count);
  const [x, y] = [a, b].map((one) => (hasWholeDatabases(one) ? Math.min(one.firstWhole, common) : common));
  return x === y ? null : Math.min(x!, y!);
}

/** From INFO cluster. Null unless the server is a cluster node with whole databases. */
export function wholeLayoutOf(info: Fields): DatabaseLayout | null {
  const { cluster_enabled, cluster_databases, cluster_first_whole_database } = info;
  if (cluster_enabled !== '1' || cluster_first_whole_database === undefined) return null;
  return { count: Number(cluster_databases), firstWhole: Number(cluster_first_whole_database) };
}

/** That of the node with the most databases. Null if no node reports whole ones. */
export function largestWholeLayout(infos: readonly Fields[]): DatabaseLayout | null {
  return infos.flatMap((info) => wholeLayoutOf(info) ?? []).sort((a, b) => b.count - a.count)[0] ?? null;
}

/** Turns the error with which a cluster node names the owner of a whole database into a MOVED. Other errors stay as they are. */
export function asRedirection(message: string): string {
  const [, db, endpoint] = /^ERR Database (\d+) is on the node (\S+)\. /.exec(message) ?? [];
  return endpoint === undefined ? message : `MOVED ${slotOfWholeDatabase(Number(db))} ${endpoint}`;
}
