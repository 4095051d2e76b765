/** Finds the keys that the target would refuse, before any import or restore deletes or writes one. */
import { ReplyError } from '../../base/reply-reader.js';
import type { DataRecord } from '../../native/import.js';
import type { Deployment } from './deployment.js';
import { describeKey, hasExpired, needsValkey9, temporaryName } from './key-state.js';
import { readRestoreLimit, type SizeChecker, type SizeObstacle, sizeChecker } from './size-limits.js';
import {
  commandsThatBuild,
  encodingOf,
  isBuiltByRestore,
  isModuleValue,
  isVectorSet,
} from './target-types.js';

interface Deletions {
  readonly flush?: boolean;
  readonly replace?: boolean;
}

export class TargetCheck {
  readonly oversized: SizeObstacle[] = [];
  /** The smallest key of each encoding on each shard. */
  readonly #samples = new Map<string, DataRecord>();

  private constructor(
    private readonly target: Deployment,
    private readonly options: Deletions,
    private readonly checkSize: SizeChecker,
    private readonly restoreLimit: number,
  ) {}

  static async of(target: Deployment, options: Deletions): Promise<TargetCheck> {
    return new TargetCheck(target, options, await sizeChecker(target), await readRestoreLimit(target));
  }

  async add(record: DataRecord): Promise<void> {
    const { target, options } = this;
    const { key, data, deadline } = record;
    if (data.length === 0) return;
    const obstacle = this.checkSize(record);
    if (obstacle !== null) {
      if (hasExpired(deadline, target.now())) return;
      if (options.flush || options.replace || !(await target.exists(record))) this.oversized.push(obstacle);
      return;
    }
    const kind = `${target.shardOf(key).name} ${encodingOf(data)}`;
    if (data.length < (this.#samples.get(kind)?.data.length ?? Infinity)) this.#samples.set(kind, record);
  }

  /** Call it after the last add(). */
  async typeObstacles(): Promise<string[]> {
    const byEncoding = new Map<string, string[]>();
    for (const record of this.#samples.values()) {
      const encoding = encodingOf(record.data);
      if (byEncoding.get(encoding)?.length) continue;
      const reasons = await this.#refusals(record);
      byEncoding.set(
        encoding,
        reasons.map((reason) => `The target cannot hold keys such as ${describeKey(record)}: ${reason}.`),
      );
    }
    return [...byEncoding.values()].flat();
  }

  async #refusals(record: DataRecord): Promise<string[]> {
    const { target } = this;
    const { data } = record;
    const isClassic = !isModuleValue(data) && !needsValkey9(data);
    // Every target has these types, but it may refuse RESTORE itself.
    if (isClassic && !this.options.flush) return [];
    const lacking: string[] = [];
    for (const name of isClassic ? [] : commandsThatBuild(record))
      if (await target.lacksCommand(name)) lacking.push(`it lacks ${name}`);
    if (lacking.length > 0 || needsValkey9(data)) return lacking;
    const isRestored =
      data.length <= this.restoreLimit ||
      (isVectorSet(data) ? await target.lacksCommand('VLOAD') : isBuiltByRestore(record));
    return isRestored ? this.#tryRestore(record) : [];
  }

  /** A server decodes a payload whose deadline has passed, and then discards it. */
  async #tryRestore({ key, data }: DataRecord): Promise<string[]> {
    const { target } = this;
    const shard = target.shardOf(key);
    const name = temporaryName(key, target.clustered, 'checking');
    const reply = await shard.request(['RESTORE', name, 1, data, 'ABSTTL'], 0);
    if (!(reply instanceof ReplyError)) {
      if ((await shard.setting('import-mode')) === 'yes') await shard.request(['UNLINK', name], 0);
      return [];
    }
    // A flush makes room, and the user may be allowed the real name. But only a trial shows what another server's modules read.
    const isInconclusive = /^(OOM|BUSYKEY|NOPERM .*\b(key|database))/.test(reply.message);
    const needsProof = this.options.flush && isModuleValue(data) && target.info.kvasir_version === undefined;
    if (isInconclusive && !needsProof) return [];
    const advice = /payload|data format/i.test(reply.message) ? '. It may be too old for their encoding' : '';
    return [`a trial of RESTORE on ${shard.name} got "${reply.message}"${advice}`];
  }
}
