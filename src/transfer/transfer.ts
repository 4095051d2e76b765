/**
 * The one sequence of every import and restore: check, save, write, verify, wait, follow. Its invariant is that the source is
 * unchanged, and that each key which the target had is on the target or in the undo copy.
 */

import { once } from 'node:events';
import { check } from '../base/check.js';
import { counted } from '../base/counted.js';
import { RefusalError, ToolError } from '../client/errors.js';
import type { DataRecord } from '../native/import.js';
import { type CopyPlan, preflight } from './check/preflight.js';
import { firstFailure, type Replication } from './follow/replication.js';
import { deletes, type Policy, wordingOf } from './policy.js';
import { Findings, interleaved, type Report } from './report.js';
import { type Safeguard, UndoCopy } from './save/undo-copy.js';
import {
  type Activity,
  activityBetween,
  countEvictions,
  describeWrites,
  readActivity,
} from './server/activity.js';
import type { Deployment } from './server/deployment.js';
import { EvictionGuard, MemoryError, payloadMemory } from './server/eviction-guard.js';
import { libraryName } from './server/library.js';
import { exemptFromLimits, findExcess } from './server/limits.js';
import { announceImport, requireNoOppositeImport, requireNoOtherImport } from './server/other-imports.js';
import { Replicas } from './server/replicas.js';
import { type CompactionRule, isSeries, readRules } from './server/series.js';
import { readClientLimitAdvice } from './server/size-limits.js';
import type { Source } from './source.js';
import { verify } from './verify.js';
import { Deletions } from './write/deletions.js';
import { copyRule } from './write/rules.js';
import { Writer } from './write/writer.js';

/** How far the target has been changed. */
type Phase = 'checked' | 'libraries-written' | 'flushing' | 'writing' | 'verified';

export interface RunOptions {
  /** Interrupts the transfer. While changes are followed, it ends the transfer normally. */
  readonly stop?: AbortSignal;
  /** Follows the source's changes after the verification, until `stop`. */
  readonly follows?: boolean;
  /** Says that the transfer is incomplete, and how to go on. */
  readonly advise: (state: { isFlushed: boolean; isVerified: boolean; targetWasEmpty: boolean }) => string;
  /** How long the target's replicas may make no progress at the end. */
  readonly patienceMs?: number;
}

export interface Outcome {
  /** False if clients or evictions have changed keys before they were compared. */
  readonly isVerified: boolean;
  /** False if a replica of the target is not known to have the keys. */
  readonly isReplicated: boolean;
  /** False if a database is above its `database-maxmemory`. */
  readonly isWithinLimits: boolean;
  readonly copy: UndoCopy | null;
}

export class Transfer {
  #phase: Phase = 'checked';
  #deletions: Deletions | null = null;
  #writer: Writer | null = null;
  /** Every key of the source was written, which may not be verified yet. */
  #isCopied = false;
  #replication: Replication | null = null;
  #evictionGuards: (EvictionGuard | null)[] = [];

  private constructor(
    private readonly source: Source,
    private readonly target: Deployment,
    private readonly policy: Policy,
    private readonly report: Report,
    readonly plan: CopyPlan,
    private readonly facts: {
      readonly replicas: Replicas;
      readonly targetWasEmpty: boolean;
      readonly clientLimitAdvice: readonly string[];
      readonly evictionsAtStart: { readonly source: number; readonly target: number };
    },
  ) {}

  /** It writes nothing. @throws ToolError if the transfer cannot succeed */
  static async check(source: Source, target: Deployment, policy: Policy, report: Report): Promise<Transfer> {
    check(target.confinement?.db === policy.database?.to, "the target is confined to the policy's database");
    await target.addPrimariesWithoutSlots();
    await target.each(exemptFromLimits);
    const evictionsAtStart = {
      source: await countEvictions(source.server),
      target: await countEvictions(target),
    };
    const replicas = await Replicas.of(target);
    const clientLimitAdvice = await readClientLimitAdvice(target);
    const plan = await preflight(source, target, policy, report).catch((error: unknown) => {
      throw error instanceof ToolError && target.isLost
        ? new ToolError([error.message, ...clientLimitAdvice].join('\n'))
        : error;
    });
    return new Transfer(source, target, policy, interleaved(report), plan, {
      replicas,
      targetWasEmpty: policy.flush || (await target.isEmpty()),
      clientLimitAdvice,
      evictionsAtStart,
    });
  }

  /** @throws ToolError, which says what is left on the target */
  async run(options: RunOptions): Promise<Outcome> {
    try {
      return await this.#run(options);
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      throw new ToolError(
        [error.message, ...this.#remediesFor(error), this.describeState(options)].join('\n'),
      );
    } finally {
      await this.#replication?.close();
    }
  }

  /** What an end at this moment leaves on the target. */
  describeState({ advise }: RunOptions): string {
    const phase = this.#phase;
    const isVerified = phase === 'verified';
    if (phase === 'checked' || phase === 'libraries-written')
      return [
        phase === 'checked' ? 'Nothing was written.' : 'No key was deleted or written.',
        this.#copy?.advice,
      ]
        .filter(Boolean)
        .join('\n');
    const advice = advise({
      isFlushed: phase !== 'flushing',
      isVerified,
      targetWasEmpty: this.facts.targetWasEmpty,
    });
    return [advice, this.#deletions?.describe(isVerified), this.#copy?.advice, this.#describeImported()]
      .filter(Boolean)
      .join('\n');
  }

  /** A server that was the source may be gone with its data. The user must then decide whether to keep the target. */
  #describeImported(): string | null {
    if (this.source.server === null || this.#phase === 'flushing') return null;
    const { copied } = this.#writer!;
    if (!this.#isCopied)
      return `The target holds only a part of the source: about ${copied} of ${counted(this.plan.keys, 'key')}.`;
    const copy = `${this.#phase === 'verified' ? 'a verified' : 'an unverified'} copy of ${counted(copied, 'key')}`;
    const changes = counted(this.#replication?.changes ?? 0, 'later change');
    return `The target holds ${copy}, and ${changes}. It lacks any further write to the source.`;
  }

  get #copy(): UndoCopy | null {
    const safeguard = this.#deletions?.safeguard;
    return safeguard instanceof UndoCopy ? safeguard : null;
  }

  async #run({ stop = new AbortController().signal, follows, patienceMs }: RunOptions): Promise<Outcome> {
    const { source, target, policy, report, plan } = this;
    const { replicas, targetWasEmpty } = this.facts;
    const stopped = stop.aborted ? Promise.resolve() : once(stop, 'abort');
    const interrupted = firstFailure([stopped.then(interrupt)]);
    await target.each(requireNoOtherImport);
    if (source.server !== null) await requireNoOppositeImport(source.server, target);
    const context = { target, policy, targetWasEmpty, report, interrupted };
    const replication = (await source.follow?.(context, plan.withoutImportMode)) ?? null;
    this.#replication = replication;
    const failure = (): Promise<never> =>
      firstFailure([interrupted, ...(replication ? [replication.failed] : [])]);

    if (deletes(policy)) this.#deletions = new Deletions(target, policy, await this.#save(failure()));
    const writer = new Writer(target, policy, {
      deletions: this.#deletions,
      isFollowing: replication !== null,
      report,
    });
    this.#writer = writer;
    await this.#prepare(writer, stop);
    const before = await readActivity(target);
    await Promise.race([this.#write(writer), failure()]);
    this.#isCopied = true;
    const isVerified = await Promise.race([this.#verify(writer, before), failure()]);
    const evicted = (await countEvictions(source.server)) - this.facts.evictionsAtStart.source;
    if (evicted > 0)
      report.warning(
        `The source has evicted ${counted(evicted, 'key')} meanwhile. The target lacks those too.`,
      );
    // Clients switch while the changes are followed.
    const excess = await findExcess(target);
    for (const warning of excess) report.warning(warning);
    if (replication !== null) await this.#follow(replication, follows ? stopped : null, interrupted);

    await this.#requireNoEvictions();
    // While the source is idle, no refused write would reveal that the target has become a replica.
    await target.requireStillPrimaries();
    await source.requireUnmoved?.();
    // The signal that ends the following of changes does not end this wait.
    const lag = await Promise.race([replicas.findLag(patienceMs), ...(stop.aborted ? [] : [interrupted])]);
    if (lag !== null) {
      await target.requireStillPrimaries();
      report.warning(lag);
    }
    if (this.#deletions !== null) report.line(this.#deletions.describe(true));
    if (this.#copy !== null) report.line(this.#copy.advice);
    if (writer.skipped.count > 0) report.warning(`Skipped items: ${writer.skipped.count}.`);
    return { isVerified, isReplicated: lag === null, isWithinLimits: excess.length === 0, copy: this.#copy };
  }

  async #save(failure: Promise<never>): Promise<Safeguard> {
    const { source, target, policy, report } = this;
    if (policy.undo === false) return 'no-undo';
    const abort = new AbortController();
    const { signal } = abort;
    failure.catch((error: unknown) => abort.abort(error));
    // A target with clients is written from files that no flush can reach, and FLUSHDB saves no file.
    const saveSource = (directory: string) =>
      policy.expectsClients || policy.database ? undefined : source.saveIn?.(directory, signal);
    return UndoCopy.save(target, report, {
      undoDir: policy.undoDir,
      signal,
      evictionsAtStart: this.facts.evictionsAtStart.target,
      saveSource,
    });
  }

  /** Does what can still fail without the loss of a key, and then the flush. */
  async #prepare(writer: Writer, stop: AbortSignal): Promise<void> {
    const { source, target, policy, plan } = this;
    if (policy.flush) await this.#writeLibraries(writer);
    await this.#replication?.beginImportMode(plan.withoutImportMode);
    // The undo copy and the deletions rely on the slot map.
    if (deletes(policy)) await target.requireAgreement();
    // The source may have been lost while the target was saved.
    await source.server?.each((shard) => shard.ask(['PING']));
    if (stop.aborted) interrupt();
    if (deletes(policy) && !policy.expectsClients) await announceImport(source.server, target);
    if (policy.flush) {
      this.#phase = 'flushing';
      await this.#deletions!.flush();
    }
    this.#phase = 'writing';
    await writer.libraries.retryRefused();
    if (!policy.allowsEviction) this.#evictionGuards = await target.each((shard) => EvictionGuard.of(shard));
  }

  /** Only loading a library shows whether the target takes it. A full target gets another try after the flush. */
  async #writeLibraries({ libraries }: Writer): Promise<void> {
    for (const library of this.plan.libraries) {
      this.#phase = 'libraries-written';
      await libraries.write(library);
    }
    await libraries.retryRefused();
    const refusal = [...libraries.refusals.values()].find(({ reason }) => reason !== 'memory');
    if (refusal !== undefined && this.policy.onUnsupported !== 'fail-last') throw refusal.error;
  }

  async #write(writer: Writer): Promise<void> {
    const { report } = this;
    const advance = this.#startProgress(wordingOf(this.policy).step);
    await (this.#replication?.copy(writer, advance) ?? this.#copyOnce(writer, advance));
    await writer.libraries.retryRefused();
    report.ok(
      `Copied ${writer.copied} keys.${writer.expired > 0 ? ` ${writer.expired} more had expired.` : ''}`,
    );
    if (writer.keptKeys.size > 0)
      report.line(`Left as they were on the target: ${counted(writer.keptKeys.size, 'key')}.`);
  }

  async #copyOnce(writer: Writer, advance: (keys: number) => void): Promise<void> {
    const { source, report } = this;
    const rules: CompactionRule[][] = [];
    for await (const records of source.records()) {
      for (let left = records; left.length > 0;) {
        const count = await this.#reserve(left);
        advance(await writer.write(left.slice(0, count)));
        await this.#requireNoEvictions();
        left = left.slice(count);
      }
      if (source.server !== null && records.some(isSeries))
        rules.push(await readRules(source.server, records));
    }
    const warnings = new Findings((line) => report.warning(line));
    for (const batch of rules) await Promise.all(batch.map((rule) => copyRule(rule, writer, warnings)));
  }

  /** How many of the first records the target takes without evicting a key that is in no copy. At least one. @throws MemoryError */
  async #reserve(records: readonly DataRecord[]): Promise<number> {
    const { target, policy } = this;
    const hasUnsavedKeys =
      policy.expectsClients ||
      policy.database !== undefined ||
      !(this.facts.targetWasEmpty || deletes(policy));
    if (!this.plan.mayNotFit || !hasUnsavedKeys) return records.length;
    for (const [i, { kind, db, key, data }] of records.entries()) {
      const guard =
        kind === 'key' && this.#evictionGuards[target.shards.indexOf(target.shardOf({ db, key }))];
      if (guard && !(await guard.reserve(payloadMemory(key, data)))) return i;
    }
    return records.length;
  }

  /** Returns false if keys differ for a reason that the policy expects. */
  async #verify(writer: Writer, before: Activity): Promise<boolean> {
    const { source, policy, report } = this;
    const replication = this.#replication;
    if (replication !== null) {
      report.step('Applying the changes made since the snapshot');
      replication.showStatus();
      await replication.catchUp();
    }
    const explains = policy.onDifference === 'explain';
    const lines: string[] = [];
    const differences = new Findings((line) => (explains ? lines.push(line) : report.error(line)));
    const { compared, notCompared, warnings } = await verify({
      source,
      writer,
      replication,
      targetWasEmpty: this.facts.targetWasEmpty && !policy.expectsClients,
      differences,
      onCompared: this.#startProgress('Verifying'),
    });
    await this.#requireNoEvictions();
    for (const line of warnings) report.warning(line);
    if (differences.count > 0) {
      if (!explains) throw new ToolError(`Verification failed. Differences: ${differences.count}.`);
      await this.#explainDifferences(lines, differences.count, before, writer);
    }
    this.#requireNoRefusals(writer);
    this.#phase = 'verified';
    if (!explains) {
      report.ok(`Verified: ${new Intl.ListFormat('en-GB').format(compared)} are equal.`);
      report.line(`Not compared: ${notCompared.join('; ')}.`);
    }
    return differences.count === 0;
  }

  /** The target has acknowledged every key. So a difference is a fault only if no client or eviction explains it. */
  async #explainDifferences(
    lines: readonly string[],
    count: number,
    before: Activity,
    writer: Writer,
  ): Promise<void> {
    const { target, report } = this;
    const after = await readActivity(target);
    const { writes, flushes, evictions } = activityBetween(before, after, writer.sentCommands);
    const summary = `Keys that differ from the backup: ${count}.`;
    if (flushes > 0) throw new ToolError(`${summary} The target was flushed meanwhile.`);
    if (writes <= 0 && evictions <= 0) throw new ToolError([...lines, summary].join('\n'));
    for (const line of lines) report.line(line);
    report.warning(
      `${summary} Meanwhile clients have made ${describeWrites(target, writes)}, and the target has evicted ${counted(evictions, 'key')}.`,
    );
    if (evictions > 0) for (const { name } of target.shards) report.line(this.#memoryAdvice(name));
  }

  /** @param stopped null to end once the target has caught up */
  async #follow(
    replication: Replication,
    stopped: Promise<unknown> | null,
    interrupted: Promise<never>,
  ): Promise<void> {
    const { report } = this;
    const verifiedChanges = replication.changes;
    await Promise.race([replication.failed, interrupted, replication.catchUp()]);
    if (stopped !== null) {
      report.step('Following changes');
      report.line(
        'Ready to switch: stop the writes to the source, press Ctrl-C, then point the clients at the target.',
      );
      replication.showStatus();
      await Promise.race([replication.failed, stopped]);
      await Promise.race([replication.failed, replication.catchUp()]);
    }
    await replication.finish();
    if (replication.changes > verifiedChanges)
      report.line(
        `Changes since the verification, applied but not compared: ${replication.changes - verifiedChanges}.`,
      );
    if (replication.isSourceWritten)
      report.warning('The source had writes until a moment ago. Any further ones are not copied.');
  }

  /** Outside import-mode, a full target evicts keys instead of refusing writes. The verification would miss those of its own. */
  async #requireNoEvictions(): Promise<void> {
    for (const guard of this.#evictionGuards) await guard?.check();
  }

  /** @throws ToolError for what was left out, once the rest is on the target */
  #requireNoRefusals({ libraries, indexes, unsupported }: Writer): void {
    const { policy, report } = this;
    const failures: string[] = [];
    for (const [library, refusal] of libraries.refusals) {
      const line = `Function library '${libraryName(library)}' is not ${wordingOf(policy).participle}. ${refusal.error.message}`;
      if (policy.onConflict === 'keep' && refusal.reason === 'conflict') report.warning(line);
      else failures.push(line);
    }
    if (policy.onUnsupported === 'fail-last') {
      if (indexes.refused > 0) failures.push('The search indexes are not all restored.');
      if (unsupported > 0) failures.push(`Items that cannot be restored: ${unsupported}.`);
    }
    if (failures.length > 0)
      throw new ToolError([...failures, 'Everything else is on the target.'].join('\n'));
  }

  /** No limit is lifted. The user gets the commands that do that. */
  #remediesFor(error: ToolError): readonly string[] {
    if (error instanceof MemoryError || (error instanceof RefusalError && error.code === 'OOM'))
      return [this.#memoryAdvice(error.node)];
    return this.target.isLost && this.#phase !== 'verified' ? this.facts.clientLimitAdvice : [];
  }

  #memoryAdvice(node: string): string {
    return `Raise maxmemory on ${node}: CONFIG SET maxmemory ${this.plan.sufficientMemory.get(node) ?? 0}`;
  }

  /** Returns the function that advances the bar. The source may have gained keys since they were counted. */
  #startProgress(title: string): (keys: number) => void {
    this.report.step(title);
    const progress = this.report.progress(this.plan.keys, 'keys');
    let left = this.plan.keys;
    return (keys) => {
      if (left > 0 && keys > 0) progress.advance(Math.min(keys, left));
      left -= keys;
      if (left <= 0) progress.end();
    };
  }
}

function interrupt(): never {
  throw new ToolError('Interrupted.');
}
