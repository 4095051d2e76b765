/**
 * Writes RDB files to a running deployment, for `kvasir backup restore` and `kvasir cluster restore`. Unlike an import, it
 * expects clients on the target, and can be repeated after an interruption.
 */
import { counted } from '../../client/cluster/node-state.js';
import { NodeError, ToolError } from '../../client/errors.js';
import type { DataRecord } from '../../native/import.js';
import type { Report } from '../cluster/screen.js';
import { type Activity, readActivity } from '../import/activity.js';
import type { Deployment } from '../import/deployment.js';
import { EvictionGuard, payloadMemory } from '../import/eviction-guard.js';
import { Findings } from '../import/findings.js';
import { KeySet } from '../import/key-set.js';
import { describeKey, hasExpired, isUnfinishedKey, readKey, readKeyIfAllowed } from '../import/key-state.js';
import { libraryConflict, libraryName } from '../import/library.js';
import { requireNoOtherImport } from '../import/other-imports.js';
import { type CopyPlan, type PreflightOptions, preflight } from '../import/preflight.js';
import type { RdbFile } from '../import/rdb-file.js';
import { compareRestored } from '../import/restored-state.js';
import { CLIENT_SHARE, readReplyLimit } from '../import/size-limits.js';
import { ValueReader } from '../import/value-reader.js';
import { Writer } from '../import/writer.js';
import { beforeAnyWrite, type UndoCopy } from '../undo/copy.js';
import { Deletions, reportingInterruption } from '../undo/deletions.js';
import type { Shortages } from '../undo/memory-limit.js';
import { Replicas } from '../undo/replicas.js';

/** A target that has no memory to spare gets requests of about this size in all, before the tool waits for their replies. */
const TIGHT_BATCH_BYTES = 8 << 10;

export interface RunOptions {
  /** The target's data before the restore. */
  readonly undo: UndoCopy | null;
  /** Says how to continue after a failure. */
  readonly advice?: (isFlushed: boolean) => string;
  /** The keys will fill these shards to their maxmemory. */
  readonly shortages?: Shortages;
  /** How long the target's replicas may make no progress at the end. */
  readonly patienceMs?: number;
}

const isKey = ({ kind }: DataRecord): boolean => kind === 'key';

export class LiveRestore {
  /** The libraries that the target has refused, by source. They must not keep the keys from a target that was just flushed. */
  readonly #refused = new Map<string, { record: DataRecord; error: NodeError }>();

  private constructor(
    private readonly file: RdbFile,
    private readonly target: Deployment,
    private readonly options: PreflightOptions,
    private readonly report: Report,
    readonly plan: CopyPlan,
    private readonly replicas: Replicas,
  ) {}

  /** Checks the files against the target, and prints the plan. It writes nothing. @throws ToolError */
  static async prepare(
    file: RdbFile,
    target: Deployment,
    options: PreflightOptions,
    report: Report,
  ): Promise<LiveRestore> {
    await target.addPrimariesWithoutSlots();
    await target.each(requireNoOtherImport);
    const replicas = await Replicas.ofTarget(target);
    // This restore may need such a name itself, and the two values would mix.
    const finished = file.filter(({ kind, key }) => kind !== 'key' || !isUnfinishedKey(key));
    const plan = await preflight(finished, target, { ...options, isRestore: true }, report);
    const restore = new LiveRestore(finished, target, options, report, plan, replicas);
    await restore.#printPlan();
    return restore;
  }

  /**
   * Returns false if clients or evictions have changed keys before they were compared, if a key cannot be read, or
   * if a replica is not known to have the keys.
   * @throws ToolError
   */
  async run({
    undo,
    advice = () => 'Run it again to continue.',
    shortages = new Map(),
    patienceMs,
  }: RunOptions): Promise<boolean> {
    const { target, options, report } = this;
    const deletions = options.flush || options.replace ? new Deletions(options) : null;
    // The undo copy and the deletions rely on the slot map.
    if (deletions !== null) await beforeAnyWrite(() => target.requireAgreement());
    let isFlushed = false;
    const state = (): string =>
      [`The restore is incomplete. ${advice(isFlushed)}`, deletions?.describe(false), undo?.advice]
        .filter((line) => line !== undefined)
        .join('\n');
    try {
      const isVerified = await reportingInterruption(state, async () => {
        if (options.flush) await deletions?.flush(target, 'FLUSHALL');
        isFlushed = true;
        const isEqual = await this.#writeAndVerify(options.flush ? null : deletions, shortages);
        const lag = await this.replicas.findLag(patienceMs);
        if (lag === null) return isEqual;
        await target.requireStillPrimaries();
        report.warning(lag);
        return false;
      });
      if (deletions !== null) report.line(deletions.describe(true));
      return isVerified;
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      throw new ToolError(`${error.message}\n${state()}`);
    }
  }

  async #writeAndVerify(deletions: Deletions | null, shortages: Shortages): Promise<boolean> {
    const { target, options, report, plan } = this;
    const before = await readActivity(target);
    const writer = new Writer(target, options, false, new Findings((line) => report.warning(line)));
    writer.keptKeys = new KeySet(options.replace ? 0 : plan.keys);
    writer.deletions = deletions;
    writer.ceilings = shortages;
    writer.deletesExpired = Boolean(options.readsUndoCopy && options.replace && !options.flush);
    await this.#write(writer, shortages.size > 0);
    report.ok(
      `Copied ${writer.copied} keys.${writer.expired > 0 ? ` ${writer.expired} more had expired.` : ''}`,
    );
    if (writer.keptKeys.size > 0)
      report.line(`Left as they were on the target: ${counted(writer.keptKeys.size, 'key')}.`);
    const isVerified = await this.#verify(writer, before);
    await target.requireStillPrimaries();
    this.#reportRefusals(writer);
    return isVerified;
  }

  get contents(): string {
    const { keys, expired, libraries } = this.plan;
    return `${counted(keys - expired, 'key')} and ${counted(libraries.size, 'function library')}`;
  }

  async #printPlan(): Promise<void> {
    const { target, options, report, plan } = this;
    report.step(`Plan for restoring ${this.contents}:`);
    if (options.flush) report.line(`  Deleted first: ${counted((await target.keyCounts()).keys, 'key')}`);
    for (const [name, keys] of plan.keysByShard) report.line(`  ${counted(keys, 'key')} to ${name}`);
    if (plan.expired > 0) report.line(`  Expired since the backup: ${counted(plan.expired, 'key')}`);
    if (plan.differing > 0)
      report.line(
        `  Different on the target, and ${options.replace ? 'overwritten' : 'kept'}: ${counted(plan.differing, 'key')}`,
      );
    for (const key of plan.differences) report.line(`    ${key}`);
    const present = await target.libraries();
    for (const library of plan.libraries)
      if (libraryConflict(library, present) !== null)
        report.line(`  Overwritten: function library '${libraryName(library)}'`);
  }

  async #write(writer: Writer, isTight: boolean): Promise<void> {
    const { target, options, plan } = this;
    const guards = options.allowsEviction ? [] : await target.each((shard) => EvictionGuard.of(shard));
    await this.#eachBatch('Restoring', async (records) => {
      for (const { key, data } of plan.mayNotFit ? records.filter(isKey) : [])
        await guards[target.shards.indexOf(target.shardOf(key))]?.reserve(payloadMemory(key, data));
      for (const record of records) if (record.kind === 'library') await this.#writeLibrary(writer, record);
      const others = records.filter(({ kind }) => kind !== 'library');
      for (const batch of isTight ? smallBatches(others) : [others]) await writer.write(batch);
      for (const guard of guards) await guard?.check();
    });
    // A function that has moved to another library is in the way until that library is restored.
    for (let before = Infinity; this.#refused.size < before; ) {
      before = this.#refused.size;
      for (const { record } of [...this.#refused.values()]) await this.#writeLibrary(writer, record);
    }
  }

  async #writeLibrary(writer: Writer, record: DataRecord): Promise<void> {
    const library = record.data.toString('latin1');
    try {
      await writer.write([record]);
      this.#refused.delete(library);
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      // A server can hold a library that it would not load, such as JavaScript with js-functions-enabled no.
      if (await this.target.holdsLibrary(library)) this.#refused.delete(library);
      else this.#refused.set(library, { record, error });
    }
  }

  /** @throws ToolError */
  #reportRefusals({ indexes }: Writer): void {
    const failures: string[] = [];
    for (const [library, { error }] of this.#refused) {
      const line = `Function library '${libraryName(library)}' is not restored. ${error.message}`;
      if (this.options.keepExisting && error.detail.endsWith('already exists')) this.report.warning(line);
      else failures.push(line);
    }
    if (this.options.readsUndoCopy && indexes.refused > 0)
      failures.push('The search indexes are not all restored.');
    if (failures.length > 0) throw new ToolError([...failures, 'The keys are restored.'].join('\n'));
  }

  /** The target has acknowledged every key. So a difference is a fault only if nothing else explains it. */
  async #verify({ keptKeys, sentCommands }: Writer, before: Activity): Promise<boolean> {
    const { target, report } = this;
    const read = this.options.readsUndoCopy ? readKeyIfAllowed : readKey;
    const lines: string[] = [];
    const differences = new Findings((line) => lines.push(line));
    const replyLimit = (await readReplyLimit(target)) * CLIENT_SHARE;
    const reader = await ValueReader.of(target);
    let [unread, refused] = [0, 0];
    const compare = async (record: DataRecord): Promise<void> => {
      if (keptKeys?.has(record) || hasExpired(record.deadline, target.now())) return;
      if (record.data.length > replyLimit) return void unread++;
      const present = await read(target, record);
      if (present === null) return void refused++;
      const difference = compareRestored(record, present, target);
      if (difference !== null) differences.add(`Key ${describeKey(record)} ${difference}.`);
    };
    await this.#eachBatch('Verifying', (records) => reader.map(records.filter(isKey), compare));
    if (unread > 0)
      report.warning(
        `Not verified, because they exceed a third of the target's maxmemory-clients or client-output-buffer-limit: ${counted(unread, 'key')}.`,
      );
    if (refused > 0)
      report.warning(
        `Not verified, because the target refuses DUMP or PEXPIRETIME: ${counted(refused, 'key')}.`,
      );
    if (differences.count === 0) return unread + refused === 0;
    const after = await readActivity(target);
    const evictions = after.evictions - before.evictions;
    const writes = after.writes - before.writes - sentCommands;
    const summary = `Keys that differ from the backup: ${differences.count}.`;
    if (after.flushes > before.flushes) throw new ToolError(`${summary} The target was flushed meanwhile.`);
    if (writes <= 0 && evictions <= 0) throw new ToolError([...lines, summary].join('\n'));
    for (const line of lines) report.line(line);
    report.warning(
      `${summary} Meanwhile clients have made ${counted(Math.max(0, writes), 'write')}, and the target has evicted ${counted(evictions, 'key')}.`,
    );
    return false;
  }

  async #eachBatch(title: string, work: (records: readonly DataRecord[]) => Promise<unknown>): Promise<void> {
    this.report.step(title);
    const progress = this.report.progress(this.plan.keys, 'keys');
    try {
      for await (const records of this.file.records(true)) {
        await work(records);
        if (records.some(isKey)) progress.advance(records.filter(isKey).length);
      }
    } finally {
      progress.end();
    }
  }
}

function* smallBatches(records: readonly DataRecord[]): Generator<DataRecord[]> {
  let [start, bytes] = [0, 0];
  for (const [i, { key, data }] of records.entries()) {
    bytes += key.length + data.length;
    if (bytes < TIGHT_BATCH_BYTES && i + 1 < records.length) continue;
    yield records.slice(start, i + 1);
    [start, bytes] = [i + 1, 0];
  }
}
