/** Checks the RDB of a full sync before it replaces the replica's own data and file. */
import { closeSync, openSync, readSync } from 'node:fs';
import { readRdbFile } from '../persistence/rdb-records.js';

/** Whether the file is from Redis, has RDB version 81 or is compressed. False if it is unreadable; the load reports that. */
export function hasUnusualMagic(path: Buffer): boolean {
  const magic = Buffer.alloc(9);
  let fd: number | undefined;
  try {
    fd = openSync(path, 'r');
    readSync(fd, magic);
    return /^(REDIS|VALKEY081|VCS)/.test(magic.toString('latin1'));
  } catch {
    return false;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/** Returns why the file cannot be loaded, or null. The reason may name a key. */
export async function findRefusal(
  path: Buffer,
  databases: number,
  checkLibrary: (source: string) => string | null,
  cancelled: () => boolean,
): Promise<string | null> {
  try {
    for await (const records of readRdbFile(path, false)) {
      if (cancelled()) break;
      for (const { kind, db, data } of records) {
        if (kind === 'unsupported-key' || kind === 'unsupported-data') return data.toString('latin1');
        const problem = kind === 'library' ? checkLibrary(data.toString('latin1')) : null;
        if (problem !== null) return `Failed creating the library: ${problem}`;
        if (db >= databases) return `The primary uses database ${db}. Restart with more databases.`;
      }
    }
    return null;
  } catch (error) {
    // The first two lines hold the offset and the reason; later ones name the key.
    const reason = (error as Error).message.split('\n', 2).join(' ');
    // The reader stops at a slot import, which the loader takes over. The rest of such a file goes unchecked.
    if (reason.includes('The RDB holds an unfinished slot migration')) return null;
    // A value of an unknown type ends the check. Its refusal has the form that withoutKeyName() expects.
    return /Key '.*' in database .*/.exec(reason)?.[0] ?? reason;
  }
}

/** Removes the key name from a refusal, for hide-user-data-from-log. */
export const withoutKeyName = (refusal: string): string =>
  refusal.replace(/^Key '.*' in database/, 'A key in database');
