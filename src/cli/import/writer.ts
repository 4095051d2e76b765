/** Writes the records of a source to the target, and applies the rules for existing and unsupported keys. */

import { ReplyError, ReplyReader } from '../../base/reply-reader.js';
import type { Argument } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { countedMemory } from '../../client/room.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';
import type { Deletions } from '../undo/deletions.js';
import { type Deployment, explain, type KeyName, type Reply, type Shard, text } from './deployment.js';
import { hasRoomFor } from './eviction-guard.js';
import type { Findings } from './findings.js';
import { IndexCopier } from './indexes.js';
import { KeySet } from './key-set.js';
import { describeKey, hasExpired, isRefusal, NO_DEADLINE, temporaryName } from './key-state.js';
import { copyLibrary, libraryConflict } from './library.js';
import { readRestoreLimit, writesString } from './size-limits.js';
import { isRestored } from './target-types.js';

export interface WritePolicy {
  readonly replace?: boolean;
  readonly skipUnsupported?: boolean;
  /** A URL names database 0, so the user does not expect --flush or --replace to reach any other. */
  readonly onlyDatabaseZero?: boolean;
}

const COMMAND_BATCH_BYTES = 256 << 10;
/** The first line of a script that may write above maxmemory. */
export const ALLOW_OOM = '#!lua flags=allow-oom\n';
const RESTORE_WHEN_FULL = `${ALLOW_OOM}return redis.call('RESTORE', KEYS[1], unpack(ARGV))`;

export const UNFINISHED_MIGRATION =
  'The snapshot holds an unfinished slot migration. Take another when that has ended.';

export const missingDatabase = (target: Deployment, db: number): string =>
  `The target has no database ${db}. Restart it with a higher '${target.clustered ? 'cluster-databases' : 'databases'}'.`;

export const beyondDatabaseZero = (side: 'source' | 'target', db: number): string =>
  `The URL names database 0, but the ${side} has keys in database ${db}. An import covers all databases: to accept that, leave the database out of the URLs.`;

export class Writer {
  copied = 0;
  expired = 0;
  sentCommands = 0;
  /** If set, write() leaves out the function libraries, so that this refusal does not keep the keys from a flushed target. */
  libraryRefusal: NodeError | null = null;
  /** If set, it collects the keys that were not written because the target has them. */
  keptKeys: KeySet | null = null;
  /** If set, it counts the keys that are overwritten. */
  deletions: Deletions | null = null;
  /** A shard that refuses a key for lack of memory is still sent it, until it uses this much. */
  ceilings: ReadonlyMap<Shard, number> = new Map();
  /** Whether a record that has expired deletes the target's key. */
  deletesExpired = false;
  /** The keys that the target had and the source has not overwritten. Empty until listOwnKeys(). */
  ownKeys = new KeySet(0);
  readonly indexes: IndexCopier;
  /** The names of the keys that were left out, by database. */
  readonly #skippedKeys = new Map<number, Set<string>>();
  /** The target's function libraries before the first one was copied. */
  #ownLibraries: Promise<Set<string>> | null = null;
  /** The copies to a target that refuses FUNCTION LIST, by source. */
  readonly #uncheckedLibraries = new Map<string, Promise<unknown>>();
  #restoreLimit: Promise<number> | null = null;

  /**
   * @param following whether the replication log is applied after the records. The log may extend a deadline
   * that has passed.
   */
  constructor(
    readonly target: Deployment,
    readonly policy: WritePolicy,
    private readonly following: boolean,
    readonly skipped: Findings,
  ) {
    this.indexes = new IndexCopier(target, (text) => skipped.add(`Skipped: ${text}`));
  }

  /** Precondition: nothing has been written yet. */
  async listOwnKeys(): Promise<void> {
    this.ownKeys = new KeySet((await this.target.keyCounts()).keys);
    await this.target.each(async (shard) => {
      for await (const names of shard.scan()) {
        if (!names.every((name) => this.ownKeys.add(name)))
          throw new NodeError(shard.name, 'another client is writing to the target');
      }
    });
  }

  /** Returns the number of keys among the records. */
  async write(records: readonly DataRecord[]): Promise<number> {
    for (const record of records) {
      const { kind, data } = record;
      if (kind === 'slot-import') throw new ToolError(UNFINISHED_MIGRATION);
      if (kind === 'library' && this.libraryRefusal === null) await this.writeLibrary(data);
      else if (kind === 'index') await this.indexes.copy(record.db, data);
      else if (kind === 'unsupported-key') this.skip(data.toString('latin1'), record);
      else if (kind === 'unsupported-data') this.skip(data.toString('latin1'));
    }
    const keys = records.filter(({ kind }) => kind === 'key');
    for (const db of new Set(keys.map((record) => record.db))) await this.requireDatabase(db);
    this.#restoreLimit ??= readRestoreLimit(this.target);
    const limit = await this.#restoreLimit;
    const writes = keys.map((record) => this.#writeKey(record, limit));
    // After a refusal the other writes go on, and what they delete must be counted.
    await Promise.allSettled(writes);
    await Promise.all(writes);
    return keys.length;
  }

  /** Records that something is left out. @throws ToolError unless that was allowed */
  skip(reason: string, name?: KeyName): void {
    if (!this.policy.skipUnsupported) throw new ToolError(`${reason} --skip-unsupported leaves it out.`);
    if (name !== undefined) {
      if (this.isSkipped(name)) return;
      this.skippedKeys(name.db).add(name.key);
    }
    this.skipped.add(`Skipped: ${reason}`);
  }

  isSkipped({ db, key }: KeyName): boolean {
    return this.skipped.count > 0 && this.skippedKeys(db).has(key);
  }

  skippedKeys(db: number): Set<string> {
    if (!this.#skippedKeys.has(db)) this.#skippedKeys.set(db, new Set());
    return this.#skippedKeys.get(db)!;
  }

  forgetSkipped(deleted: (name: KeyName) => boolean): void {
    for (const [db, keys] of this.#skippedKeys)
      for (const key of keys) if (deleted({ db, key })) keys.delete(key);
  }

  async requireDatabase(db: number): Promise<void> {
    if (db !== 0 && this.policy.onlyDatabaseZero) throw new ToolError(beyondDatabaseZero('source', db));
    if (!(await this.target.hasDatabase(db))) throw new ToolError(missingDatabase(this.target, db));
  }

  /** Runs a command on the key's shard. Returns false for an error reply with the code `tolerated`. */
  async send(name: KeyName, args: readonly Argument[], tolerated?: string): Promise<boolean> {
    const shard = this.target.shardOf(name.key);
    this.sentCommands++;
    const reply = refusalIn(args, await shard.request(args, name.db));
    if (reply === undefined) return true;
    if (reply.code === tolerated) return false;
    throw new NodeError(shard.name, `${args[0]} of key ${describeKey(name)} failed: ${explain(reply)}`);
  }

  /** Every shard of a source repeats its libraries. A snapshot can have some that the preflight could not list. */
  async writeLibrary(source: Buffer): Promise<void> {
    if (this.following && !this.policy.replace) {
      this.#ownLibraries ??= this.target.libraries();
      const conflict = libraryConflict(source.toString('latin1'), await this.#ownLibraries);
      if (conflict !== null) throw new ToolError(`${conflict} --replace overwrites it.`);
    }
    const copy = (replaces: boolean) => this.target.each((shard) => copyLibrary(shard, source, replaces));
    if (this.policy.replace || (await this.target.listsLibraries())) return void (await copy(true));
    // No check could see a conflict, so the target has to refuse it.
    const library = source.toString('latin1');
    if (!this.#uncheckedLibraries.has(library)) this.#uncheckedLibraries.set(library, copy(false));
    await this.#uncheckedLibraries.get(library)!.catch((error) => {
      this.#uncheckedLibraries.delete(library);
      throw error;
    });
  }

  async #writeKey(record: DataRecord, restoreLimit: number): Promise<void> {
    const { data, deadline } = record;
    if (!this.following && hasExpired(deadline, this.target.now())) {
      this.expired++;
      if (this.deletesExpired) await this.#deleteExpired(record);
      return;
    }
    this.ownKeys.delete(record);
    const restorable = await isRestored(this.target, record, restoreLimit);
    if (await (restorable ? this.#restore(record) : this.#build(record, data.length > restoreLimit)))
      this.copied++;
    // The key exists. That is no error in a one-time copy: SCAN may have returned the key twice, and
    // verification checks its value.
    else if (this.following)
      throw new ToolError(`Key ${describeKey(record)} has appeared on the target during the import.`);
    else this.keptKeys?.add(record);
  }

  async #deleteExpired(name: KeyName): Promise<void> {
    await this.#overwrite(name, ['UNLINK', name.key]).catch((error: unknown) => {
      if (!isRefusal(error)) throw error;
      this.skipped.add(
        `Key ${describeKey(name)} has expired in the copy, and the target refuses to delete it.`,
      );
    });
  }

  /** False if the key exists and must stay. */
  async #restore(record: DataRecord): Promise<boolean> {
    const { key, data, deadline } = record;
    const send = (...command: Argument[]): Promise<boolean> => {
      const args = [...command, key, deadline === NO_DEADLINE ? 0 : deadline, data, 'ABSTTL'];
      if (!this.policy.replace) return this.send(record, args, 'BUSYKEY');
      return this.#overwrite(record, [...args, 'REPLACE']);
    };
    try {
      return await send('RESTORE');
    } catch (error) {
      if (!(error instanceof NodeError && error.detail.includes(' failed: OOM '))) throw error;
      const shard = this.target.shardOf(key);
      const ceiling = this.ceilings.get(shard);
      if (ceiling === undefined || countedMemory(await shard.info('memory')) + data.length > ceiling)
        throw error;
      // If the server refuses the script too, the lack of memory is what the user has to change.
      return send('EVAL', RESTORE_WHEN_FULL, 1).catch((refusal: unknown) => {
        throw shard.connection.failure === null ? error : refusal;
      });
    }
  }

  /** As send(), for a command that removes the key's old value. */
  async #overwrite(name: KeyName, args: readonly Argument[], tolerated?: string): Promise<boolean> {
    const { deletions } = this;
    const type = deletions && this.target.shardOf(name.key).request(['TYPE', name.key], name.db);
    const [old, isDone] = await Promise.all([type, this.send(name, args, tolerated)]);
    if (deletions === null || !isDone) return isDone;
    if (old instanceof ReplyError) deletions.hasUncounted = true;
    else if (text(old) !== 'none') deletions.overwritten++;
    return isDone;
  }

  /** As #restore(), with ordinary commands. */
  async #build(record: DataRecord, isLarge: boolean): Promise<boolean> {
    const { key, data } = record;
    const buildsAside =
      this.keptKeys !== null || (isLarge && this.policy.replace && (await this.target.exists(record)));
    const aside = buildsAside ? { ...record, key: temporaryName(key, this.target.clustered) } : null;
    if (aside !== null) await this.send(aside, ['UNLINK', aside.key]);
    if (this.policy.replace) {
      // The target may refuse the new value, so the old one stays until the rename if both fit.
      const keepsOld = aside !== null && (await hasRoomFor(this.target.shardOf(key), key, data));
      if (!keepsOld) await this.#overwrite(record, ['UNLINK', key]);
    } else if (await this.target.exists(record)) return false;
    return aside === null ? this.#sendCommands(record) : this.#buildAside(record, aside);
  }

  /** The key appears whole or not at all. Otherwise a repeated restore would keep a part of it, or mix it with a client's. */
  async #buildAside(record: DataRecord, aside: DataRecord): Promise<boolean> {
    const rename = this.policy.replace ? 'RENAME' : 'RENAMENX';
    await this.#sendCommands(aside);
    // The error means that the value has expired meanwhile.
    await this.#overwrite(record, [rename, aside.key, record.key], 'ERR');
    if (!(await this.target.exists(aside))) return true;
    await this.send(aside, ['UNLINK', aside.key]);
    if (!this.policy.replace && (await this.target.exists(record))) return false;
    throw new ToolError(`${rename} has not created key ${describeKey(record)}.`);
  }

  async #sendCommands(record: DataRecord): Promise<boolean> {
    const { key, data, deadline } = record;
    const bytes = openAddon().payloadCommands(data, key)!;
    const limit = await this.#restoreLimit!;
    const replies: Promise<boolean>[] = [];
    const afterwards: Argument[][] = [];
    const parser = new ReplyReader((reply) => {
      const args = reply as Buffer[];
      for (const piece of stringPieces(args, limit)) replies.push(this.send(record, piece));
      const repeated = groupPosition(args);
      if (repeated !== null) afterwards.push(repeated);
    });
    for (let at = 0; at < bytes.length; at += COMMAND_BATCH_BYTES) {
      parser.push(bytes.subarray(at, at + COMMAND_BATCH_BYTES));
      await Promise.all(replies.splice(0));
    }
    await Promise.all(afterwards.map((args) => this.send(record, args)));
    return deadline === NO_DEADLINE || this.send(record, ['PEXPIREAT', key, deadline]);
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
  const parts = Array.isArray(reply) && /^ts\.madd$/i.test(String(command)) ? reply : [reply];
  return parts.find((part) => part instanceof ReplyError);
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
