/** Implements the controller's DataPlane (controller/node/world.ts) on a real server. */
import type { Config } from '../config/config.js';
import type { DataPlane, ReplicationPlane } from '../controller/node/world.js';
import type { NativeServer } from '../native/addon.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import type { Rdb } from '../persistence/rdb.js';
import type { Replication } from '../replication/replication.js';
import type { TopologyWorld } from './control-plane.js';
import type { DataFiles } from './data-files.js';
import type { Migrations } from './migration/migrations.js';
import type { Topology } from './topology.js';

export interface ReplicationPlaneDependencies {
  readonly config: Config;
  readonly native: NativeServer;
  readonly aof: AppendOnlyFile;
  readonly rdb: Rdb;
  readonly replication: Replication;
  readonly dataFiles: DataFiles;
}

export interface DataPlaneDependencies extends ReplicationPlaneDependencies {
  readonly world: TopologyWorld;
  readonly migrations: () => Migrations;
  readonly topology: () => Topology;
}

export function flushData({
  config,
  native,
  rdb,
}: Pick<ReplicationPlaneDependencies, 'config' | 'native' | 'rdb'>): void {
  // Otherwise a restart would reload the data from the AOF.
  native.cluster.propagate(['FLUSHALL']);
  native.links.clearDataset(config.bool('replica-lazy-flush'));
  rdb.flushed();
}

/** The part that a cluster and a group share. The controller changes roles only once the data are loaded. */
export function replicationPlane(
  deps: ReplicationPlaneDependencies,
  pauseWrites: (paused: boolean) => void,
): ReplicationPlane {
  const { config, native, aof, rdb, replication, dataFiles } = deps;
  const { replicaSide, history } = replication;
  return {
    offset: () => dataFiles.copyOffset,
    hasKeys: () => native.cluster.hasKeys(),
    hasDiverged: () => replication.following && replicaSide.diverged,
    canWriteFiles: () => !rdb.stopsWrites && (!config.bool('appendonly') || aof.stats.writeOk),

    lead: ({ flush, hasReplicas }) => {
      dataFiles.distrustOldFile();
      replicaSide.unfollow();
      // Without a backlog, writes do not advance the offset by which copies are compared.
      if (hasReplicas && !native.replication.state().recording)
        native.replication.recordFrom(Math.max(history.offset, Number(native.cluster.hasKeys())));
      if (flush) flushData(deps);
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
    fullSyncs: () => replicaSide.fullSyncs,
    reconnect: () => replicaSide.reconnect(),
    present: (copyId) => {
      if (copyId !== 0) {
        // After a crash, an outdated record would let an emptier copy win the election.
        dataFiles.update();
        if (dataFiles.isSavePending) return false;
      }
      native.durable.setCopyId(copyId);
      return true;
    },
    pauseWrites,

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
  };
}

export function dataPlane(deps: DataPlaneDependencies): DataPlane {
  const { native, world } = deps;
  const importing = () => deps.topology().view.table.importing;
  return {
    ...replicationPlane(deps, (paused) =>
      paused ? world.pauseWrites(Number.POSITIVE_INFINITY) : world.resumeWrites(),
    ),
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
