/** Implements the controller's DataPlane (controller/node/world.ts) on a real server. */
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import type { Rdb } from '../persistence/rdb.js';
import type { Replication } from '../replication/replication.js';
import type { TopologyWorld } from './control-plane.js';
import type { DataPlane } from './controller/node/world.js';
import type { DataFiles } from './data-files.js';
import type { Migrations } from './migration/migrations.js';
import type { Topology } from './topology.js';

export interface DataPlaneDependencies {
  readonly config: Config;
  readonly native: NativeServer;
  readonly aof: AppendOnlyFile;
  readonly rdb: Rdb;
  readonly replication: Replication;
  readonly dataFiles: DataFiles;
  readonly world: TopologyWorld;
  readonly migrations: () => Migrations;
  readonly topology: () => Topology;
}

export function dataPlane(deps: DataPlaneDependencies): DataPlane {
  const { config, native, aof, rdb, replication, dataFiles, world } = deps;
  const { replicaSide, history } = replication;
  const importing = () => deps.topology().view.table.importing;
  return {
    offset: () => dataFiles.copyOffset,
    hasKeys: () => native.cluster.hasKeys(),
    hasDiverged: () => replication.following && replicaSide.diverged,
    canWriteFiles: () => !rdb.stopsWrites && (!config.bool('appendonly') || aof.stats.writeOk),

    lead: ({ flush, hasReplicas }) => {
      world.becomePrimary();
      // Without a backlog, writes do not advance the offset by which copies are compared.
      if (hasReplicas && !native.replication.state().recording) native.replication.recordFrom(history.offset);
      if (flush) world.flush();
      native.durable.suspend();
    },
    follow: ({ host, port }, unrelated) => {
      if (unrelated) {
        dataFiles.shardChanged();
        native.durable.abandonReplies();
      }
      replicaSide.follow(host, port, { unrelated });
      native.durable.setPrimaryAnnounces(true);
    },
    detach: () => {
      if (replication.following) replicaSide.detach();
      else native.durable.suspend();
    },
    link: () => {
      if (replicaSide.phase === 'connect' || replicaSide.phase === 'none') return 'down';
      const isOnDisk = !config.bool('appendonly') || aof.hasBase;
      return replicaSide.phase === 'connected' && isOnDisk ? 'synced' : 'syncing';
    },
    reconnect: () => replicaSide.reconnect(),
    present: (copyId) => native.durable.setCopyId(copyId),
    pauseWrites: (paused) => (paused ? world.pauseWrites(Number.POSITIVE_INFINITY) : world.resumeWrites()),

    progress: () => native.durable.stats(),
    replicas: () =>
      replication.primarySide.copies.map(({ id, nodeId, copyId, stage, ackOffset, ackAge }) => ({
        client: id,
        nodeId,
        copyId,
        online: stage === 'online',
        ackOffset,
        silentMs: ackAge * 1000,
      })),
    require: (clients, copies) => native.durable.require(clients, copies),
    abandonReplies: () => native.durable.abandonReplies(),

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
