/** Finds disk space for loading the backup of a server that had a tier. */

import { accessSync, constants, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, resolve } from 'node:path';
import { readManifest } from '../../backup/archive/chain-reader.js';
import { type RecordedTier, recordedTier } from '../../backup/archive/tier-settings.js';
import type { Piece } from '../../backup/archive/timeline.js';
import type { Store } from '../../backup/store/store.js';
import { errorCode } from '../../base/errno.js';
import { ToolError } from '../../client/errors.js';
import { megabytes } from '../../client/room.js';
import { MIN_TIER_SIZE } from '../../config/tier.js';
import { IN_MEMORY } from '../../server/tier.js';
import { isUndoCopy } from '../../transfer/save/shard-copy.js';
import type { Report } from '../report.js';

const DISK_TMPDIR = '/var/tmp';
/** Values fill half of a tier's file, so the rest of the free space holds an RDB file of them. */
const USABLE_SHARE = 2 / 3;
const MERGE_MARGIN = 1.25;
/** For the batch that is being written. */
const MERGE_BUFFER_BYTES = 16 << 20;

/** What a server took for the data that it has loaded. */
export interface Footprint {
  readonly memory: number;
  readonly coldBytes: number;
}

interface Placement {
  readonly scratch: string;
  /** The option --tier-dir. */
  readonly tierDir: string | undefined;
  readonly report: Report;
}

/** 0 unless this is a writable directory, on a file system of another type than the `excluded` ones. */
function freeSpace(directory: string, excluded: readonly number[] = []): number {
  try {
    accessSync(`${directory}/.`, constants.W_OK);
    const { type, bavail, bsize } = statfsSync(directory);
    return excluded.includes(type) ? 0 : bavail * bsize;
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return 0;
  }
}

const freeDiskSpace = (directory: string): number => freeSpace(directory, IN_MEMORY);

/** The place for temporary files. The default is often in memory, which cannot hold the data of a tier. */
export async function temporaryParent(store: Store, pieces: readonly Piece[]): Promise<string> {
  // An undo copy is often elsewhere because the default is read-only or too small.
  const besideCopy = dirname(store.location);
  if (isUndoCopy(pieces[0]!.chain) && freeSpace(besideCopy) > 2 * freeSpace(tmpdir())) return besideCopy;
  if (process.env.TMPDIR || freeDiskSpace(tmpdir()) > 0) return tmpdir();
  for (const { chain } of pieces) {
    const tier = recordedTier(await readManifest(store, chain.name));
    if (tier) return [DISK_TMPDIR, tier.directory].find((path) => freeDiskSpace(path) > 0) ?? tmpdir();
  }
  return tmpdir();
}

/** The wanted tier in the first directory that has room for it, or else the largest that fits anywhere. */
export function placeTier(
  wanted: RecordedTier,
  { scratch, tierDir, report }: Placement,
): RecordedTier | null {
  if (tierDir === '') return null;
  if (tierDir !== undefined && freeDiskSpace(tierDir) === 0)
    throw new ToolError(`--tier-dir ${tierDir} is not a writable directory on a disk.`);
  const candidates = tierDir === undefined ? [wanted.directory, scratch, DISK_TMPDIR] : [resolve(tierDir)];
  const { directory, size } = candidates
    .map((path) => ({
      directory: path,
      size: Math.min(wanted.size, Math.floor(freeDiskSpace(path) * USABLE_SHARE)),
    }))
    .reduce((best, next) => (next.size > best.size ? next : best));
  if (size < wanted.size)
    report.warning(
      `There is no room for a tier of ${megabytes(wanted.size)}, so more of the data may stay in memory. Free some space, or choose a disk with --tier-dir.`,
    );
  if (size < MIN_TIER_SIZE) return null;
  report.line(`Using ${megabytes(size)} in ${directory} as a tier.`);
  return { ...wanted, directory, size };
}

/** A tier for the data of several servers. Unlike a load, the writes that merge them are refused at maxmemory. */
export function placeMergedTier(
  { directory }: RecordedTier,
  footprints: readonly Footprint[],
  placement: Placement,
): RecordedTier | null {
  const total = (field: keyof Footprint) =>
    Math.ceil(MERGE_MARGIN * footprints.reduce((sum, footprint) => sum + footprint[field], 0));
  const [coldBytes, maxmemory] = [total('coldBytes'), total('memory') + MERGE_BUFFER_BYTES];
  if (coldBytes === 0) return null;
  const size = Math.max(MIN_TIER_SIZE, 2 * coldBytes);
  const tier = placeTier({ directory, size, maxmemory }, placement);
  return tier && { ...tier, maxmemory: maxmemory + Math.ceil((size - tier.size) / 2) };
}
