import type { DataPlane } from '../controller/node/world.js';
import type { NativeServer } from '../native/addon.js';
import type { ReplicationPlane } from '../shard/core.js';
import type { TopologyWorld } from './control-plane.js';
import type { Migrations } from './migration/migrations.js';
import type { Topology } from './topology.js';

export interface DataPlaneDependencies {
  readonly native: NativeServer;
  readonly data: ReplicationPlane;
  readonly world: TopologyWorld;
  readonly migrations: () => Migrations;
  readonly topology: () => Topology;
}

export function dataPlane(deps: DataPlaneDependencies): DataPlane {
  const { native, world } = deps;
  const importing = () => deps.topology().view.table.importing;
  return {
    flushesForeignCopy: true,
    ...deps.data,
    hasKeys: () => world.hasKeys(),
    deleteKeys: (slots) => {
      const withKeys = world.slotsWithKeys(slots).filter((slot) => !importing().has(slot));
      if (withKeys.length > 0)
        world.deleteKeys(
          withKeys,
          (slot) => `Deleting keys in dirty slot ${slot}, which another shard now owns`,
        );
    },
    finishDeleting: () => native.cluster.finishSweeps(),
    mayLeaveShard: () => importing().size === 0 && !deps.migrations().importing,
    wantsMove: (id) => deps.migrations().wantsHandover(id),
    migrationAborted: (peer, name, reason) => deps.migrations().peerAborted(peer, name, reason),
  };
}
