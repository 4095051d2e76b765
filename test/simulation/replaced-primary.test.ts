/** A primary that hears late of its replacement stays in its shard. */
import { expect, test } from 'vitest';
import type { KeyedData } from './keyed-data.js';
import { Ledger } from './ledger.js';
import { migrationSettings } from './migration-scenario.js';
import { migrate } from './migration-world.js';
import type { SimNode } from './node.js';
import { expected, Simulation } from './simulation.js';

const KEPT_SLOT = 0;
const MOVED_SLOT = 100;
/** Values of DEBUG DROP-CLUSTER-PACKET-FILTER. */
const DROP = { all: -2, none: -1 };

const dataOf = (node: SimNode) => node.data as KeyedData;

test.each([false, true])(
  'a replaced primary follows its successor, which has migrated a slot meanwhile (replica migration: %s)',
  (allowReplicaMigration) => {
    const simulation = new Simulation({
      ...migrationSettings(1),
      shards: 2,
      replicas: 1,
      delay: [5, 5],
      bus: { nodeTimeout: 3000, allowReplicaMigration },
      keys: { pauseTimeout: 10_000, replicationTimeout: 60_000, maxFailoverBytes: 0 },
    });
    const until = (goal: string, holds: () => boolean) =>
      expected(simulation.until(holds, 30_000), `timed out waiting for ${goal}`);
    const sees = (node: SimNode, slot: number, owner: SimNode) =>
      until(`the owner of slot ${slot}`, () => node.bus!.table.owner(slot)?.id === owner.id);
    const [old, successor, target, targetReplica] = simulation.nodes as [SimNode, SimNode, SimNode, SimNode];
    until('the cluster', () => simulation.covered() && simulation.agreed());
    simulation.ledger = new Ledger(simulation);
    old.turn(() =>
      dataOf(old).write({ slot: KEPT_SLOT, key: 'stays', value: 1, answer: () => {}, gone: () => false }),
    );
    until('the copy', () => dataOf(successor).keyspace.count(KEPT_SLOT) === 1);

    // A cut would only delay the claims from before the migration.
    old.bus!.debug.dropType = DROP.all;
    successor.turn((bus) => bus.commands.failover('takeover', 'test'));
    sees(target, MOVED_SLOT, successor);
    successor.turn(() =>
      expect(migrate(dataOf(successor), [[MOVED_SLOT, MOVED_SLOT]], target.id)).toBeNull(),
    );
    sees(successor, MOVED_SLOT, target);

    // The successor's claim arrives first, so the other shard takes the old primary's last slot.
    for (const node of [target, targetReplica]) simulation.network.cut(node, old);
    simulation.run(100);
    old.bus!.debug.dropType = DROP.none;
    sees(old, KEPT_SLOT, successor);
    simulation.network.heal();

    until('the demotion', () => old.bus!.myself.isReplica);
    expect(old.bus!.myself.primary?.id).toBe(successor.id);
    until('the sync', () => dataOf(successor).stream.links.some(({ id, online }) => id === old.id && online));
    until('agreement', () => simulation.agreed());
    expect(dataOf(old).keyspace.count(KEPT_SLOT)).toBe(1);
  },
);
