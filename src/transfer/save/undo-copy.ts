/**
 * Saves what a target holds before a transfer deletes any of it. The copy is a backup, so `kvasir backup restore` puts it back.
 * See "Undo an import or a restore" in docs/reference/import.md.
 */

import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { BackupError } from '../../backup/store/store.js';
import { counted } from '../../base/counted.js';
import { errorCode, strerror } from '../../base/errno.js';
import { shellWord } from '../../base/printable.js';
import { syncDirectory } from '../../base/sync-directory.js';
import { formatAddress } from '../../client/address.js';
import { NodeError, RefusalError, ToolError } from '../../client/errors.js';
import { megabytes } from '../../client/room.js';
import { RdbFormatError } from '../../persistence/rdb-records.js';
import { Findings, type Report } from '../report.js';
import { activityBetween, describeWrites, readActivity } from '../server/activity.js';
import type { Deployment } from '../server/deployment.js';
import { announce } from './announce.js';
import { saveShard } from './shard-copy.js';
import { watchSlots } from './slot-moves.js';

export const COPY_PREFIX = 'kvasir-undo-';

/** What a function that deletes must be given: the copy, or the user's refusal of one. */
export type Safeguard = UndoCopy | 'no-undo';

/** The replies of a node that is failing over, moving a slot or busy. The next run can save its data. */
const PASSING_REFUSAL = /^(MOVED|ASK|TRYAGAIN|CLUSTERDOWN|MASTERDOWN|REDIRECT|READONLY|LOADING|BUSY)$/;

export interface SaveOptions {
  /** The directory in which the copy gets one of its own. */
  readonly undoDir?: string | undefined;
  readonly signal: AbortSignal;
  /** The target's counter when the tool connected. Its requests can make a full cache evict. */
  readonly evictionsAtStart: number;
  /** Puts the source's file into the copy's directory. Returns its path there, or nothing for a server. */
  readonly saveSource: (directory: string) => Promise<string> | undefined;
}

export class UndoCopy {
  private constructor(
    readonly directory: string,
    /** Says where the copy is, and ends with the command that restores it. */
    readonly advice: string,
  ) {}

  /** It prints the advice, because a tool that is killed can print nothing later. @throws ToolError */
  static async save(target: Deployment, report: Report, options: SaveOptions): Promise<UndoCopy> {
    report.step("Saving the target's data");
    const requireUnmovedSlots = await watchSlots(target);
    const parent = resolve(options.undoDir ?? tmpdir());
    let directory: string | undefined;
    // Until a copy is whole and named, nothing relies on it.
    const removePart = (): void => void (directory && rmSync(directory, { recursive: true, force: true }));
    process.on('exit', removePart);
    try {
      let advice: string;
      try {
        mkdirSync(parent, { recursive: true, mode: 0o700 });
        directory = mkdtempSync(join(parent, COPY_PREFIX));
        advice = await writeCopy(target, directory, report, options);
      } catch (error) {
        options.signal.throwIfAborted();
        // A slot that moves also fails a copy by SCAN. That is no reason to go on without a copy.
        if (!target.isLost) await requireUnmovedSlots();
        throw explainFailure(error, parent);
      }
      // The copy has only the slots that each primary owned when the tool connected.
      await requireUnmovedSlots();
      await announce(report, advice);
      return new UndoCopy(directory, advice);
    } catch (error) {
      removePart();
      throw error;
    } finally {
      process.off('exit', removePart);
    }
  }
}

function explainFailure(error: unknown, parent: string): unknown {
  const isOfDisk = errorCode(error) !== undefined;
  if (!isOfDisk && ![ToolError, BackupError, RdbFormatError].some((kind) => error instanceof kind))
    return error;
  const cause = isOfDisk ? `${parent}: ${strerror(error)}` : (error as Error).message;
  const isPassing =
    error instanceof RefusalError ? PASSING_REFUSAL.test(error.code) : error instanceof NodeError;
  const remedy = isPassing
    ? 'Try again when the target is stable.'
    : 'The copy needs room in --undo-dir or TMPDIR, and SYNC or else SCAN and DUMP. --no-undo goes on without it.';
  return new ToolError(`Cannot save the target's data: ${cause}\n${remedy}`);
}

/** Returns the copy's advice. */
async function writeCopy(
  target: Deployment,
  directory: string,
  report: Report,
  { signal, evictionsAtStart, saveSource }: SaveOptions,
): Promise<string> {
  const id = randomBytes(20).toString('hex');
  const now = target.now();
  const before = await readActivity(target);
  const saves = target.shards.map((shard) => {
    const gaps = new Findings((line) => report.warning(`The undo cannot restore this: ${line}`));
    return saveShard(shard, { target, directory, id, now, gaps, signal });
  });
  // Let every write end before a failure removes the directory.
  await Promise.allSettled(saves);
  const keys = (await Promise.all(saves)).reduce((sum, count) => sum + count);
  const after = await readActivity(target);
  const { writes, evictions } = activityBetween({ ...before, evictions: evictionsAtStart }, after);
  if (evictions > 0)
    report.warning(`The target has evicted ${counted(evictions, 'key')} meanwhile. The copy may lack those.`);
  if (writes > 0)
    report.warning(
      `Clients have made ${describeWrites(target, writes)} on the target meanwhile. The copy may lack those, and lacks all later ones.`,
    );
  const source = await saveSource(directory);
  for (const path of [directory, dirname(directory)]) syncDirectory(Buffer.from(path));
  signal.throwIfAborted();
  const { address, access } = target.endpoint;
  const url = `${access.tls ? 'rediss://' : ''}${formatAddress(address)}`;
  const db = target.confinement?.db;
  return [
    `The undo copy has ${counted(keys, 'key')}, and takes ${megabytes(directoryBytes(directory))} in ${shellWord(directory)}`,
    ...(source === undefined
      ? []
      : [`A flush can empty the source's file. It is also there, as ${shellWord(source)}`]),
    `To return ${db === undefined ? 'the whole target' : `database ${db}`} to its state before this run, which discards all later writes, run this with the target's connection options:`,
    `  kvasir backup restore ${shellWord(directory)} ${shellWord(url)}${db === undefined ? '' : ` --db ${db}`} --flush --replace`,
  ].join('\n');
}

const directoryBytes = (directory: string): number =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .map((name) => statSync(join(directory, name)))
    .reduce((sum, entry) => sum + (entry.isFile() ? entry.size : 0), 0);
