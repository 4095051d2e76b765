/** Checks the RDB of a full sync before it replaces the replica's own data and file. */
import { closeSync, openSync, readSync } from 'node:fs';
import { readRdbFile } from '../persistence/rdb-records.js';

const USUAL_MAGIC = 'VALKEY080';
/** The versions that `rdb-version-check strict` loads, as in is_unknown_version() of the core. */
const isKnownVersion = (version: number): boolean => version <= 17 || version === 80 || version === 81;

/** Whether the file is anything but an uncompressed RDB 80. False if it is unreadable; the load reports that. */
export function hasUnusualMagic(path: Buffer): boolean {
  return (readMagic(path) ?? USUAL_MAGIC) !== USUAL_MAGIC;
}

function readMagic(path: Buffer): string | null {
  const magic = Buffer.alloc(9);
  let fd: number | undefined;
  try {
    fd = openSync(path, 'r');
    readSync(fd, magic);
    return magic.toString('latin1');
  } catch {
    return null;
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/** Returns why the file cannot be loaded, or null. The reason may name a key. */
export async function findRefusal(
  path: Buffer,
  databases: number,
  strictVersion: boolean,
  checkLibrary: (source: string) => string | null,
  cancelled: () => boolean,
): Promise<string | null> {
  // Unlike the loader, the reader accepts unknown versions.
  const digits = /^(?:REDIS0|VALKEY)(\d{3})/.exec(readMagic(path) ?? '')?.[1];
  if (strictVersion && digits !== undefined && !isKnownVersion(Number(digits)))
    return `Can't handle RDB format version ${Number(digits)}`;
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
    // A value of an unknown type ends the check. Its refusal has the form that withoutKeyName() expects.
    return /Key '.*' in database .*/.exec(reason)?.[0] ?? reason;
  }
}

/** Removes the key name from a refusal, for hide-user-data-from-log. */
export const withoutKeyName = (refusal: string): string =>
  refusal.replace(/^Key '.*' in database/, 'A key in database');
