/** Compares the target with the source: each key, the function libraries, and the keys that only the target has. */

import { ReplyError } from '../base/reply-reader.js';
import type { DataRecord } from '../native/import.js';
import type { Follower } from './follow/follower.js';
import type { Replication } from './follow/replication.js';
import { Findings } from './report.js';
import { CLOCK_TOLERANCE_MS, type Deployment, type KeyRequest } from './server/deployment.js';
import {
  ANOTHER_VALUE,
  compareStates,
  type DeadlineTolerance,
  describeKey,
  EXACT,
  hasExpired,
  hasRelativeTtls,
  type KeyState,
  MISSING,
  NO_DEADLINE,
  ONLY_ON_TARGET,
  OTHER_DELIVERY_COUNTS,
  stateRequests,
  toKeyStates,
} from './server/key-state.js';
import { libraryName } from './server/library.js';
import { sourceOffset } from './server/scan.js';
import { isAggregatedDifferently } from './server/series.js';
import { infoFields, type KeyName, type Reply } from './server/shard.js';
import { compareRecord } from './server/target-types.js';
import { ValueReader } from './server/value-reader.js';
import type { Source } from './source.js';
import type { Writer } from './write/writer.js';

/** What a verification has covered, as phrases for the user. */
export interface Coverage {
  readonly compared: string[];
  readonly notCompared: string[];
  /** They name the keys that differ for a reason that no repetition would remove. */
  readonly warnings: string[];
}

/** The properties that payloadDigest() leaves out. */
const NEVER_COMPARED = [
  "streams' counters, delivery times and consumers without pending entries",
  "the order of members in JSON, the spelling of its numbers, and a fraction's digits beyond a double's",
  'the items of top-k lists and the centroids of t-digests',
  'the rules and options of time series, apart from the retention',
  'the links of vector sets',
];

export interface Verification {
  readonly source: Source;
  readonly writer: Writer;
  readonly replication: Replication | null;
  readonly targetWasEmpty: boolean;
  /** Gets each difference. */
  readonly differences: Findings;
  readonly onCompared: (keys: number) => void;
}

export async function verify(verification: Verification): Promise<Coverage> {
  return new Verifier(verification, await ValueReader.of(verification.writer.target)).run();
}

class Verifier {
  /** The largest difference between two deadlines of a key that was accepted. */
  #deadlineErrorMs = 0;
  readonly #warnings: string[] = [];
  readonly #inexact = new Findings((line) => this.#warnings.push(line));
  readonly #followers: readonly Follower[];

  constructor(
    private readonly job: Verification,
    private readonly targetReader: ValueReader,
  ) {
    this.#followers = job.replication?.followers ?? [];
  }

  async run(): Promise<Coverage> {
    const { source, writer, targetWasEmpty } = this.job;
    const { server } = source;
    const libraries = await (server === null ? this.#compareFile() : this.#compareServer(server));
    const within = this.#deadlineErrorMs > 0 ? ` (to within ${this.#deadlineErrorMs} ms)` : '';
    const compared = ['values', `deadlines${within}`, 'field deadlines', 'stream groups'];
    const notCompared: string[] = [];
    if (writer.policy.database !== undefined) notCompared.push('other databases, and function libraries');
    else if (libraries !== null && (await this.#compareLibraries(libraries)))
      compared.push('function libraries');
    else notCompared.push('function libraries, because FUNCTION LIST was refused');
    if (targetWasEmpty) compared.push(server === null ? 'the number of keys' : 'the set of keys');
    else notCompared.push('keys that only the target has, because it was not empty');
    if (writer.skipped.count > 0) notCompared.push('skipped items');
    if (this.#inexact.count > 0) notCompared.push(`the keys of the warnings above (${this.#inexact.count})`);
    return {
      compared,
      notCompared: [...notCompared, ...NEVER_COMPARED],
      warnings: this.#warnings,
    };
  }

  /** Returns the file's libraries. A file cannot be asked for one key, so surplus keys are found by counting. */
  async #compareFile(): Promise<Set<string>> {
    const { source, writer, targetWasEmpty, differences, onCompared } = this.job;
    const { target, keptKeys } = writer;
    const libraries = new Set<string>();
    let permanent = 0;
    for await (const records of source.records()) {
      for (const { kind, data } of records) if (kind === 'library') libraries.add(data.toString('latin1'));
      const keys = records.filter(({ kind }) => kind === 'key');
      permanent += keys.filter(({ deadline }) => deadline === NO_DEADLINE).length;
      const now = target.now();
      const written = keys.filter((key) => !keptKeys.has(key) && !hasExpired(key.deadline, now));
      for (const [i, present] of (await this.targetReader.read(written)).entries()) {
        const difference = compareRecord(written[i]!, present, target);
        if (difference !== null) await this.#report(written[i]!, difference);
      }
      onCompared(keys.length);
    }
    if (!targetWasEmpty) return libraries;
    // Expiry lowers the total, so the number of keys without a deadline is compared separately.
    const found = await target.keyCounts();
    const surplus = Math.max(found.keys - writer.copied, found.permanent - permanent);
    if (surplus > 0) differences.add(`Keys on the target that are not in the file: at least ${surplus}.`);
    return libraries;
  }

  /** Returns the source's libraries, or null if it does not list them. */
  async #compareServer(source: Deployment): Promise<Set<string> | null> {
    const changes = this.job.replication?.changes;
    if (source.readsTouchKeys && this.#followers.length > 0) {
      await Promise.all(
        this.#followers.map(async (follower) => {
          for await (const records of follower.currentSnapshot()) await this.#compareSnapshot(records);
        }),
      );
    } else {
      await this.#compareByScan(source);
    }
    if (this.job.targetWasEmpty) await this.#compareKeySets(source, changes);
    if (source.version >= 7 && !(await source.listsLibraries())) return null;
    const libraries = await source.libraries();
    for (const follower of this.#followers) await follower.reach(await sourceOffset(follower.shard));
    return libraries;
  }

  async #compareSnapshot(records: readonly DataRecord[]): Promise<void> {
    const { writer, onCompared } = this.job;
    const keys = records.filter((record) => record.kind === 'key' && !writer.isSkipped(record));
    await writer.requireDatabases(keys);
    for (const [name, difference] of await this.#compare(keys, keys)) await this.#report(name, difference);
    onCompared(keys.length);
  }

  async #compareByScan(source: Deployment): Promise<void> {
    const { writer, onCompared } = this.job;
    const reader = await ValueReader.of(source);
    await source.each(async (shard) => {
      for await (const batch of shard.scan()) {
        const names = batch.filter((name) => !writer.isSkipped(name));
        await writer.requireDatabases(names.slice(0, 1));
        await this.#confirm(source, reader, [
          ...(await this.#compare(names, await reader.read(names))).keys(),
        ]);
        onCompared(names.length);
      }
    });
  }

  /** A target that has every key of an unchanged source, and as many keys, has no others. Expiry would blur the counts. */
  async #compareKeySets(source: Deployment, changesBefore: number | undefined): Promise<void> {
    const { writer, replication, differences } = this.job;
    const { target } = writer;
    const [theirs, ours] = await Promise.all([source.keyCounts(), target.keyCounts()]);
    const hasEveryKey =
      differences.count === 0 && writer.unsupported === 0 && replication?.changes === changesBefore;
    if (hasEveryKey && theirs.keys === theirs.permanent && ours.keys === theirs.keys) return;
    // A key that was written behind the cursor has not been compared, and nothing will bring it.
    if (replication === null && differences.count === 0 && theirs.keys > ours.keys)
      await this.#findKeysOnlyOn(source, target);
    await this.#findKeysOnlyOn(target, source);
  }

  async #findKeysOnlyOn(side: Deployment, other: Deployment): Promise<void> {
    const source = this.job.source.server!;
    const reader = await ValueReader.of(source);
    for (const shard of side.shards) {
      for await (const batch of shard.scan()) {
        const names = batch.filter((name) => !this.job.writer.isSkipped(name));
        if (names.length > 0 && !(await other.hasDatabase(names[0]!.db))) {
          for (const name of names) await this.#report(name, side === source ? MISSING : ONLY_ON_TARGET);
          continue;
        }
        const types = await other.types(names);
        await this.#confirm(
          source,
          reader,
          names.filter((_, i) => types[i] === 'none'),
        );
      }
    }
  }

  /** Every shard needs every library. Returns false if the target does not list them. */
  async #compareLibraries(expected: ReadonlySet<string>): Promise<boolean> {
    const { source, writer, differences } = this.job;
    const { target } = writer;
    if (expected.size === 0) return true;
    if (!(await target.listsLibraries())) return false;
    const found = await target.each((shard) => shard.libraries());
    // A library that the source has replaced or deleted meanwhile is no difference.
    const current = (await source.server?.libraries()) ?? expected;
    for (const [i, { name }] of target.shards.entries()) {
      for (const library of expected) {
        if (current.has(library) && !found[i]!.includes(library) && !writer.libraries.refusals.has(library))
          differences.add(`Function library '${libraryName(library)}' is missing or different on ${name}.`);
      }
    }
    return true;
  }

  /** Says how the target differs from a server, for each key that does. */
  async #compare(names: readonly KeyName[], expected: readonly KeyState[]): Promise<Map<KeyName, string>> {
    const source = this.job.source.server!;
    const actual = await this.targetReader.read(names);
    const tolerance = this.#toleranceFor(source);
    // The source's clock decides, so a key that the target has expired too early is a difference.
    const now = source.now();
    const differences = new Map<KeyName, string>();
    for (const [i, theirs] of expected.entries()) {
      const ours = actual[i]!;
      const difference = compareStates(theirs, ours, now, tolerance);
      if (difference !== null) differences.set(names[i]!, difference);
      else if (tolerance !== EXACT && theirs.data !== null && ours.data !== null) {
        const error = Math.abs(Number(ours.deadline) - Number(theirs.deadline));
        if (error <= tolerance.lateMs) this.#deadlineErrorMs = Math.max(this.#deadlineErrorMs, error);
      }
    }
    return differences;
  }

  /** A relative TTL is off by the time that it took to read, or to reach the target through the replication log. */
  #toleranceFor(source: Deployment): DeadlineTolerance {
    if (!hasRelativeTtls(source)) return EXACT;
    const earlyMs = CLOCK_TOLERANCE_MS + source.longestReadMs;
    return { earlyMs, lateMs: earlyMs + Math.max(0, ...this.#followers.map(({ ageMs }) => ageMs)) };
  }

  /** Looks again at keys of one database that seemed to differ: they may have changed or expired between the two reads. */
  async #confirm(source: Deployment, reader: ValueReader, names: readonly KeyName[]): Promise<void> {
    if (names.length === 0) return;
    const confirmed =
      this.#followers.length === 0 ? [...(await this.#compare(names, await reader.read(names)))] : [];
    for (const follower of this.#followers) {
      const owned = names.filter((name) => source.owns(follower.shard, name));
      // The read can expire a key on the source, and that deletion is logged after the offset that was read. So compare twice.
      for (const group of transactionsOf(owned, source, reader)) {
        const suspects = [...(await this.#compareAtOffset(source, follower, group)).keys()];
        if (suspects.length > 0) confirmed.push(...(await this.#compareAtOffset(source, follower, suspects)));
      }
    }
    for (const [name, difference] of confirmed) await this.#report(name, difference);
  }

  /**
   * Reads the keys and the replication offset atomically, and compares while the target is stopped at that offset. Calls for one
   * shard must not overlap.
   */
  async #compareAtOffset(
    source: Deployment,
    follower: Follower,
    names: readonly KeyName[],
  ): Promise<Map<KeyName, string>> {
    const { db, key } = names[0]!;
    const plain = (...args: string[]): KeyRequest => ({ db, key, args });
    const transaction = [
      plain('MULTI'),
      ...stateRequests(source, names),
      plain('INFO', 'replication'),
      plain('EXEC'),
    ];
    follower.stopAt(0);
    try {
      const replies = (await source.askAll(transaction)).at(-1) as Reply[];
      const refusal = replies.find((reply) => reply instanceof ReplyError);
      if (refusal !== undefined) throw follower.shard.refusal('EXEC', refusal);
      const offset = Number(infoFields(replies.pop()).master_repl_offset);
      const expected = toKeyStates(source, replies);
      follower.stopAt(offset);
      await follower.reach(offset);
      return await this.#compare(names, expected);
    } finally {
      follower.stopAt(Infinity);
    }
  }

  /** Why the replayed commands cannot give the key exactly the source's value, or null. */
  async #inexactCause(name: KeyName, difference: string): Promise<string | null> {
    const { source, replication, writer } = this.job;
    if (replication === null) return null;
    if (difference === OTHER_DELIVERY_COUNTS)
      return 'a primary does not replicate a repeated read of pending entries';
    if (difference !== ANOTHER_VALUE) return null;
    if (replication.hasRetimed(name)) return "its increments since the snapshot have the target's times";
    return (await isAggregatedDifferently(source.server!, writer.target, name))
      ? 'each side has computed its own aggregates since the snapshot'
      : null;
  }

  async #report(name: KeyName, difference: string): Promise<void> {
    const { writer, targetWasEmpty, differences } = this.job;
    // A key that has expired on the source is not copied, so the target's own key of that name stays.
    if ((difference === ONLY_ON_TARGET && !targetWasEmpty) || writer.isSkipped(name)) return;
    const cause = await this.#inexactCause(name, difference);
    if (cause === null) differences.add(`Key ${describeKey(name)} ${difference}.`);
    else this.#inexact.add(`Key ${describeKey(name)} ${difference}: ${cause}.`);
  }
}

/** A cluster takes one slot in a transaction, and a cache may have room for only one reply. */
function transactionsOf(
  names: readonly KeyName[],
  source: Deployment,
  reader: ValueReader,
): (readonly KeyName[])[] {
  return source.clustered || reader.evicts || names.length === 0 ? names.map((name) => [name]) : [names];
}
