/** Adds up what the keys of an import or a restore count for in the databases of one shard, to compare that with their limits. */
import type { DatabaseRoom } from '../../client/database-room.js';
import { openAddon } from '../../native/addon.js';
import type { Deployment } from '../server/deployment.js';
import type { KeyName } from '../server/shard.js';

interface Growth {
  bytes: number;
  /** Those of the new keys, in a cluster. */
  readonly slots: Set<number>;
}

export class DatabaseSizes {
  /** By the databases' numbers on the shard. */
  readonly #growths = new Map<number, Growth>();

  constructor(
    private readonly room: DatabaseRoom,
    private readonly target: Pick<Deployment, 'clustered' | 'confinement' | 'slotOf'>,
    private readonly isFlushed: boolean,
  ) {}

  /** @param replaced the MEMORY USAGE of the key that it overwrites, or 0 */
  add({ db: named, key }: KeyName, charge: number, replaced: number): void {
    const db = this.target.confinement?.db ?? named;
    if (this.room.limit(db) === 0) return;
    const growth = this.#growths.get(db) ?? { bytes: 0, slots: new Set() };
    this.#growths.set(db, growth);
    growth.bytes += Math.max(0, charge - replaced);
    if (this.target.clustered && replaced === 0) growth.slots.add(this.target.slotOf({ db, key }));
  }

  warnings(): string[] {
    return [...this.#growths].flatMap(([db, { bytes, slots }]) => {
      const before = this.isFlushed ? 0 : (this.room.size(db) ?? 0);
      return this.room.excess(db, before + bytes + slots.size * openAddon().slotCharge())?.text ?? [];
    });
  }
}
