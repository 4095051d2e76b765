/** Writes the records of a source to the target, and applies the rules for existing and unsupported keys. */

import { ReplyError, ReplyReader } from '../../base/reply-reader.js';
import type { Argument } from '../../client/connection.js';
import { ToolError } from '../../client/errors.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';
import { type Policy, refusalOf } from '../policy.js';
import { Findings, type Report } from '../report.js';
import type { Deployment, KeyRequest } from '../server/deployment.js';
import { hasRoomFor } from '../server/eviction-guard.js';
import { IndexCopier } from '../server/indexes.js';
import { KeySet } from '../server/key-set.js';
import { describeKey, hasExpired, NO_DEADLINE, temporaryName } from '../server/key-state.js';
import type { KeyName, Reply } from '../server/shard.js';
import { readRestoreLimit, writesString } from '../server/size-limits.js';
import { fitsRestore, isRestored } from '../server/target-types.js';
import type { Deletions } from './deletions.js';
import { LibraryWriter } from './libraries.js';

const COMMAND_BATCH_BYTES = 256 << 10;

export const UNFINISHED_MIGRATION =
  'The snapshot holds an unfinished slot migration. Take another when that has ended.';

export const missingDatabase = (target: Deployment, db: number): string =>
  `The target has no database ${db}. Restart it with a higher '${target.clustered ? 'cluster-databases' : 'databases'}'.`;

export const beyondDatabaseZero = (side: 'source' | 'target', db: number): string =>
  `The URL names database 0, but the ${side} has keys in database ${db}. To import only database 0, add --db 0. For all databases, leave the database out of the URLs.`;

export interface WriterSetup {
  /** Null unless the policy deletes. */
  readonly deletions: Deletions | null;
  /** The replication log is applied after the records. It may extend a deadline that has passed. */
  readonly isFollowing: boolean;
  readonly report: Report;
}

export class Writer {
  copied = 0;
  expired = 0;
  /** The items that skip() has left out. */
  unsupported = 0;
  sentCommands = 0;
  readonly skipped: Findings;
  /** With Policy.expectsClients, the keys that were not written because the target has them. */
  readonly keptKeys = new KeySet();
  /** The keys that the target had and the source has not overwritten. Empty until listOwnKeys(). */
  readonly ownKeys = new KeySet();
  readonly indexes: IndexCopier;
  readonly libraries: LibraryWriter;
  /** The names of the keys that were left out, by database. */
  readonly #skippedKeys = new Map<number, Set<string>>();
  /** Null unless keys are replaced. */
  readonly #replacing: Deletions | null;
  readonly #isFollowing: boolean;
  #restoreLimit: Promise<number> | null = null;

  constructor(
    readonly target: Deployment,
    readonly policy: Policy,
    { deletions, isFollowing, report }: WriterSetup,
  ) {
    this.#replacing = policy.onConflict === 'replace' ? deletions : null;
    this.#isFollowing = isFollowing;
    this.skipped = new Findings((line) => report.warning(line));
    this.indexes = new IndexCopier(target, (text) => this.skipped.add(`Skipped: ${text}`));
    this.libraries = new LibraryWriter(target, this.#replacing !== null);
  }

  /** Precondition: no key has been written yet. */
  async listOwnKeys(): Promise<void> {
    await this.target.each(async (shard) => {
      for await (const names of shard.scan()) for (const name of names) this.ownKeys.add(name);
    });
  }

  /** Returns the number of keys among the records. */
  async write(records: readonly DataRecord[]): Promise<number> {
    const { target } = this;
    for (const record of records) {
      const { kind, data } = record;
      if (kind === 'slot-import') throw new ToolError(UNFINISHED_MIGRATION);
      if (kind === 'library') await this.libraries.write(data.toString('latin1'));
      else if (kind === 'index') await this.indexes.copy(record.db, data);
      else if (kind === 'unsupported-key') this.skip(data.toString('latin1'), record);
      else if (kind === 'unsupported-data') this.skip(data.toString('latin1'));
    }
    const keys = records.filter(({ kind }) => kind === 'key');
    await this.requireDatabases(keys);
    this.#restoreLimit ??= readRestoreLimit(target);
    const limit = await this.#restoreLimit;
    const now = target.now();
    const live = this.#isFollowing ? keys : keys.filter(({ deadline }) => !hasExpired(deadline, now));
    this.expired += keys.length - live.length;
    const restored: DataRecord[] = [];
    const built: DataRecord[] = [];
    for (const record of live) {
      this.ownKeys.delete(record);
      const isWhole = fitsRestore(target, record.data, limit) || (await isRestored(target, record, limit));
      (isWhole ? restored : built).push(record);
    }
    const writes = [
      this.#restore(restored),
      ...built.map(async (record) =>
        this.#count(record, await this.#build(record, record.data.length > limit)),
      ),
    ];
    // After a refusal the other writes go on, and what they delete must be counted.
    await Promise.allSettled(writes);
    await Promise.all(writes);
    return keys.length;
  }

  /** Records that something is left out. @throws ToolError unless that was allowed */
  skip(reason: string, name?: KeyName): void {
    if (this.policy.onUnsupported === 'refuse') throw new ToolError(refusalOf(reason, this.policy));
    if (name !== undefined) {
      if (this.isSkipped(name)) return;
      this.skippedKeys(name.db).add(name.key);
    }
    this.unsupported++;
    this.skipped.add(`Skipped: ${reason}`);
  }

  isSkipped({ db, key }: KeyName): boolean {
    return this.skipped.count > 0 && this.skippedKeys(db).has(key);
  }

  skippedKeys(db: number): Set<string> {
    if (!this.#skippedKeys.has(db)) this.#skippedKeys.set(db, new Set());
    return this.#skippedKeys.get(db)!;
  }

  async requireDatabases(names: readonly KeyName[]): Promise<void> {
    for (const db of new Set(names.map((name) => name.db))) await this.requireDatabase(db);
  }

  async requireDatabase(db: number): Promise<void> {
    if (db !== 0 && this.policy.onlyDatabaseZero) throw new ToolError(beyondDatabaseZero('source', db));
    if (!(await this.target.hasDatabase(db))) throw new ToolError(missingDatabase(this.target, db));
  }

  /** Runs a command on the key's shard. @throws RefusalError */
  send({ db, key }: KeyName, args: readonly Argument[]): Promise<void> {
    return this.sendAll([{ db, key, args }]);
  }

  async sendAll(requests: readonly KeyRequest[]): Promise<void> {
    await this.#run(requests, null);
  }

  /**
   * Says of each request whether it has succeeded.
   * @param deletions for requests that remove the old value of their key
   * @throws RefusalError for an error reply, unless its code is `tolerated`
   */
  async #run(
    requests: readonly KeyRequest[],
    deletions: Deletions | null,
    tolerated?: string,
  ): Promise<boolean[]> {
    this.sentCommands += requests.length;
    const replies = await (deletions?.overwrite(requests) ?? this.target.requestAll(requests));
    return requests.map((request, i) => {
      const refusal = refusalIn(request.args, replies[i]!);
      if (refusal === undefined || refusal.code === tolerated) return refusal === undefined;
      throw this.target
        .shardOf(request)
        .refusal(`${request.args[0]} of key ${describeKey(request)}`, refusal);
    });
  }

  /** A key that exists is no error in a one-time copy: SCAN may have returned it twice, and verification checks its value. */
  #count(record: DataRecord, isWritten: boolean): void {
    if (isWritten) this.copied++;
    else if (this.#isFollowing)
      throw new ToolError(`Key ${describeKey(record)} has appeared on the target during the import.`);
    else if (this.policy.expectsClients) this.keptKeys.add(record);
  }

  async #restore(records: readonly DataRecord[]): Promise<void> {
    const requests = records.map(({ db, key, deadline, data }) => {
      const args =
        deadline === NO_DEADLINE ? ['RESTORE', key, '0', data] : ['RESTORE', key, deadline, data, 'ABSTTL'];
      if (this.#replacing !== null) args.push('REPLACE');
      return { db, key, args };
    });
    const results = await this.#run(requests, this.#replacing, 'BUSYKEY');
    for (const [i, record] of records.entries()) this.#count(record, results[i]!);
  }

  /** Writes the value with ordinary commands. False if the key exists and must stay. */
  async #build(record: DataRecord, isLarge: boolean): Promise<boolean> {
    const { target } = this;
    const { db, key, data } = record;
    const replacing = this.#replacing;
    const buildsAside = this.policy.expectsClients || (isLarge && replacing && (await target.exists(record)));
    const aside = buildsAside ? { ...record, key: temporaryName(key, target.clustered) } : null;
    if (aside !== null) await this.send(aside, ['UNLINK', aside.key]);
    if (replacing !== null) {
      // The target may refuse the new value, so the old one stays until the rename if both fit.
      const keepsOld = aside !== null && (await hasRoomFor(target.shardOf(record), key, data));
      if (!keepsOld) await this.#run([{ db, key, args: ['UNLINK', key] }], replacing);
    } else if (await target.exists(record)) return false;
    await this.#sendCommands(aside ?? record);
    return aside === null || this.#rename(aside, record);
  }

  /** The key appears whole or not at all. Otherwise a repeated restore would keep a part of it, or mix it with a client's. */
  async #rename(aside: KeyName, { db, key }: KeyName): Promise<boolean> {
    const rename = this.#replacing === null ? 'RENAMENX' : 'RENAME';
    // The error means that the value has expired meanwhile.
    await this.#run([{ db, key, args: [rename, aside.key, key] }], this.#replacing, 'ERR');
    if (!(await this.target.exists(aside))) return true;
    await this.send(aside, ['UNLINK', aside.key]);
    if (this.#replacing === null && (await this.target.exists({ db, key }))) return false;
    throw new ToolError(`${rename} has not created key ${describeKey({ db, key })}.`);
  }

  async #sendCommands({ db, key, data, deadline }: DataRecord): Promise<void> {
    const bytes = openAddon().payloadCommands(data, key)!;
    const limit = await this.#restoreLimit!;
    const requests: KeyRequest[] = [];
    const afterwards: Argument[][] = [];
    const parser = new ReplyReader((reply) => {
      for (const args of stringPieces(reply as Buffer[], limit)) requests.push({ db, key, args });
      const repeated = groupPosition(reply as Buffer[]);
      if (repeated !== null) afterwards.push(repeated);
    });
    for (let at = 0; at < bytes.length; at += COMMAND_BATCH_BYTES) {
      parser.push(bytes.subarray(at, at + COMMAND_BATCH_BYTES));
      await this.sendAll(requests.splice(0));
    }
    if (deadline !== NO_DEADLINE) afterwards.push(['PEXPIREAT', key, deadline]);
    await this.sendAll(afterwards.map((args) => ({ db, key, args })));
  }
}

/** Splits a SET or APPEND of more than `limit` bytes. Any other command stays as it is. */
function* stringPieces(args: readonly Buffer[], limit: number): Generator<readonly Argument[]> {
  const [command, key, value] = args as [Buffer, Buffer, Buffer];
  if (!writesString(args) || value.length <= limit) return yield args;
  for (let at = 0; at < value.length; at += limit)
    yield [at === 0 ? command : 'APPEND', key, value.subarray(at, at + limit)];
}

/** TS.MADD reports each sample, and a source logs only those that it took. Other batches are logged with their failures. */
function refusalIn([command]: readonly Argument[], reply: Reply): ReplyError | undefined {
  if (!Array.isArray(reply)) return reply instanceof ReplyError ? reply : undefined;
  return /^ts\.madd$/i.test(String(command)) ? reply.find((part) => part instanceof ReplyError) : undefined;
}

/**
 * For XGROUP CREATE, the command that sets the group's position again; otherwise null. Groups are created before the
 * stream's entries, and Redis lowers ENTRIESREAD to the number of entries that were added so far.
 */
function groupPosition([command, subcommand, ...rest]: readonly Buffer[]): Argument[] | null {
  if (`${command}` !== 'XGROUP' || `${subcommand}` !== 'CREATE') return null;
  const [key, group, id] = rest;
  return ['XGROUP', 'SETID', key!, group!, id!, 'ENTRIESREAD', rest.at(-1)!];
}
