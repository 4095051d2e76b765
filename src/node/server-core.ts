/** Implements the core of src/shard/core.ts on a real server, for a cluster and a group. */

import { ifAccessible } from '../base/errno.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import { filesOf, fingerprintOf } from '../persistence/file-marks.js';
import type { Rdb } from '../persistence/rdb.js';
import { newId } from '../replication/history.js';
import type { Replication } from '../replication/replication.js';
import { NO_RETENTION, type ResumePoint, rdbMark } from '../shard/copy.js';
import type { ShardCore } from '../shard/core.js';
import { aofMarkOf, hasPlainTail } from '../shard/file-marks.js';
import type { LoadedFile } from '../shard/recover.js';
import type { DataFiles } from './data-files.js';
import { bootId, retentionOf } from './durability.js';

export interface CoreDependencies {
  readonly config: Config;
  readonly native: NativeServer;
  readonly aof: AppendOnlyFile;
  readonly rdb: Rdb;
  readonly replication: Replication;
  readonly dataFiles: DataFiles;
}

export function flushData({
  config,
  native,
  rdb,
}: Pick<CoreDependencies, 'config' | 'native' | 'rdb'>): void {
  // Otherwise a restart would reload the data from the AOF.
  native.cluster.propagate(['FLUSHALL']);
  native.links.clearDataset(config.bool('replica-lazy-flush'));
  rdb.flushed();
}

const sealIfReadable = (paths: readonly Buffer[]): string | null =>
  ifAccessible(() => fingerprintOf(paths)) ?? null;

function loadedFile({ aof, config, native, rdb, replication }: CoreDependencies): LoadedFile | null {
  const common = { hasKeys: native.cluster.hasKeys(), hasPlainTail: false, isSyncFile: false, resume: null };
  if (aof.foundAtStart) {
    const paths = aof.listedPaths;
    const offset = aof.start.loadedOffset;
    return {
      ...common,
      mark: aofMarkOf(paths) ?? { format: 'aof', id: '', length: 0 },
      seal: sealIfReadable(filesOf(paths)) ?? '',
      offset: Math.max(0, offset),
      hasPlainTail: aof.start.loaded === 'whole' && hasPlainTail(paths, offset),
    };
  }
  if (!rdb.loader.foundAtStart) return null;
  const { replicationId: id, replicationOffset: offset, streamDb } = native.rdb.loading();
  const resume = id !== '' && offset >= 0 ? { id, offset, db: Math.max(0, streamDb) } : null;
  return {
    ...common,
    mark: rdbMark(id),
    seal: sealIfReadable([rdb.path]) ?? '',
    offset: resume?.offset ?? 0,
    resume,
    isSyncFile: resume !== null && replication.following && config.value('save').length === 0,
  };
}

function resume(
  { native, replication }: CoreDependencies,
  file: LoadedFile | null,
  point: ResumePoint | null,
): void {
  const { history, replicaSide } = replication;
  if (file?.mark.format !== 'aof') {
    // The load has restored the position of an RDB file.
    if (point === null) history.renew();
  } else if (point === null) {
    // The core starts at 0 after an AOF, and would record that lower offset in it.
    native.replication.setOffset(file.offset);
    history.renew();
  } else if (replication.following) {
    replicaSide.restored(point.id, point.offset, point.db);
  } else {
    history.resume(point.id, point.offset);
    history.branch();
  }
  if (point?.past) history.restore(point.past, point.offset);
}

/** The controller changes roles only once the data are loaded. */
export function serverCore(deps: CoreDependencies, pauseWrites: (paused: boolean) => void): ShardCore {
  const { config, native, aof, rdb, replication, dataFiles } = deps;
  const { replicaSide, history } = replication;
  return {
    bootId,
    loadedFile: () => loadedFile(deps),
    retention: () => (aof.hasBase ? retentionOf(config) : NO_RETENTION),
    aofMark: () => (aof.paths !== null || aof.isNewest ? aofMarkOf(aof.listedPaths) : null),
    finalSeal: () => {
      const file = dataFiles.completeFile;
      return file && sealIfReadable(file === 'aof' ? filesOf(aof.listedPaths) : [rdb.path]);
    },

    newId,
    resume: (file, point) => resume(deps, file, point),
    position: () => {
      const fields = replication.fields();
      return (
        fields && {
          id: fields.replicationId,
          offset: fields.replicationOffset,
          db: fields.streamDb,
          past: history.past,
        }
      );
    },
    hasReplicated: () => replicaSide.discarded || replicaSide.dataAge !== Infinity,
    offset: () => (replicaSide.discarded ? 0 : replication.following ? replicaSide.offset : history.offset),
    hasKeys: () => native.cluster.hasKeys(),
    hasDiverged: () => replication.following && replicaSide.diverged,
    awaitsCopy: () => aof.start.awaitsCopy,
    stopAwaitingCopy: () => aof.start.stopAwaitingCopy(),
    canWriteFiles: () => !rdb.stopsWrites && (!config.bool('appendonly') || aof.stats.writeOk),

    aofSyncs: () => (aof.hasBase ? native.aof.state() : null),
    lead: ({ flush, hasReplicas }) => {
      dataFiles.distrustOldFile();
      replicaSide.unfollow();
      // Without a backlog, writes do not advance the offset by which copies are compared.
      if (hasReplicas && !native.replication.state().recording)
        native.replication.recordFrom(Math.max(history.offset, Number(native.cluster.hasKeys())));
      if (flush) {
        flushData(deps);
        // The record is about to call the AOF this shard's.
        if (aof.hasBase) native.aof.sync();
      }
      native.durable.suspend();
    },
    follow: ({ host, port }, unrelated, loadedAt) => {
      // A restarted primary that has not led is still in its old history, which its successor knows.
      if (!replication.following && loadedAt?.offset === history.offset) {
        replicaSide.restored(loadedAt.id, loadedAt.offset, loadedAt.db);
        history.clearSecondId();
        if (loadedAt.past) history.restore(loadedAt.past, loadedAt.offset);
      }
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
      if (replicaSide.isLoadingSnapshot) return 'loading';
      const isOnDisk = !config.bool('appendonly') || aof.hasBase;
      return replicaSide.phase === 'connected' && isOnDisk ? 'synced' : 'syncing';
    },
    reconnect: () => replicaSide.reconnect(),
    startAcknowledging: (copyId) => native.durable.setCopyId(copyId),
    stopAcknowledging: () => native.durable.setCopyId(0),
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
    setLease: (ms) => native.durable.setLease(Math.floor(ms ?? -1)),
    requestAcks: () => native.replication.requestAcks(),
  };
}
