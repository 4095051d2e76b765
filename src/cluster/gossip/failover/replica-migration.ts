/** Moves a spare replica to a primary that has none. */

import { Flag } from '../../../bus/wire/wire.js';
import type { ClusterNode } from '../../view/node.js';
import type { BusContext } from '../context.js';
import type { Roles } from './roles.js';

/** How long a primary must be orphaned before a replica migrates to it, in ms. */
const ORPHANED_FOR = 5000;

export class ReplicaMigration {
  constructor(
    private readonly context: BusContext,
    private readonly roles: Roles,
  ) {}

  /** Migrates to an orphaned primary if our primary has the most replicas and we have the smallest ID among the candidates. */
  migrate(): void {
    const { context } = this;
    const { now, myself, settings, table } = context;
    const primary = myself.isReplica ? myself.primary : null;
    if (!settings.allowReplicaMigration || context.frozen) return;
    if (!context.up || primary === null || primary.failed) return;
    const replicaCount = primary.workingReplicas;
    const reachable = primary.replicas.filter((replica) => !replica.is(Flag.fail | Flag.pfail)).length;
    if (replicaCount < 2 || reachable <= settings.migrationBarrier || !this.#hasOrphanedPrimary(replicaCount))
      return;
    let target: ClusterNode | null = null;
    let candidate = myself;
    for (const node of table.nodes) {
      const replicas = node.isPrimary ? node.workingReplicas : 0;
      if (!node.isReplica && !node.failed && node.is(Flag.migrateTo) && replicas === 0) {
        if (target === null && node.slots.count > 0) target = node;
        if (node.orphanedSince === 0) node.orphanedSince = now;
      } else {
        node.orphanedSince = 0;
      }
      if (replicas !== replicaCount) continue;
      for (const replica of node.replicas) if (replica.id < candidate.id) candidate = replica;
    }
    if (target === null || candidate !== myself || now - target.orphanedSince < ORPHANED_FOR) return;
    context.notice(`Migrating to orphaned primary ${context.name(target)} in shard ${target.shardId}`);
    this.roles.follow(target, 'other-shard');
  }

  /** Whether our primary has the most replicas, and a primary eligible for replica migration has none. */
  #hasOrphanedPrimary(replicaCount: number): boolean {
    let orphaned = false;
    for (const node of this.context.table.nodes) {
      if (!node.isPrimary || node.is(Flag.fail | Flag.noaddr)) continue;
      const working = node.workingReplicas;
      if (working > replicaCount) return false;
      if (working === 0 && node.slots.count > 0 && node.is(Flag.migrateTo)) orphaned = true;
    }
    return orphaned;
  }
}
