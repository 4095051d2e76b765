/**
 * Saves what a target holds before an import or a restore deletes any of it. The copy is a backup, so `kvasir backup restore`
 * puts it back. See docs/reference/undo.md.
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { BackupError } from '../../backup/store/store.js';
import { errorCode, strerror } from '../../base/errno.js';
import { syncDirectory } from '../../base/sync-directory.js';
import { formatAddress } from '../../client/address.js';
import { counted } from '../../client/cluster/node-state.js';
import { ToolError } from '../../client/errors.js';
import type { Report } from '../cluster/screen.js';
import { readActivity } from '../import/activity.js';
import type { Deployment } from '../import/deployment.js';
import { readIndexes } from '../import/indexes.js';
import { libraryConflict } from '../import/library.js';
import { readReplyLimit } from '../import/size-limits.js';
import { flushRefusals, TargetCheck } from '../import/target-check.js';
import { announce } from './announce.js';
import { reportingInterruption } from './deletions.js';
import { Gaps } from './gaps.js';
import { warnOfShortage } from './memory-limit.js';
import type { UndoOptions } from './options.js';
import { type SaveOptions, type Side, saveShard } from './shard-copy.js';
import { watchSlots } from './slot-moves.js';

const shellWord = (word: string): string =>
  /^[\w./:-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/** Whether it comes from a server or the disk. */
const isSaveFailure = (error: unknown): error is Error =>
  error instanceof ToolError || error instanceof BackupError || errorCode(error) !== undefined;

const isLost = (target: Deployment): boolean =>
  target.shards.some(({ connection }) => connection.failure !== null);

/** The replies of a node that is failing over, moving a slot or busy. The next run can save its data. */
const PASSING_REFUSAL = /(^|: )(MOVED|ASK|TRYAGAIN|CLUSTERDOWN|MASTERDOWN|REDIRECT|READONLY|LOADING|BUSY) /;

/** The cause will last, so the only way on is without a copy, or with one in another place. */
export class NotSavedError extends ToolError {}

/** A server that limits replies has closed the connection, perhaps for that reason. */
export class MayExceedLimitError extends ToolError {}

/** Runs `save` for a tool that has written nothing yet and handles no signals. A signal removes the unfinished copy. */
export function beforeAnyWrite<T>(save: () => Promise<T>): Promise<T> {
  return reportingInterruption(() => 'Interrupted. Nothing was written.', save).catch((error: unknown) => {
    throw error instanceof ToolError ? new ToolError(`${error.message}\nNothing was written.`) : error;
  });
}

/**
 * Whether a run with these options can delete anything but the source's own keys.
 * @param libraries the function libraries that it will load
 */
export async function hasDataToLose(
  target: Deployment,
  { flush, replace }: UndoOptions,
  libraries: Iterable<string> = [],
): Promise<boolean> {
  if (!flush && !replace) return false;
  if ((await target.keyCounts()).keys > 0) return true;
  if (flush && (await target.each(readIndexes)).some((indexes) => indexes?.length !== 0)) return true;
  const present = await target.libraries();
  return [...libraries].some((library) => libraryConflict(library, present) !== null);
}

/** Many servers rename or forbid it. */
const refusesFlush = async (target: Deployment): Promise<boolean> =>
  (await target.lacksCommand('FLUSHALL')) || (await flushRefusals(target)).length > 0;

export class UndoCopy {
  #isWithdrawn = false;

  private constructor(
    private directory: string,
    private readonly address: string,
    private readonly mayFlush: boolean,
    private readonly side: Side,
  ) {}

  /**
   * Writes the copy to a new private directory in `parent`. It prints the command that restores it, because a tool that is
   * killed can print nothing later. @throws ToolError
   */
  static async save(
    target: Deployment,
    parent: string,
    report: Report,
    options: SaveOptions = {},
  ): Promise<UndoCopy> {
    const { signal = new AbortController().signal, side = 'target' } = options;
    report.step(`Saving the ${side}'s data`);
    // Outside the block below, because a migration is no reason to go on without a copy.
    const requireUnmovedSlots = await watchSlots(target);
    let copy: UndoCopy | undefined;
    let isWritten = false;
    let limitsReplies = false;
    const removePart = (): void => copy?.remove();
    process.on('exit', removePart);
    try {
      // On this host, a listed address may reach a server that is no cluster node.
      if (target.clustered) await target.each((shard) => shard.ask(['CLUSTER', 'SLOTS']));
      limitsReplies = (await readReplyLimit(target)) < Infinity;
      const mayFlush = !(await refusesFlush(target));
      mkdirSync(parent, { recursive: true, mode: 0o700 });
      const directory = mkdtempSync(
        join(resolve(parent), side === 'target' ? 'kvasir-undo-' : 'kvasir-source-'),
      );
      const { address, access } = target.endpoint;
      const url = `${access.tls ? 'rediss://' : ''}${formatAddress(address)}`;
      copy = new UndoCopy(directory, url, mayFlush, side);
      await writeCopy(target, directory, report, { ...options, signal });
      syncDirectory(Buffer.from(dirname(directory)));
      isWritten = true;
      // The copy has only the slots that each primary owned when the tool connected.
      await requireUnmovedSlots();
      await target.requireAgreement();
      await announce(report, copy.advice, !options.isOptional);
    } catch (error) {
      removePart();
      signal.throwIfAborted();
      if (isWritten) throw error;
      if (!isSaveFailure(error)) throw error;
      // A slot that moves also fails a copy by SCAN. That is no reason to go on without a copy.
      if (!isLost(target)) await requireUnmovedSlots();
      const message = `Cannot save the ${side}'s data: ${error.message}`;
      if (isLost(target) && limitsReplies)
        throw new MayExceedLimitError(
          `${message}\nIf that node has logged why it closed the client, raise its maxmemory-clients or client-output-buffer-limit. Otherwise try again when it is stable.`,
        );
      if (isLost(target) || PASSING_REFUSAL.test(message))
        throw new ToolError(`${message}\nTry again when the ${side} is stable.`);
      throw new NotSavedError(message);
    } finally {
      process.off('exit', removePart);
    }
    return copy;
  }

  /**
   * For the commands whose earlier releases saved no copy. If none can be saved in the default place, it warns and returns
   * null. @throws ToolError
   */
  static async saveIfPossible(
    target: Deployment,
    { undo, undoDir }: UndoOptions,
    report: Report,
    options: SaveOptions = {},
  ): Promise<UndoCopy | null> {
    if (undo === false) return null;
    try {
      return await UndoCopy.save(target, undoDir ?? tmpdir(), report, {
        ...options,
        isOptional: undoDir === undefined,
      });
    } catch (error) {
      if (!(error instanceof NotSavedError) || undoDir !== undefined) throw error;
      return warnOfNoCopy(error.message, report);
    }
  }

  /** Ends with the command. */
  get advice(): string {
    const words = [this.directory, this.address].map(shellWord).join(' ');
    if (this.#isWithdrawn)
      return (
        "A full undo would now delete keys that the source no longer has. To give some keys their values from before this run, if there is room beside the added ones, run this with the target's connection options:\n" +
        `  kvasir backup restore ${words} --replace --match PATTERN`
      );
    const { side } = this;
    const effect = this.mayFlush
      ? `To return the whole ${side} to its state before this run, which discards all later writes`
      : `The ${side} refuses FLUSHALL, so an undo leaves the keys that were added, and needs room beside them. To give all others their values from before this run`;
    return (
      `${effect}, run this with the ${side}'s connection options:\n` +
      `  kvasir backup restore ${words} ${this.mayFlush ? '--flush ' : ''}--replace`
    );
  }

  /** Renames the copy, so that the command that was printed for a full undo fails. @throws ToolError */
  async withdrawFullUndo(report: Report): Promise<void> {
    const renamed = `${this.directory}-overwritten`;
    await announce(report, `Renaming the undo copy to ${renamed}`, false);
    try {
      renameSync(this.directory, renamed);
    } catch (error) {
      throw new ToolError(`Cannot rename ${this.directory}: ${strerror(error)}`);
    }
    this.directory = renamed;
    this.#isWithdrawn = true;
    await announce(report, this.advice, false);
  }

  /** Ends a run that has succeeded. @param doubt says why the copy may still be needed; with null it is removed */
  release(doubt: string | null, report: Report): void {
    const name = this.side === 'target' ? 'undo copy' : 'copy of the source';
    if (doubt === null) {
      report.line(`Removing the ${name}.`);
      this.remove();
    } else report.warning(`${doubt} The ${name} is kept. ${this.advice}`);
  }

  /** For a run that has deleted nothing. */
  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}

export function warnOfNoCopy(reason: string, report: Report): null {
  report.warning(`${reason}\nGoing on without an undo copy. With --undo-dir, the tool would stop here.`);
  return null;
}

/** Also names what the copy lacks, and what would keep the target from taking it back. */
async function writeCopy(
  target: Deployment,
  directory: string,
  report: Report,
  options: SaveOptions & { readonly signal: AbortSignal },
): Promise<void> {
  const gaps = new Gaps(report);
  const check = await TargetCheck.of(target, { flush: true, replace: true, isRestore: true, isUndo: true });
  const context = {
    target,
    directory,
    id: randomBytes(20).toString('hex'),
    now: target.now(),
    gaps,
    check,
    ...options,
  };
  // The check sends RESTORE itself.
  const before = await readActivity(target, ['restore']);
  const saves = target.shards.map((shard) => saveShard(shard, context));
  // Let every write end before a failure removes the directory.
  await Promise.allSettled(saves);
  await Promise.all(saves);
  await gaps.finish(target);
  const obstacles = [...check.oversized.map(({ message }) => message), ...(await check.obstacles())];
  for (const db of new Set((await target.each((shard) => shard.databases())).flat().map(([db]) => db)))
    if (!(await target.hasDatabase(db)))
      obstacles.push(`The user may not select database ${db}, which has keys.`);
  for (const obstacle of obstacles)
    report.warning(`The undo will be refused until this is changed: ${obstacle}`);
  for (const shard of target.shards) await warnOfShortage(shard, report);
  const after = await readActivity(target, ['restore']);
  const [writes, evictions] = [after.writes - before.writes, after.evictions - before.evictions];
  const { side = 'target' } = options;
  if (evictions > 0)
    report.warning(
      `The ${side} has evicted ${counted(evictions, 'key')} meanwhile. The copy may lack those.`,
    );
  if (writes > 0)
    report.warning(
      `Clients have made ${counted(writes, 'write')} on the ${side} meanwhile. The copy may lack those, and lacks all later ones.`,
    );
  options.signal.throwIfAborted();
}
