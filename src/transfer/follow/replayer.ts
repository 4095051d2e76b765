/** Applies the commands in the replication log of one source shard to the target. */

import { createHash } from 'node:crypto';
import { monotonicMs } from '../../base/clock.js';
import { printable } from '../../base/printable.js';
import { ReplyError } from '../../base/reply-reader.js';
import { hasRecentFixes } from '../../base/valkey-versions.js';
import type { Argument } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { getKeys, type KeyReference } from '../../commands/keys.js';
import type { CommandTable } from '../../commands/registry.js';
import { KEY_FLAG } from '../../commands/spec.js';
import { openAddon } from '../../native/addon.js';
import { SWEEP_COMMAND } from '../../native/constants.js';
import type { Deployment, KeyRequest } from '../server/deployment.js';
import { describeKey } from '../server/key-state.js';
import { copyLibrary } from '../server/library.js';
import { ANNOUNCEMENT_CHANNEL } from '../server/other-imports.js';
import { usesTargetClock } from '../server/series.js';
import { type KeyName, type Shard, text } from '../server/shard.js';
import type { Writer } from '../write/writer.js';
import type { ImportMode } from './import-mode.js';
import {
  destinationOf,
  dialectOf,
  keepsDeadline,
  markedAsFixed,
  sortPatterns,
  splitByKey,
  toClientSyntax,
  withDialect,
} from './rewrite.js';
import { UnknownCommands } from './unknown-commands.js';

export interface ReplayContext {
  readonly source: Deployment;
  readonly writer: Writer;
  readonly commands: CommandTable;
  readonly importMode: ImportMode;
  /** The target had no keys of its own, so a database may be flushed or swapped. */
  readonly targetWasEmpty: boolean;
  /** The target has function libraries of its own, and --replace is not set. */
  readonly protectLibraries: boolean;
  /** The target has function libraries whose names the source lacks, which --replace does not allow to be flushed. */
  readonly targetHasOtherLibraries: boolean;
}

export const SLOTS_MOVED = 'The source cluster has moved slots or failed over during the import.';

/**
 * Commands that are not replayed. MULTI and EXEC are dropped because a transaction can span shards of the
 * target.
 */
const IGNORED = new Set(['ping', 'replconf', 'multi', 'exec', 'spublish']);
/** Expiry also propagates these commands, so they do not show that a client is writing to the source. */
const DELETIONS = new Set(['del', 'unlink', 'hdel']);
/** Longer arguments are not converted to text: they are values, and may exceed the maximum string length. */
const MAX_WORD_BYTES = 64 << 20;

export class Replayer {
  db = 0;
  changes = 0;
  /** When the last change other than a deletion was applied. */
  lastWriteMs = -Infinity;
  readonly #queue: KeyRequest[] = [];
  /** The source's cached scripts, by SHA-1. Before version 7, Redis can replicate a script instead of its writes. */
  readonly #scripts = new Map<string, Buffer>();
  /** The series that have samples with the target's time, each as its database, a space and its key. */
  readonly #retimed = new Set<string>();
  readonly #unknownCommands: UnknownCommands;

  constructor(
    private readonly context: ReplayContext,
    private readonly shard: Shard,
  ) {
    this.#unknownCommands = new UnknownCommands(shard);
  }

  /** Commands on keys are only queued. drain() sends them as one batch. */
  async apply(args: Buffer[]): Promise<void> {
    const words = args.map((arg) => arg.toString('latin1', 0, MAX_WORD_BYTES));
    const name = words[0]!.toLowerCase();
    if (IGNORED.has(name)) return;
    if (words[0] === SWEEP_COMMAND) throw new ToolError(SLOTS_MOVED);
    if (name === 'publish') {
      if (words[1] !== ANNOUNCEMENT_CHANNEL) return;
      throw new ToolError('Another import has begun to overwrite the source. Its changes are not followed.');
    }
    if (name === 'select') {
      this.db = Number(words[1]);
      return;
    }
    if (name === 'script') {
      if (/^load$/i.test(words[1]!)) this.rememberScript(args[2]!);
      else if (/^flush$/i.test(words[1]!)) this.#scripts.clear();
      return;
    }
    // The target may have evicted the script, and in a cluster only some shards have seen it.
    if (name === 'evalsha')
      return this.apply([Buffer.from('EVAL'), this.#script(words[1]!), ...args.slice(2)]);
    if (name === 'eval') this.rememberScript(args[1]!);
    this.changes++;
    if (!DELETIONS.has(name)) this.lastWriteMs = monotonicMs();
    switch (name) {
      case 'cluster':
      case 'trimslots':
      case 'sflush':
        throw new ToolError(SLOTS_MOVED);
      case 'flushall':
        throw new ToolError('The source ran FLUSHALL, which is not followed. The target keeps its keys.');
      case 'flushdb':
      case 'swapdb':
        await this.drain();
        return this.#applyToDatabases(name, words);
      case 'function':
        await this.drain();
        return this.#applyToLibraries(words);
      default: {
        const destination = destinationOf(name, words, this.db);
        if (this.db !== 0) await this.context.writer.requireDatabase(this.db);
        if (destination !== null) await this.context.writer.requireDatabase(destination.db);
        return this.#applyToKeys(name, words, args);
      }
    }
  }

  async drain(): Promise<void> {
    await this.context.writer.sendAll(this.#queue.splice(0));
  }

  hasRetimed({ db, key }: KeyName): boolean {
    return this.#retimed.has(`${db} ${key}`);
  }

  rememberScript(source: Buffer): void {
    // A copy, so that the script does not keep the whole chunk of the log alive.
    this.#scripts.set(createHash('sha1').update(source).digest('hex'), Buffer.from(source));
  }

  #script(sha: string): Buffer {
    const source = this.#scripts.get(sha.toLowerCase());
    if (source === undefined)
      throw new NodeError(this.shard.name, `its log has EVALSHA ${sha}, but not that script`);
    return source;
  }

  #send(key: string, args: readonly Argument[], db: number = this.db): void {
    this.#queue.push({ db, key, args });
  }

  async #applyToKeys(name: string, words: string[], args: Buffer[]): Promise<void> {
    const { source, writer, commands } = this.context;
    const command = commands.resolve(words);
    if (command === undefined) return this.#skipUnknown(name, args);
    if (command.group === 'search') {
      writer.skip(`The source ran ${words.slice(0, 2).join(' ')}. Changes of search indexes are not copied.`);
      return;
    }
    const keys = getKeys(command, words);
    const first = keys.length > 0 ? words[keys[0]!.position]! : '';
    if (keys.length > 0 && !source.owns(this.shard, { db: this.db, key: first }))
      throw new ToolError(SLOTS_MOVED);
    if (name === 'restore' || name === 'restore-asking') {
      const payload = openAddon().convertPayload(args[3]!, first, this.db);
      if (typeof payload === 'string') {
        this.#skip(first, payload);
        return;
      }
      args[3] = payload;
    }
    if (name === 'sort' && (writer.skipped.count > 0 || writer.ownKeys.size > 0)) {
      // The checks below treat these like key arguments. `args`, which is sent, stays as it is.
      for (const key of await this.#divergentSortKeys(words))
        keys.push({ position: words.push(key) - 1, flags: KEY_FLAG.RO });
    }
    if (writer.skipped.count > 0 && this.#dependsOnSkipped(name, words, keys)) return;
    if (writer.ownKeys.size > 0) {
      if (name === 'del' || name === 'unlink') {
        // A replicated DEL also lists keys that the source did not have. Keep the target's own keys of those
        // names.
        for (const key of words.slice(1))
          if (!writer.ownKeys.has({ db: this.db, key })) this.#send(key, [name, key]);
        return;
      }
      this.#replaceOwnKeys(name, words, keys);
    }
    if (usesTargetClock(name, words)) this.#retimed.add(`${this.db} ${first}`);
    const parts =
      writer.target.isSharded(this.db) && !source.isSharded(this.db) ? splitByKey(name, args, keys) : null;
    const fromRedis = source.info.valkey_version === undefined;
    if (name.startsWith('json.')) this.context.importMode.requireDialect(dialectOf(words[0]!, fromRedis));
    const isFixed = fromRedis ? name === 'zrangestore' : hasRecentFixes(source.info.valkey_version!);
    const whole = isFixed ? markedAsFixed(name, args) : args;
    for (const part of parts ?? [toClientSyntax(name, words, whole)]) {
      const key = parts === null ? first : (part[1] as Buffer).toString('latin1');
      this.#send(key, withDialect(part, words[0]!, fromRedis));
    }
  }

  /** Skips the keys that a command unknown to Kvasir has written. */
  async #skipUnknown(name: string, args: Buffer[]): Promise<void> {
    const what = `${name.toUpperCase()}, which Kvasir does not support`;
    const keys = await this.#unknownCommands.writtenKeys(name, args);
    // Module commands have a dot in their names. Any other command without keys may be a renamed FLUSHALL.
    if (keys === null || (keys.length === 0 && !name.includes('.')))
      throw new ToolError(`Cannot follow ${what}: the source does not say which keys it changes.`);
    if (keys.length === 0) this.context.writer.skip(`The source ran ${what}.`);
    for (const key of keys) this.#skipChanged(key, what);
  }

  /** The keys that SORT reads through its BY and GET patterns, and that are skipped or only on the target. */
  async #divergentSortKeys(words: readonly string[]): Promise<string[]> {
    const { writer } = this.context;
    const { db } = this;
    const patterns = sortPatterns(words);
    if (patterns.length === 0) return [];
    await this.drain();
    const elements = await writer.target
      .shardOf({ db, key: words[1]! })
      .request(['SORT', words[1]!, 'BY', 'nosort'], db);
    // After an error, the caller's checks of the key or the SORT itself fail too.
    if (!Array.isArray(elements)) return [];
    return patterns
      .flatMap(([prefix, suffix]) => elements.map((element) => prefix + text(element) + suffix))
      .filter((key) => writer.isSkipped({ db, key }) || writer.ownKeys.has({ db, key }));
  }

  /**
   * Deletes the keys that the command writes and that only the target has. They were absent when the source
   * ran the command, so the result would differ. Throws if the command only reads such a key.
   */
  #replaceOwnKeys(name: string, words: string[], keys: KeyReference[]): void {
    const { ownKeys } = this.context.writer;
    const destination = destinationOf(name, words, this.db);
    const used = destination
      ? [{ ...destination, flags: KEY_FLAG.OW }]
      : keys.map(({ position, flags }) => ({ db: this.db, key: words[position]!, flags }));
    const own = used.filter((one) => ownKeys.has(one));
    const written = new Set(own.filter(({ flags }) => !(flags & KEY_FLAG.RO)).map(({ key }) => key));
    const read = own.find(({ key }) => !written.has(key));
    if (read !== undefined)
      throw new ToolError(
        `Cannot follow ${name.toUpperCase()}: it reads the key ${describeKey(read)}, which only the target has.`,
      );
    for (const one of own) {
      ownKeys.delete(one);
      this.#send(one.key, ['UNLINK', one.key], one.db);
    }
  }

  /**
   * Whether the command must be skipped because it depends on a skipped key. The keys that it writes are then
   * skipped too. A skipped key that is deleted or overwritten stops being skipped.
   */
  #dependsOnSkipped(name: string, words: string[], keys: KeyReference[]): boolean {
    const skipped = this.context.writer.skippedKeys(this.db);
    const destination = destinationOf(name, words, this.db);
    if (destination !== null && destination.db !== this.db) {
      if (skipped.has(words[1]!))
        throw new ToolError(
          `Cannot follow ${name.toUpperCase()} of the skipped key ${describeKey({ db: this.db, key: words[1]! })}.`,
        );
      this.context.writer.skippedKeys(destination.db).delete(destination.key);
      return false;
    }
    const affected = keys.filter(({ position }) => skipped.has(words[position]!));
    if (affected.length === 0) return false;
    const overwritten = affected.every(({ flags }) => flags & (KEY_FLAG.OW | KEY_FLAG.RM));
    if (overwritten && !keepsDeadline(name, words, keys)) {
      for (const { position } of affected) skipped.delete(words[position]!);
      return false;
    }
    for (const { position, flags } of keys) {
      if (!(flags & KEY_FLAG.RO))
        this.#skipChanged(words[position]!, `${name.toUpperCase()} from a skipped key`);
    }
    if (name.startsWith('rename') && words[1] !== words[2]) skipped.delete(words[1]!);
    return true;
  }

  #skipChanged(key: string, cause: string): void {
    this.#skip(key, `Key ${describeKey({ db: this.db, key })} was changed by ${cause}.`);
  }

  /** Marks the key as skipped and deletes it on the target, where its copy is now outdated. */
  #skip(key: string, reason: string): void {
    const { writer } = this.context;
    if (writer.isSkipped({ db: this.db, key })) return;
    writer.skip(reason, { db: this.db, key });
    this.#send(key, ['UNLINK', key]);
  }

  async #applyToDatabases(name: string, words: string[]): Promise<void> {
    const { source, writer, targetWasEmpty } = this.context;
    const isWhole = source.isWhole(this.db);
    // The other shards have no key of it.
    if (isWhole && !source.owns(this.shard, { db: this.db, key: '' })) return;
    if (!targetWasEmpty || (source.shards.length > 1 && !isWhole))
      throw new ToolError(
        `The source ran ${name.toUpperCase()}, which would affect ${targetWasEmpty ? 'the keys of its other shards' : "the target's own keys"}.`,
      );
    if (name === 'swapdb') {
      if (writer.skipped.count > 0) throw new ToolError('Cannot follow SWAPDB after keys were skipped.');
      for (const db of words.slice(1)) await writer.requireDatabase(Number(db));
    } else {
      // Nothing was copied to such a database.
      if (this.db > 0 && (writer.policy.onlyDatabaseZero || !(await writer.target.hasDatabase(this.db))))
        return;
      writer.skippedKeys(this.db).clear();
    }
    for (const db of name === 'swapdb' ? words.slice(1).map(Number) : [this.db]) {
      const index = await writer.indexes.findOwn(db);
      if (index !== undefined)
        throw new ToolError(
          `The source ran ${name.toUpperCase()}, which would affect the target's own search index "${printable(index)}".`,
        );
    }
    await writer.target.each((shard) => shard.ask(words, name === 'swapdb' ? 0 : this.db));
  }

  /** Every shard of a source sends the same change, so a repetition must succeed. */
  async #applyToLibraries(words: string[]): Promise<void> {
    const name = words.slice(0, 2).join(' ').toUpperCase();
    const flushes =
      name === 'FUNCTION FLUSH' || (name === 'FUNCTION RESTORE' && words[3]?.toUpperCase() === 'FLUSH');
    if (this.context.protectLibraries || (flushes && this.context.targetHasOtherLibraries))
      throw new ToolError(`The source ran ${name}, which could affect the target's own libraries.`);
    if (name === 'FUNCTION LOAD') {
      const source = Buffer.from(words.at(-1)!, 'latin1');
      await this.context.writer.target.each((shard) => copyLibrary(shard, source));
      return;
    }
    let args = words;
    if (name === 'FUNCTION RESTORE' && !flushes) args = [...words.slice(0, 3), 'REPLACE'];
    await this.context.writer.target.each(async (shard) => {
      const reply = await shard.request(args);
      if (reply instanceof ReplyError && reply.message !== 'ERR Library not found')
        throw new NodeError(shard.name, `${name} failed: ${reply.message}`);
    });
  }
}
