/** A running server or cluster as a source. */

import { ToolError } from '../../client/errors.js';
import type { DataRecord } from '../../native/import.js';
import { SLOTS_MOVED } from '../follow/replayer.js';
import { Replication, type ReplicationContext } from '../follow/replication.js';
import { deletes, type Policy } from '../policy.js';
import type { Report } from '../report.js';
import { Deployment } from '../server/deployment.js';
import { readAllIndexes } from '../server/indexes.js';
import { readsAffectEviction, requireNoOpenSlots, requireServedKeys, scanRecords } from '../server/scan.js';
import { hasLimits } from '../server/size-limits.js';
import type { Source } from '../source.js';
import { serverWarnings } from './server-warnings.js';

export class ServerSource implements Source {
  readonly mayFollow: boolean;

  constructor(
    readonly server: Deployment,
    mayFollow: boolean,
  ) {
    // Following needs import-mode, which stops the expiry of keys in all databases of the target.
    this.mayFollow = mayFollow && server.confinement === null;
  }

  async *preview(target: Deployment | null, policy: Policy, report: Report): AsyncGenerator<DataRecord[]> {
    const { server } = this;
    await requireServedKeys(server);
    if (!(await requireNoOpenSlots(server)))
      report.warning('The source refuses CLUSTER NODES. Make sure that none of its slots is being migrated.');
    for await (const warning of serverWarnings(server, target, !this.mayFollow)) report.warning(warning);
    // The copy will take them from a snapshot, or from records().
    if (this.mayFollow || server.confinement !== null) yield await readAllIndexes(server);
    let hasKeys = false;
    for await (const records of scanRecords(server, await this.#previewsValues(target, policy, report))) {
      hasKeys ||= records.some(({ kind }) => kind !== 'library');
      yield records;
    }
    // A client may have written the first key meanwhile.
    if (!hasKeys && (await server.keyCounts()).permanent > 0 && !(await this.#scanFindsKey()))
      throw new ToolError('The source counts keys, but SCAN returns none.\nNothing was written.');
  }

  async *records(): AsyncGenerator<DataRecord[]> {
    const { server } = this;
    if (server.confinement !== null) yield await readAllIndexes(server);
    yield* scanRecords(server, true);
  }

  async follow(context: ReplicationContext, obstacles: readonly string[]): Promise<Replication | null> {
    const result = await this.#attach(context);
    if (typeof result !== 'string') return result;
    if (obstacles.length > 0) throw new ToolError([result, ...obstacles].join('\n'));
    for (const shard of this.mayFollow ? this.server.shards : []) {
      if (await readsAffectEviction(shard))
        throw new ToolError(
          `${result} A copy by SCAN would change which keys ${shard.name} evicts. Add --scan to accept that, or import an RDB file.`,
        );
    }
    context.report.warning(
      `${result} Copying by SCAN, which cannot follow changes: stop all writes to the source.`,
    );
    return null;
  }

  async requireUnmoved(): Promise<void> {
    if (!this.server.clustered) return;
    await Deployment.use(this.server.endpoint, async (current) => {
      if (!current.hasSameSlots(this.server)) throw new ToolError(SLOTS_MOVED);
      await current.requireAgreement();
      await requireNoOpenSlots(current);
    });
  }

  /** A text says why changes cannot be followed. */
  async #attach(context: ReplicationContext): Promise<Replication | string> {
    if (!this.mayFollow) return this.server.confinement === null ? '--scan is set.' : '--db is set.';
    if (!context.targetWasEmpty && context.policy.onConflict !== 'replace')
      return "Changes could overwrite the target's own keys, which needs --replace.";
    return Replication.attach(this.server, context);
  }

  async #scanFindsKey(): Promise<boolean> {
    for (const shard of this.server.shards)
      for await (const names of shard.scan()) if (names.length > 0) return true;
    return false;
  }

  /** Only a limit of the target, or a key that it could lose, is worth a further read of every value. */
  async #previewsValues(target: Deployment | null, policy: Policy, report: Report): Promise<boolean> {
    const { server } = this;
    const mayLoseKeys = target !== null && deletes(policy) && (await target.keyCounts()).keys > 0;
    if (!server.readsTouchKeys) return mayLoseKeys || target === null || policy.listsAll || hasLimits(target);
    if (!mayLoseKeys) return false;
    if (!this.mayFollow || !(await server.each(readsAffectEviction)).includes(true)) return true;
    report.warning(
      'The values were not checked against the target, because reading them would change which keys the source evicts. To check them, use an RDB file.',
    );
    return false;
  }
}
