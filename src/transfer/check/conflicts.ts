/** Finds the keys and function libraries of a source that the target already has. */

import type { DataRecord } from '../../native/import.js';
import type { Policy } from '../policy.js';
import type { Deployment } from '../server/deployment.js';
import { describeKey, hasExpired } from '../server/key-state.js';
import { libraryConflict } from '../server/library.js';
import { compareRecord } from '../server/target-types.js';
import { ValueReader } from '../server/value-reader.js';

export class Conflicts {
  private constructor(
    private readonly target: Deployment,
    private readonly policy: Policy,
    private readonly libraries: ReadonlySet<string>,
    private readonly occupied: ReadonlySet<number>,
    private readonly reader: ValueReader,
  ) {}

  /** Null if conflicts do not matter. Those that are replaced matter only for the plan of a target with clients. */
  static async of(target: Deployment, policy: Policy): Promise<Conflicts | null> {
    if (policy.onConflict === 'replace' && (policy.flush || !policy.expectsClients)) return null;
    const occupied = policy.flush ? new Set<number>() : await target.occupiedDatabases();
    return new Conflicts(target, policy, await target.libraries(), occupied, await ValueReader.of(target));
  }

  /** A sentence for each record that conflicts. */
  async find(records: readonly DataRecord[]): Promise<Map<DataRecord, string>> {
    const { target } = this;
    const found = new Map<DataRecord, string>();
    for (const record of records.filter(({ kind }) => kind === 'library')) {
      const conflict = libraryConflict(record.data.toString('latin1'), this.libraries);
      if (conflict !== null) found.set(record, conflict);
    }
    const now = target.now();
    const keys = records.filter(
      ({ kind, db, deadline }) => kind === 'key' && this.occupied.has(db) && !hasExpired(deadline, now),
    );
    if (this.policy.expectsClients) {
      for (const [i, present] of (await this.reader.read(keys)).entries())
        if (present.data !== null && compareRecord(keys[i]!, present, target) !== null)
          found.set(keys[i]!, `Key ${describeKey(keys[i]!)} exists with another value or TTL.`);
    } else {
      for (const [i, type] of (await target.types(keys)).entries())
        if (type !== 'none') found.set(keys[i]!, `Key ${describeKey(keys[i]!)} exists on the target.`);
    }
    return found;
  }
}
