/** The steps of an import after the preflight: copy, verify, follow changes, finish. */

import { once } from 'node:events';
import { monotonicMs } from '../../base/clock.js';
import { ConnectionLostError, NodeError, ToolError } from '../../client/errors.js';
import { CommandTable } from '../../commands/registry.js';
import type { Progress, Report } from '../cluster/screen.js';
import { hasDataToLose, UndoCopy } from '../undo/copy.js';
import { Deletions } from '../undo/deletions.js';
import type { UndoOptions } from '../undo/options.js';
import type { Replicas } from '../undo/replicas.js';
import { SourceCopy } from '../undo/source-copy.js';
import { readActivity } from './activity.js';
import { Deployment } from './deployment.js';
import { EvictionGuard } from './eviction-guard.js';
import { Findings } from './findings.js';
import { Follower } from './follower.js';
import { ImportMode } from './import-mode.js';
import { libraryName } from './library.js';
import { announceImport, isFollowed, requireNoImportBetween, requireNoOtherImport } from './other-imports.js';
import type { CopyPlan, PreflightOptions } from './preflight.js';
import { SyncRefusedError } from './psync-link.js';
import { RdbFile } from './rdb-file.js';
import { SLOTS_MOVED } from './replayer.js';
import { type CompactionRule, copyRule, readRules } from './series.js';
import { readRecords, readsAffectEviction, requireNoOpenSlots, type Source, sourceOffset } from './source.js';
import { SourceGuard } from './source-guard.js';
import { Verifier } from './verify.js';
import { Writer } from './writer.js';

export interface TransferOptions extends PreflightOptions, UndoOptions {
  readonly follow: boolean;
}

const STATUS_INTERVAL_MS = 2000;

export class Transfer {
  readonly #followers: Follower[] = [];
  readonly #skipped = new Findings((line) => this.#print('warning', line));
  readonly #importMode = new ImportMode((line) => this.#print('warning', line));
  #sourceGuards: SourceGuard[] = [];
  /** Rejects when the importer has to leave the source. */
  #sourceAtRisk: Promise<never> = new Promise(() => {});
  #evictionGuards: EvictionGuard[] = [];
  #progress: Progress | null = null;
  #targetWasEmpty = true;
  #written: 'nothing' | 'libraries' | 'keys' = 'nothing';
  #verified = false;
  /** Null unless the import may delete some of the target's own data. */
  #deletions: Deletions | null = null;
  #undo: UndoCopy | null = null;
  #sourceCopy: SourceCopy | null = null;

  constructor(
    private readonly source: Source,
    private readonly target: Deployment,
    private readonly replicas: Replicas,
    private readonly plan: CopyPlan,
    private readonly options: TransferOptions,
    private readonly report: Report,
  ) {}

  /**
   * If `stop` fires after verification, the import finishes normally. Before that, it is interrupted.
   * @throws ToolError
   */
  async run(stop: AbortSignal): Promise<void> {
    const { source, target, options, report } = this;
    const stopped = once(stop, 'abort');
    let echo: string | null = null;
    let lag: string | null = null;
    try {
      this.#targetWasEmpty = options.flush === true || (await target.keyCounts()).keys === 0;
      const following = source instanceof RdbFile ? null : await this.#attach(source, stopped);
      const writer = following ?? new Writer(target, options, false, this.#skipped);
      await target.each(requireNoOtherImport);
      if (source instanceof Deployment) await requireNoImportBetween(target.shards, source.shards);
      const findEcho =
        options.flush && source instanceof Deployment ? await this.#watchForEcho(source) : null;
      if (await hasDataToLose(target, options, this.plan.libraries))
        await this.#prepareDeletions(writer, stopped);
      // After the undo copy, which has the first claim to the room. FLUSHDB saves no file.
      if (source instanceof RdbFile && options.flush && !options.onlyDatabaseZero)
        this.#sourceCopy = await SourceCopy.saveIfAtRisk(source, target, options, report, stop);
      if (stop.aborted) interrupted();
      // Only loading a library shows whether the target takes it, and a flush leaves libraries alone. A full cache makes
      // room for them only outside import-mode.
      const lacksLibraries = options.flush === true && !(await this.#copyLibrariesIfRoom(writer));
      if (following !== null) await this.#beginImportMode();
      // The undo copy and the deletions rely on the slot map.
      if (options.flush || options.replace) await target.requireAgreement();
      if (stop.aborted) interrupted();
      if ((options.flush || options.replace) && source instanceof Deployment)
        await announceImport(source, target);
      if (options.flush) await this.#flush(writer, lacksLibraries);
      this.#written = 'keys';
      this.#evictionGuards = (await target.each((shard) => EvictionGuard.of(shard))).filter(
        (guard) => guard !== null,
      );
      if (following === null) await Promise.race([stopped.then(interrupted), this.#copyOnce(writer)]);
      else await this.#replicate(source as Deployment, writer, stopped);
      echo = (await findEcho?.()) ?? null;
      // No change may be applied after the last check.
      this.#detach();
      if (source instanceof Deployment && source.clustered) await requireUnmovedSlots(source);
      // The signal that ends the following of changes does not end this wait.
      lag = await Promise.race([
        this.replicas.findLag(),
        ...(stop.aborted ? [] : [stopped.then(interrupted)]),
      ]);
      if (lag !== null) await target.requireStillPrimaries();
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      throw new ToolError([error.message, ...this.#stateAfter(error)].join('\n'));
    } finally {
      this.#progress?.end();
      this.#detach();
      await this.#importMode.end();
    }
    if (this.#deletions !== null) report.line(this.#deletions.describe(true));
    if (lag !== null) report.warning(lag);
    this.#undo?.release(echo ?? (lag && 'The target may lack imported keys.'), report);
    if (lag === null) this.#sourceCopy?.release(report);
    else if (this.#sourceCopy !== null) report.warning(this.#sourceCopy.advice);
    if (this.#skipped.count > 0) report.warning(`Skipped items: ${this.#skipped.count}.`);
    if (lag === null) report.ok('The import is complete. Clients can switch to the target now.');
    else report.warning('The import is complete on the primary. Check its replicas before clients switch.');
  }

  /**
   * An import that the check could not see may carry this one's flush to the source. Returns a function that describes a sign
   * of that, or gives null.
   */
  async #watchForEcho(source: Deployment): Promise<() => Promise<string | null>> {
    // The flush of one shard among several arrives as single deletions, like those of any client.
    if (this.target.shards.length > 1 && (await this.target.each(isFollowed)).includes(true))
      return async () =>
        'Another import follows the target. If it writes to the source, keys may be missing on both sides.';
    const countFlushes = async (): Promise<number> =>
      this.#followers.length > 0
        ? this.#followers.filter(({ replayer }) => replayer.hasFlushed).length
        : (await readActivity(source)).flushes;
    const before = await countFlushes();
    return async () =>
      (await countFlushes()) === before
        ? null
        : 'The source was flushed during the import, perhaps by another import that follows the target.';
  }

  /** Says what a failure has left on the target, and how to go on. It removes an undo copy that is of no use. */
  #stateAfter(error: ToolError): string[] {
    const undo = this.#undo === null ? [] : [this.#undo.advice];
    if (this.#written !== 'keys') this.#sourceCopy?.remove();
    if (this.#written === 'libraries' && this.options.replace)
      return ['No key was deleted or written.', ...undo];
    if (this.#written !== 'keys') {
      this.#undo?.remove();
      const state = this.#written === 'nothing' ? 'Nothing was written.' : 'No key was deleted or written.';
      return [state, ...(this.#undo === null ? [] : ['The undo copy is not needed, and was removed.'])];
    }
    const state = this.#verified
      ? 'The copy was verified, but the target may no longer equal the source.'
      : 'The import is incomplete.';
    const remedy = this.#targetWasEmpty
      ? '--replace, which keeps the keys that the source has deleted since. Only if no client has written to the target, --flush starts afresh'
      : "--replace. --flush would also delete the target's own keys";
    const lines = [`${state} To repeat it, add ${remedy}.`];
    if (error instanceof NodeError && error.detail.includes(' failed: OOM '))
      lines.push("First raise that node's maxmemory, or lower its repl-backlog-size if it has a backlog.");
    if (error instanceof ConnectionLostError && !this.#verified)
      lines.push(
        'If that node has logged "Evicting client", raise its maxmemory-clients, or set it to 0 during the import.',
      );
    if (this.#sourceCopy !== null) lines.push(this.#sourceCopy.advice);
    if (this.#deletions !== null) lines.push(this.#deletions.describe(this.#verified));
    return [...lines, ...undo];
  }

  /**
   * Saves the undo copy once the source's snapshots have begun to arrive, so that the copy is as recent as possible. Without a
   * spool file or a copy, nothing may be deleted until the snapshots have arrived whole.
   */
  async #prepareDeletions(writer: Writer, stopped: Promise<unknown>): Promise<void> {
    const { target, options, report } = this;
    const abort = new AbortController();
    const cancel = Promise.race([this.#sourceAtRisk, stopped.then(interrupted)]);
    cancel.catch((error: unknown) => abort.abort(error));
    const links = this.#followers.map(({ link }) => link);
    const awaitSnapshots = (isWhole: boolean): Promise<unknown> =>
      Promise.race([
        cancel,
        Promise.all(links.map((link) => link.awaitSnapshot(isWhole ? 'whole' : 'begun'))),
      ]);
    await awaitSnapshots(!links.every(({ input }) => input.open()));
    this.#undo = await UndoCopy.saveIfPossible(target, options, report, {
      signal: abort.signal,
      readsRdbFile: this.source instanceof RdbFile,
    });
    // This also notices a source that was lost meanwhile.
    await awaitSnapshots(this.#undo === null && options.undo !== false);
    this.#deletions = new Deletions(options);
    if (!options.flush) writer.deletions = this.#deletions;
  }

  /** @throws ToolError if a shard refuses it, and would therefore refuse a key */
  async #beginImportMode(): Promise<void> {
    const { withoutImportMode } = this.plan;
    const [, replicationId] = this.#followers[0]!.link.reply;
    for (const shard of this.target.shards) {
      if (!(await this.#importMode.begin(shard, replicationId!)) && withoutImportMode.length > 0)
        throw new ToolError([`${shard.name} refuses import-mode.`, ...withoutImportMode].join('\n'));
    }
  }

  async #copyLibraries(writer: Writer): Promise<void> {
    for (const library of this.plan.libraries) await writer.writeLibrary(Buffer.from(library, 'latin1'));
  }

  /** False if the target has no room for them. */
  async #copyLibrariesIfRoom(writer: Writer): Promise<boolean> {
    if (this.plan.libraries.size > 0) this.#written = 'libraries';
    try {
      await this.#copyLibraries(writer);
      return true;
    } catch (error) {
      if (error instanceof NodeError && error.detail.startsWith('FUNCTION failed: OOM ')) return false;
      throw error;
    }
  }

  async #flush(writer: Writer, lacksLibraries: boolean): Promise<void> {
    const { target, options } = this;
    this.#written = 'keys';
    this.#deletions ??= new Deletions(options);
    await this.#deletions.flush(target, options.onlyDatabaseZero ? 'FLUSHDB' : 'FLUSHALL');
    try {
      if (lacksLibraries) await this.#copyLibraries(writer);
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      writer.libraryRefusal = error;
    }
  }

  /** Creates a follower for every shard and returns their writer, or says why that is impossible and returns null. */
  async #attach(source: Deployment, stopped: Promise<unknown>): Promise<Writer | null> {
    const { target, options, report } = this;
    if (options.scan) return this.#fallBackToScan(source, '--scan is set.');
    if (!this.#targetWasEmpty && !options.replace)
      return this.#fallBackToScan(
        source,
        "Changes could overwrite the target's own keys, which needs --replace.",
      );
    const guards = await source.each((shard) =>
      SourceGuard.of(shard, (line) => this.#print('warning', line)),
    );
    for (const guard of guards) {
      const obstacle = await guard.obstacle();
      if (obstacle !== null) return this.#fallBackToScan(source, obstacle);
    }
    this.#sourceGuards = guards;
    this.#sourceAtRisk = Promise.race(guards.map((guard) => guard.watch()));
    this.#sourceAtRisk.catch(() => {}); // #replicate() reports it
    report.step('Requesting a snapshot');
    const writer = new Writer(target, options, true, this.#skipped);
    const libraries = await source.libraries();
    const names = new Set([...libraries].map(libraryName));
    const ownLibraries = [...(await target.libraries())].filter((library) => !libraries.has(library));
    const context = {
      source,
      writer,
      protectLibraries: !options.replace && ownLibraries.length > 0,
      targetHasOtherLibraries: ownLibraries.some((library) => !names.has(libraryName(library))),
      commands: new CommandTable(),
      importMode: this.#importMode,
      targetWasEmpty: this.#targetWasEmpty,
    };
    const cancel = Promise.race([this.#sourceAtRisk, stopped.then(interrupted)]);
    cancel.catch(() => {}); // openLink() reports it
    const attempts = await Promise.allSettled(
      guards.map(async (guard) => {
        this.#followers.push(new Follower(context, guard, await guard.openLink('full', cancel)));
      }),
    );
    const errors = attempts.flatMap((attempt) => (attempt.status === 'rejected' ? [attempt.reason] : []));
    if (errors.length === 0) return writer;
    const failure = errors.find((error) => !(error instanceof SyncRefusedError));
    if (failure instanceof NodeError)
      throw new ToolError(`${failure.message}\nTry again. If the source allows no replication, add --scan.`);
    if (failure !== undefined) throw failure;
    this.#detach();
    return this.#fallBackToScan(source, `The source refuses PSYNC (${errors[0].message}).`);
  }

  #detach(): void {
    for (const follower of this.#followers.splice(0)) follower.close();
    for (const guard of this.#sourceGuards) guard.close();
  }

  /** @throws ToolError if the copy would change what the source evicts, and the user has not asked for it */
  async #fallBackToScan(source: Deployment, reason: string): Promise<null> {
    const { withoutImportMode } = this.plan;
    if (withoutImportMode.length > 0) throw new ToolError([reason, ...withoutImportMode].join('\n'));
    for (const shard of this.options.scan ? [] : source.shards) {
      if (await readsAffectEviction(shard))
        throw new ToolError(
          `${reason} A copy by SCAN would change which keys ${shard.name} evicts. Add --scan to accept that, or import an RDB file.`,
        );
    }
    this.report.warning(
      `${reason} Copying by SCAN, which cannot follow changes: stop all writes to the source.`,
    );
    return null;
  }

  /**
   * Outside import-mode, a full target evicts keys instead of refusing writes. It may evict keys that it had
   * before the import, which verification would not notice.
   */
  async #requireNoEvictions(): Promise<void> {
    for (const guard of this.#evictionGuards) await guard.check();
  }

  async #copyOnce(writer: Writer): Promise<void> {
    const advance = this.#startProgress('Copying');
    const { source } = this;
    const rules: CompactionRule[][] = [];
    for await (const records of readRecords(source, true)) {
      advance(await writer.write(records));
      const found = source instanceof Deployment ? await readRules(source, records) : [];
      if (found.length > 0) rules.push(found);
      await this.#requireNoEvictions();
    }
    const warnings = new Findings((line) => this.#print('warning', line));
    for (const batch of rules) await Promise.all(batch.map((rule) => copyRule(rule, writer, warnings)));
    this.#print(
      'ok',
      `Copied ${writer.copied} keys.${writer.expired > 0 ? ` ${writer.expired} more had expired.` : ''}`,
    );
    await this.#verify(writer);
    await this.target.requireStillPrimaries();
  }

  async #replicate(source: Deployment, writer: Writer, stopped: Promise<unknown>): Promise<void> {
    if (!this.#targetWasEmpty) {
      this.report.step("Listing the target's keys");
      await Promise.race([this.#sourceAtRisk, stopped.then(interrupted), writer.listOwnKeys()]);
    }
    const advance = this.#startProgress('Copying');
    let changesVerified = 0;
    const failed = Promise.race([
      this.#sourceAtRisk,
      ...this.#followers.map((follower) => follower.run(advance)),
      // Watch for closed connections to the target. While the source is idle, no write would reveal that the
      // target has restarted without its data.
      ...this.target.shards.map(async (shard) => Promise.reject(await shard.closed)),
    ]);
    const synchronize = async (): Promise<void> => {
      await Promise.all(this.#followers.map((follower) => follower.reach(0)));
      this.#print('ok', `Copied ${writer.copied} keys.`);
      this.report.step('Applying the changes made since the snapshot');
      await this.#catchUp(source);
      changesVerified = this.#changes;
      await this.#verify(writer);
      await this.#catchUp(source);
    };
    await Promise.race([failed, stopped.then(interrupted), synchronize()]);
    if (this.options.follow) {
      this.report.step('Following changes');
      this.report.line(
        'Ready to switch: stop the writes to the source, press Ctrl-C, then point the clients at the target.',
      );
      await this.#printStatusUntil(Promise.race([failed, stopped]));
      await Promise.race([failed, this.#catchUp(source)]);
    }
    await this.#requireNoEvictions();
    await this.#importMode.requireOn();
    // Check the target's role. While the source is idle, no refused write would reveal that the target has
    // become a replica.
    await this.target.requireStillPrimaries();
    if (this.#changes > changesVerified)
      this.report.line(
        `Changes since the verification began, applied but not compared: ${this.#changes - changesVerified}.`,
      );
    if (this.#sourceIsWritten)
      this.report.warning('The source had writes until a moment ago. Any further ones are not copied.');
  }

  /** Waits until the target has every change that the source has now. New connections show the current slot map. */
  async #catchUp(source: Deployment): Promise<void> {
    const offsets = await Deployment.use(source.endpoint, async (current) => {
      if (!current.hasSameSlots(source)) throw new ToolError(SLOTS_MOVED);
      return new Map(await current.each(async (shard) => [shard.name, await sourceOffset(shard)] as const));
    });
    for (const follower of this.#followers) await follower.reach(offsets.get(follower.shard.name)!);
    await this.target.each((shard) => shard.ask(['PING']));
  }

  async #verify(writer: Writer): Promise<void> {
    if (writer.libraryRefusal !== null)
      throw new ToolError(`${writer.libraryRefusal.message}\nThe keys are copied, but not verified.`);
    const differences = new Findings((line) => this.#print('error', line));
    const advance = this.#startProgress('Verifying');
    const verifier = new Verifier(this.source, writer, this.#followers, differences, advance);
    const { compared, notCompared, warnings } = await verifier.run(this.#targetWasEmpty);
    await this.#requireNoEvictions();
    for (const line of warnings) this.#print('warning', line);
    if (differences.count > 0) throw new ToolError(`Verification failed. Differences: ${differences.count}.`);
    this.#verified = true;
    this.#print('ok', `Verified: ${new Intl.ListFormat('en-GB').format(compared)} are equal.`);
    this.report.line(`Not compared: ${notCompared.join('; ')}.`);
  }

  get #changes(): number {
    return this.#followers.reduce((sum, { replayer }) => sum + replayer.changes, 0);
  }

  get #sourceIsWritten(): boolean {
    return this.#followers.some(({ replayer }) => monotonicMs() - replayer.lastWriteMs < STATUS_INTERVAL_MS);
  }

  /** Prints a line whenever the writes to the source start or stop. */
  async #printStatusUntil(end: Promise<unknown>): Promise<void> {
    let written: boolean | null = null;
    const timer = setInterval(() => {
      if (written === this.#sourceIsWritten) return;
      written = this.#sourceIsWritten;
      this.report.line(
        `The source ${written ? 'is receiving writes' : 'is idle'}; ${this.#changes} changes applied so far.`,
      );
    }, STATUS_INTERVAL_MS);
    await end.finally(() => clearInterval(timer));
  }

  /** Returns the function that advances the bar. The source may have gained keys since they were counted. */
  #startProgress(title: string): (keys: number) => void {
    this.report.step(title);
    const progress = this.report.progress(this.plan.keys, 'keys');
    this.#progress = progress;
    let left = this.plan.keys;
    return (keys) => {
      if (left > 0) progress.advance(Math.min(keys, left));
      left -= keys;
    };
  }

  #print(level: 'ok' | 'warning' | 'error', line: string): void {
    this.#progress?.end();
    this.report[level](line);
  }
}

/** A key that has moved to a new node is missed by the copy and by the verification alike. @throws ToolError */
function requireUnmovedSlots(source: Deployment): Promise<void> {
  return Deployment.use(source.endpoint, async (current) => {
    if (!current.hasSameSlots(source)) throw new ToolError(SLOTS_MOVED);
    await current.requireAgreement();
    await requireNoOpenSlots(current);
  });
}

function interrupted(): never {
  throw new ToolError('Interrupted.');
}
