/** Compares the target with the source: each key, the function libraries, and the keys that only the target has. */

import { ReplyError } from '../../base/reply-reader.js';
import { NodeError } from '../../client/errors.js';
import type { DataRecord } from '../../native/import.js';
import { CLOCK_TOLERANCE_MS, type Deployment, infoFields, type KeyName, type Reply } from './deployment.js';
import { Findings } from './findings.js';
import type { Follower } from './follower.js';
import {
  ANOTHER_VALUE,
  compareStates,
  type DeadlineTolerance,
  deadlineCommand,
  describeKey,
  EXACT,
  hasRelativeTtls,
  type KeyState,
  NO_DEADLINE,
  ONLY_ON_TARGET,
  readKey,
  toKeyState,
} from './key-state.js';
import { libraryName } from './library.js';
import { RdbFile } from './rdb-file.js';
import { isAggregatedDifferently } from './series.js';
import { type Source, sourceOffset } from './source.js';
import { ValueReader } from './value-reader.js';
import type { Writer } from './writer.js';

/** What a verification has covered, as phrases for the user. */
export interface Coverage {
  readonly compared: string[];
  readonly notCompared: string[];
  /** They name the series that differ for a reason that no repetition would remove. */
  readonly warnings: string[];
}

/** The properties that payloadDigest() leaves out. */
const NEVER_COMPARED = [
  "streams' counters, delivery times and consumers without pending entries",
  'the order of members and the spelling of numbers in JSON',
  'the counts of top-k lists and the centroids of t-digests',
  'the rules and options of time series, apart from the retention',
  'the links of vector sets',
];

const readStates = (
  source: Deployment,
  reader: ValueReader,
  names: readonly KeyName[],
): Promise<(KeyName & KeyState)[]> =>
  reader.map(names, async (name) => ({ ...name, ...(await readKey(source, name)) }));

export class Verifier {
  /** The largest difference between two deadlines of a key that was accepted. */
  #deadlineErrorMs = 0;
  #targetWasEmpty = true;
  #targetReader!: ValueReader;
  readonly #warnings: string[] = [];
  readonly #inexact = new Findings((line) => this.#warnings.push(line));

  /** @param followers One for each shard of the source, or none. */
  constructor(
    private readonly source: Source,
    private readonly writer: Writer,
    private readonly followers: readonly Follower[],
    private readonly differences: Findings,
    private readonly onCompared: (keys: number) => void,
  ) {}

  /** Adds each difference to `differences`. */
  async run(targetWasEmpty: boolean): Promise<Coverage> {
    const { source, writer } = this;
    this.#targetWasEmpty = targetWasEmpty;
    this.#targetReader = await ValueReader.of(writer.target);
    const libraries =
      source instanceof RdbFile ? await this.#compareFile(source) : await this.#compareServer(source);
    const within = this.#deadlineErrorMs > 0 ? ` (to within ${this.#deadlineErrorMs} ms)` : '';
    const compared = ['values', `deadlines${within}`, 'field deadlines', 'stream groups'];
    const notCompared: string[] = [];
    if (libraries !== null && (await this.#compareLibraries(libraries))) compared.push('function libraries');
    else notCompared.push('function libraries, because FUNCTION LIST was refused');
    if (targetWasEmpty) compared.push(source instanceof RdbFile ? 'the number of keys' : 'the set of keys');
    else notCompared.push('keys that only the target has, because it was not empty');
    if (writer.skipped.count > 0) notCompared.push('skipped items');
    if (this.#inexact.count > 0)
      notCompared.push(`time series that the target has computed differently (${this.#inexact.count})`);
    return { compared, notCompared: [...notCompared, ...NEVER_COMPARED], warnings: this.#warnings };
  }

  /** Returns the file's libraries. A file cannot be asked for one key, so surplus keys are found by counting. */
  async #compareFile(file: RdbFile): Promise<Set<string>> {
    const { target, copied } = this.writer;
    const libraries = new Set<string>();
    let permanent = 0;
    for await (const records of file.records(true)) {
      for (const { kind, data, deadline } of records) {
        if (kind === 'library') libraries.add(data.toString('latin1'));
        if (kind === 'key' && deadline === NO_DEADLINE) permanent++;
      }
      await this.#compareRecords(records);
    }
    if (!this.#targetWasEmpty) return libraries;
    // Expiry lowers the total, so the number of keys without a deadline is compared separately.
    const found = await target.keyCounts();
    const surplus = Math.max(found.keys - copied, found.keys - found.expiring - permanent);
    if (surplus > 0)
      this.differences.add(`Keys on the target that are not in the file: at least ${surplus}.`);
    return libraries;
  }

  /** Returns the source's libraries, or null if it does not list them. */
  async #compareServer(source: Deployment): Promise<Set<string> | null> {
    if (source.readsTouchKeys && this.followers.length > 0) {
      await Promise.all(
        this.followers.map(async (follower) => {
          for await (const records of follower.currentSnapshot()) await this.#compareRecords(records);
        }),
      );
    } else {
      await this.#compareByScan(source);
    }
    if (this.#targetWasEmpty) await this.#findSurplus(source);
    if (source.version >= 7 && !(await source.listsLibraries())) return null;
    const libraries = await source.libraries();
    for (const follower of this.followers) await follower.reach(await sourceOffset(follower.shard));
    return libraries;
  }

  async #compareRecords(records: readonly DataRecord[]): Promise<void> {
    const keys = records.filter((record) => record.kind === 'key' && !this.writer.isSkipped(record));
    for (const db of new Set(keys.map((key) => key.db))) await this.writer.requireDatabase(db);
    await this.#targetReader.map(keys, async (key) => this.#report(key, await this.#compare(key, key)));
    this.onCompared(keys.length);
  }

  async #compareByScan(source: Deployment): Promise<void> {
    const reader = await ValueReader.of(source);
    await source.each(async (shard) => {
      for await (const batch of shard.scan()) {
        const names = batch.filter((name) => !this.writer.isSkipped(name));
        if (names.length > 0) await this.writer.requireDatabase(names[0]!.db);
        const states = await readStates(source, reader, names);
        const results = await this.#targetReader.map(states, (state) => this.#compare(state, state));
        await this.#confirm(
          source,
          names.filter((_, i) => results[i] !== null),
        );
        this.onCompared(names.length);
      }
    });
  }

  /** Reports keys that only the target has. */
  async #findSurplus(source: Deployment): Promise<void> {
    for (const shard of this.writer.target.shards) {
      for await (const names of shard.scan()) {
        if (names.length > 0 && !(await source.hasDatabase(names[0]!.db))) {
          for (const name of names) await this.#report(name, ONLY_ON_TARGET);
          continue;
        }
        const found = await Promise.all(names.map((name) => source.exists(name)));
        await this.#confirm(
          source,
          names.filter((_, i) => !found[i]),
        );
      }
    }
  }

  /** Every shard needs every library. Returns false if the target does not list them. */
  async #compareLibraries(expected: ReadonlySet<string>): Promise<boolean> {
    const { source } = this;
    const { target } = this.writer;
    if (expected.size === 0) return true;
    if (!(await target.listsLibraries())) return false;
    const found = await target.each((shard) => shard.libraries());
    // A library that the source has replaced or deleted meanwhile is no difference.
    const current = source instanceof RdbFile ? expected : await source.libraries();
    for (const [i, { name }] of target.shards.entries()) {
      for (const library of expected) {
        if (current.has(library) && !found[i]!.includes(library))
          this.differences.add(
            `Function library '${libraryName(library)}' is missing or different on ${name}.`,
          );
      }
    }
    return true;
  }

  async #compare(name: KeyName, expected: KeyState): Promise<string | null> {
    const actual = await readKey(this.writer.target, name);
    const tolerance = this.#tolerance;
    // The source's clock decides, so a key that the target has expired too early is a difference.
    const now = (this.source instanceof RdbFile ? this.writer.target : this.source).now();
    const difference = compareStates(expected, actual, now, tolerance);
    if (tolerance !== EXACT && difference === null && expected.data !== null && actual.data !== null) {
      const error = Math.abs(Number(actual.deadline) - Number(expected.deadline));
      if (error <= tolerance.lateMs) this.#deadlineErrorMs = Math.max(this.#deadlineErrorMs, error);
    }
    return difference;
  }

  /**
   * How far deadlines may differ. A relative TTL is off by the time that it took to read, or to reach the
   * target through the replication log.
   */
  get #tolerance(): DeadlineTolerance {
    const { source, followers } = this;
    if (source instanceof RdbFile || !hasRelativeTtls(source)) return EXACT;
    const earlyMs = CLOCK_TOLERANCE_MS + source.longestReadMs;
    return { earlyMs, lateMs: earlyMs + Math.max(0, ...followers.map(({ ageMs }) => ageMs)) };
  }

  /** Looks again at keys that seemed to differ: they may have changed or expired between the two reads. */
  async #confirm(source: Deployment, names: readonly KeyName[]): Promise<void> {
    if (this.followers.length === 0) {
      if (names.length === 0) return;
      const states = await readStates(source, await ValueReader.of(source), names);
      await this.#targetReader.map(states, async (state) =>
        this.#report(state, await this.#compare(state, state)),
      );
      return;
    }
    for (const name of names) {
      const follower = this.followers.find(({ shard }) => shard === source.shardOf(name.key))!;
      // The read can expire the key on the source, and that deletion is logged after the offset that was
      // read. So compare twice.
      if ((await this.#compareAtOffset(source, follower, name)) !== null)
        await this.#report(name, await this.#compareAtOffset(source, follower, name));
    }
  }

  /**
   * Reads the key and the replication offset atomically, and compares while the target is stopped at that offset. Calls for one
   * shard must not overlap.
   */
  async #compareAtOffset(source: Deployment, follower: Follower, name: KeyName): Promise<string | null> {
    const { shard } = follower;
    const transaction = [
      ['MULTI'],
      ['DUMP', name.key],
      [deadlineCommand(source), name.key],
      ['INFO', 'replication'],
      ['EXEC'],
    ];
    follower.stopAt(0);
    try {
      const replies = await Promise.all(transaction.map((args) => shard.ask(args, name.db)));
      const [dump, time, info] = replies.at(-1) as [Reply, Reply, Reply];
      if (dump instanceof ReplyError) throw new NodeError(shard.name, dump.message);
      const expected = toKeyState(source, dump, time);
      const offset = Number(infoFields(info).master_repl_offset);
      follower.stopAt(offset);
      await follower.reach(offset);
      return await this.#compare(name, expected);
    } finally {
      follower.stopAt(Infinity);
    }
  }

  /** Why the replayed commands cannot give the key exactly the source's value, or null. */
  async #inexactCause(name: KeyName): Promise<string | null> {
    const { source, followers, writer } = this;
    if (source instanceof RdbFile || followers.length === 0) return null;
    if (followers.some(({ replayer }) => replayer.hasRetimed(name)))
      return "its increments since the snapshot have the target's times";
    return (await isAggregatedDifferently(source, writer.target, name))
      ? 'each side has computed its own aggregates since the snapshot'
      : null;
  }

  async #report(name: KeyName, difference: string | null): Promise<void> {
    // A key that has expired on the source is not copied, so the target's own key of that name stays.
    if (difference === ONLY_ON_TARGET && !this.#targetWasEmpty) return;
    if (difference === null || this.writer.isSkipped(name)) return;
    const cause = difference === ANOTHER_VALUE ? await this.#inexactCause(name) : null;
    if (cause === null) this.differences.add(`Key ${describeKey(name)} ${difference}.`);
    else this.#inexact.add(`Key ${describeKey(name)} ${difference}: ${cause}.`);
  }
}
