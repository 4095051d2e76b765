/** cluster-allow-replica-migration: moves this node to another shard that it should replicate instead. */
import { overlaps, type Slots } from '../../../base/slots.js';
import { isLedBy, type Metadata, type ShardRecord } from '../../metadata/state.js';
import type { CommandQueue } from '../commands/command-queue.js';
import type { Role } from '../roles/role.js';
import type { Store } from '../storage/store.js';
import type { ControllerWorld } from '../world.js';

const ORPHANED_FOR = 5000;

export class ReplicaMigration {
  #slots: Slots = [];
  #orphanedSince: number | null = null;
  /** The last result of orphanedPrimary(), which visits every shard, and its arguments. */
  #found: { readonly key: string; readonly orphan: string | null } | null = null;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly role: Role,
    private readonly commands: CommandQueue,
  ) {}

  followLastSlots(): void {
    const { data, settings } = this.world;
    const { myShard, state } = this.store;
    const lost = this.#slots;
    this.#slots = myShard?.slots ?? [];
    if (lost.length === 0 || this.role.stance.kind !== 'primary' || !data.mayLeaveShard()) return;
    const mayFollow = settings.allowReplicaMigration && !settings.hasWholeDatabases;
    const owner = mayFollow ? ownerOfLastSlots(state, myShard!, lost) : null;
    if (owner !== null)
      this.#migrate(owner, 'Lost my last slot during slot migration. Reconfiguring myself as a replica of');
  }

  helpOrphans(): void {
    const { store, world } = this;
    const { allowReplicaMigration, migrationBarrier, minReplicas } = world.settings;
    const now = world.now();
    const mayMove = allowReplicaMigration && this.role.stance.kind === 'replica' && store.isRegistered;
    const barrier = Math.max(migrationBarrier, minReplicas);
    const key = `${store.state.header.generation.id} ${store.state.index} ${barrier}`;
    if (mayMove && this.#found?.key !== key)
      this.#found = { key, orphan: orphanedPrimary(store.state, store.id, barrier) };
    const orphan = mayMove ? this.#found!.orphan : null;
    this.#orphanedSince = orphan === null ? null : (this.#orphanedSince ?? now);
    if (orphan === null || now - this.#orphanedSince! < ORPHANED_FOR || !this.commands.isEmpty) return;
    this.#migrate(orphan, 'Migrating to orphaned primary');
  }

  #migrate(primary: string, reason: string): void {
    this.world.log('notice', `${reason} ${primary}`);
    this.commands.add(
      () => ({ type: 'replicate', primary }),
      (refusal) => refusal !== null && this.world.log('notice', `Not replicating ${primary}: ${refusal}`),
    );
  }
}

/** The new owner of our shard's last slots, `lost`, if an entry has given them away. */
function ownerOfLastSlots(state: Metadata, shard: ShardRecord, lost: Slots): string | null {
  if (shard.slots.length > 0 || !overlaps(shard.ceded, lost)) return null;
  for (const { slots, primary } of state.shards.values()) if (overlaps(slots, lost)) return primary;
  return null;
}

/** A primary whose replicas have all failed, if our shard can spare a replica and it is our turn. */
function orphanedPrimary(state: Metadata, id: string, barrier: number): string | null {
  const isUp = (node: string) => state.nodes.get(node)!.health === 'up';
  const spare = (shard: ShardRecord) => shard.inSync.filter((node) => node !== shard.primary && isUp(node));
  const ours = state.shardOf(id)!;
  if (!ours.led || !isUp(ours.primary) || !spare(ours).includes(id) || spare(ours).length <= barrier)
    return null;
  const shards = [...state.shards.values()];
  const orphan = shards.find(
    (shard) =>
      shard.slots.length > 0 &&
      shard.nodes.length > 1 &&
      shard.nodes.every((node) =>
        isLedBy(shard, node) ? isUp(node) : state.nodes.get(node)!.health === 'failed',
      ) &&
      shard.led,
  );
  if (orphan === undefined) return null;
  const most = Math.max(...shards.map((shard) => spare(shard).length));
  const [first] = shards.flatMap((shard) => (spare(shard).length === most ? spare(shard) : [])).sort();
  return first === id ? orphan.primary : null;
}
