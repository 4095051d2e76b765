/** Finds the keys that the target would refuse, before any import or restore deletes or writes one. */

import { randomUUID } from 'node:crypto';
import { ReplyError } from '../../base/reply-reader.js';
import type { Argument } from '../../client/connection.js';
import type { DataRecord } from '../../native/import.js';
import { deletes, flushCommand, type Policy } from '../policy.js';
import type { Deployment } from '../server/deployment.js';
import { EvictionGuard, hasRoomFor } from '../server/eviction-guard.js';
import { describeKey, hasExpired, NO_DEADLINE, needsValkey9, temporaryName } from '../server/key-state.js';
import type { Reply, Shard } from '../server/shard.js';
import { readRestoreLimit, type SizeChecker, type SizeObstacle, sizeChecker } from '../server/size-limits.js';
import {
  commandsThatBuild,
  encodingOf,
  fitsRestore,
  isModuleValue,
  isRestored,
  sampleCommands,
} from '../server/target-types.js';

const LONGEST_COMMAND_NAME = 32;
/** A request of this size takes no more memory than a connection does. */
const SMALL_REQUEST_BYTES = 32 << 10;
const REFUSES_COMMAND = /^(NOPERM|ERR unknown command)/;
const REFUSES_WRITES = /^(NOREPLICAS|MISCONF)/;

/** The probes of this file run in the first database, where the key may have another owner than in its own. */
const probedShard = (target: Deployment, key: string): Shard =>
  target.shardOf({ db: target.shards[0]!.firstDb, key });

/** Stores nothing, because no payload is empty. */
async function isForbiddenKey(target: Deployment, key: string): Promise<boolean> {
  const shard = probedShard(target, key);
  const reply = await shard.request(['RESTORE', key, 0, ''], shard.firstDb);
  return reply instanceof ReplyError && /^NOPERM .*\bkey/.test(reply.message);
}

/** A payload counts against maxmemory while it arrives, even if it is not stored. */
async function mayEvictFor(shard: Shard, { key, data }: DataRecord): Promise<boolean> {
  if (data.length <= SMALL_REQUEST_BYTES || (await EvictionGuard.of(shard)) === null) return false;
  return !(await hasRoomFor(shard, key, data));
}

/** A phrase for each error reply that matches. By default these say that the server forbids or lacks the command. */
const refusalsIn = (shard: Shard, replies: readonly Reply[], pattern = REFUSES_COMMAND): string[] =>
  replies.flatMap((reply) =>
    reply instanceof ReplyError && pattern.test(reply.message)
      ? `${shard.name} answers "${reply.message}"`
      : [],
  );

/** A server checks whether a command may run when it queues it. Returns the replies, or null if it allows no transactions. */
async function queueAndDiscard(shard: Shard, commands: readonly Argument[][]): Promise<Reply[] | null> {
  const canDiscard = /without MULTI/.test(`${await shard.request(['DISCARD'], shard.firstDb)}`);
  // Awaited, because the commands behind a refused MULTI would run.
  if (!canDiscard || (await shard.refuses(['MULTI']))) return null;
  const replies = await Promise.all(commands.map((args) => shard.request(args)));
  await shard.ask(['DISCARD']);
  return replies;
}

/** As refusalsIn(), for each shard's reply to a flush whose argument keeps it from deleting anything. */
async function flushRefusals(target: Deployment, policy: Policy, pattern: RegExp): Promise<string[]> {
  const probe = [flushCommand(policy).toLowerCase(), 'invalid'];
  const refusals = await target.each(async (shard) => {
    // Queued if possible, because a call shows in MONITOR and in the command statistics.
    const replies = (await queueAndDiscard(shard, [probe])) ?? [await shard.request(probe)];
    return refusalsIn(shard, replies, pattern);
  });
  return refusals.flat();
}

export class TargetCheck {
  readonly oversized: SizeObstacle[] = [];
  /** The smallest key of each encoding on each shard. */
  readonly #samples = new Map<string, DataRecord>();
  /** A large value is written in another way. The first of each kind and way is tried at once, and not kept. */
  readonly #triedLarge = new Set<string>();
  readonly #obstaclesByEncoding = new Map<string, string[]>();
  /** Describes the first key that the user may not write after the flush. */
  #forbidden: string | undefined;

  private constructor(
    private readonly target: Deployment,
    private readonly policy: Policy,
    private readonly checkSize: SizeChecker,
    private readonly restoreLimit: number,
    private readonly checksNames: boolean,
  ) {}

  static async of(target: Deployment, policy: Policy): Promise<TargetCheck> {
    // FLUSHALL ignores the key patterns of its user.
    const checksNames = policy.flush === true && (await isForbiddenKey(target, randomUUID()));
    return new TargetCheck(
      target,
      policy,
      await sizeChecker(target),
      await readRestoreLimit(target),
      checksNames,
    );
  }

  async add(records: readonly DataRecord[]): Promise<void> {
    for (const record of records) {
      const { key, data } = record;
      if (data.length > this.restoreLimit) await this.#addLarge(record);
      else if (data.length > 0) {
        const kind = `${probedShard(this.target, key).name} ${encodingOf(data)} ${fitsRestore(this.target, data, this.restoreLimit)}`;
        if (data.length < (this.#samples.get(kind)?.data.length ?? Infinity)) this.#samples.set(kind, record);
      }
    }
    if (!this.checksNames || this.#forbidden !== undefined) return;
    const forbidden = await Promise.all(records.map(({ key }) => isForbiddenKey(this.target, key)));
    const first = records.find((_, i) => forbidden[i]);
    if (first !== undefined) this.#forbidden = describeKey(first);
  }

  async #addLarge(record: DataRecord): Promise<void> {
    const { target, policy } = this;
    const { key, data, deadline } = record;
    const obstacle = this.checkSize(record);
    if (obstacle !== null) {
      if (hasExpired(deadline, target.now())) return;
      if (deletes(policy) || !(await target.exists(record))) this.oversized.push(obstacle);
      return;
    }
    const largeKind = `${probedShard(target, key).name} ${encodingOf(data)} ${deadline === NO_DEADLINE} ${await this.#buildsAside(record)}`;
    if (this.#triedLarge.has(largeKind)) return;
    this.#triedLarge.add(largeKind);
    await this.#try(record);
  }

  /** Call it after the last add(). */
  async obstacles(): Promise<string[]> {
    for (const record of this.#samples.values()) await this.#try(record);
    const obstacles = [...this.#obstaclesByEncoding.values()].flat();
    if (this.#forbidden !== undefined)
      obstacles.push(`The target's user may not write keys such as ${this.#forbidden}.`);
    // The other shards would be flushed, also if this one is to get no key.
    if (this.policy.flush && this.target.shards.length > 1 && obstacles.length === 0)
      for (const refusal of await flushRefusals(this.target, this.policy, REFUSES_WRITES))
        obstacles.push(`A shard of the target takes no writes: ${refusal}`);
    return obstacles;
  }

  async #try(record: DataRecord): Promise<void> {
    const encoding = encodingOf(record.data);
    if (this.#obstaclesByEncoding.get(encoding)?.length) return;
    const reasons = await this.#refusals(record);
    this.#obstaclesByEncoding.set(
      encoding,
      reasons.map((reason) => `The target cannot hold keys such as ${describeKey(record)}: ${reason}.`),
    );
  }

  async #refusals(record: DataRecord): Promise<string[]> {
    const { target } = this;
    const { data } = record;
    const isClassic = !isModuleValue(data) && !needsValkey9(data);
    const lacking: string[] = [];
    for (const name of isClassic ? [] : commandsThatBuild(record))
      if (await target.lacksCommand(name))
        lacking.push(`it lacks ${name}. Load that module there, or leave such keys out of the source`);
    if (lacking.length > 0) return lacking;
    if (!(await isRestored(target, record, this.restoreLimit)))
      return deletes(this.policy) ? this.#tryCommands(record) : [];
    // Every target has the classic types, but it may refuse RESTORE itself.
    return deletes(this.policy) || isModuleValue(data) ? this.#tryRestore(record) : [];
  }

  async #buildsAside(record: DataRecord): Promise<boolean> {
    const { expectsClients, flush } = this.policy;
    return expectsClients || (!flush && record.data.length > this.restoreLimit && this.target.exists(record));
  }

  /** What Writer sends before and after the commands that build a value. */
  async #surroundingCommands(record: DataRecord): Promise<string[][]> {
    const { target, policy } = this;
    const { key, deadline } = record;
    const aside = temporaryName(key, target.clustered);
    const commands = [['TYPE', key]];
    if (deadline !== NO_DEADLINE) commands.push(['PEXPIREAT', key, deadline]);
    if (policy.onConflict === 'replace') commands.push(['UNLINK', key]);
    if (await this.#buildsAside(record))
      commands.push(['UNLINK', aside], [policy.onConflict === 'replace' ? 'RENAME' : 'RENAMENX', aside, key]);
    return commands;
  }

  async #tryCommands(record: DataRecord): Promise<string[]> {
    const shard = probedShard(this.target, record.key);
    // The queue counts against the target's limit on a client's input.
    const shorten = (word: Buffer): Buffer => word.subarray(0, record.key.length + LONGEST_COMMAND_NAME);
    const commands = [
      ...[...sampleCommands(record).values()].map((args) => args.map(shorten)),
      ...(await this.#surroundingCommands(record)),
    ];
    const replies = (await queueAndDiscard(shard, commands)) ?? [];
    return [...refusalsIn(shard, replies), ...refusalsIn(shard, replies, REFUSES_WRITES).slice(0, 1)];
  }

  /** A server decodes a payload whose deadline has passed, and then discards it. */
  async #tryRestore(record: DataRecord): Promise<string[]> {
    const { target } = this;
    const { key, data } = record;
    const shard = probedShard(target, key);
    const name = temporaryName(key, target.clustered, 'checking');
    // An empty payload still shows whether the user may run the command.
    const lacksRoom = await mayEvictFor(shard, record);
    const reply = await shard.request(['RESTORE', name, 1, lacksRoom ? '' : data, 'ABSTTL'], shard.firstDb);
    if (!(reply instanceof ReplyError)) {
      if ((await shard.setting('import-mode')) === 'yes')
        await shard.request(['UNLINK', name], shard.firstDb);
      return [];
    }
    // A flush makes room, and the user may be allowed the real name. But only a trial shows what another server's modules read.
    const isInconclusive = /^(OOM|BUSYKEY|NOPERM .*\b(key|database))/.test(reply.message);
    const needsProof = this.policy.flush && isModuleValue(data) && target.info.kvasir_version === undefined;
    if (isInconclusive && !needsProof) return [];
    const isAboutPayload = /payload|data format/i.test(reply.message);
    if (lacksRoom && isAboutPayload)
      return needsProof
        ? [`a trial of RESTORE could make ${shard.name} evict keys. Raise its maxmemory`]
        : [];
    const advice = isAboutPayload ? '. It may be too old for their encoding' : '';
    return [`a trial of RESTORE on ${shard.name} got "${reply.message}"${advice}`];
  }
}
