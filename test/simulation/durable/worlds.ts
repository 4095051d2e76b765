/** What the control plane needs of a simulated server. The real counterparts are src/cluster/cluster.ts and server-core.ts. */

import type { SlotRange } from '../../../src/base/slots.js';
import type { PlaneHost, TopologyWorld } from '../../../src/cluster/control-plane.js';
import type { DataPlane } from '../../../src/controller/node/world.js';
import { ControllerFile } from '../../../src/node/controller-file.js';
import { isLoadingSnapshot } from '../../../src/replication/replica-core.js';
import type { ShardCore } from '../../../src/shard/core.js';
import { hasAof } from './data.js';
import { simulatedDisk } from './files.js';
import type { SimServer } from './server.js';
import type { Socket } from './sockets.js';

function slotsWithKeys(server: SimServer, ranges: readonly SlotRange[]): number[] {
  const isInRange = (slot: number) => ranges.some(([first, last]) => first <= slot && slot <= last);
  return [...server.lists.keys()].filter((slot) => isInRange(slot) && !server.migrations.isImporting(slot));
}

function offsetOf({ replication }: SimServer): number {
  const { cached, phase, primary } = replication.state;
  return primary === null || cached || phase === 'connected' ? replication.offset : 0;
}

function pause(server: SimServer, paused: boolean): void {
  server.isPaused = paused;
  if (paused) server.migrations.failoverRequested();
}

export function topologyWorld(server: SimServer): TopologyWorld {
  const { replication, simulation } = server;
  const changed = () => {
    server.isMapStale = true;
  };
  return {
    now: () => server.now,
    wallOffset: () => 0,
    random: (below) => simulation.random.below(below),
    verbosity: 'notice',
    log: (_, text) => server.log(text),
    allocate: (bytes) => Buffer.alloc(bytes),
    connect: (link, ip, port) => {
      link.handle = simulation.network.connect(server, ip, port, server.busHandler(link));
    },
    send: (link, bytes) => {
      server.host.bytesSent += bytes.length;
      server.send(link.handle as Socket, bytes);
    },
    sendPublished: (link, bytes) => server.send(link.handle as Socket, bytes),
    backlog: () => null,
    isPathBroken: () => false,
    resolve: (id) => server.after(1, () => server.plane.resolved(id, [])),
    close: (link) => (link.handle as Socket).close(),
    buffered: () => 0,
    offset: () => offsetOf(server),
    dataAge: () => (replication.state.phase === 'connected' ? 0 : server.now - replication.state.downSince),
    diverged: () => false,
    dataIncomplete: () => !server.isLoaded || replication.discarded,
    replicates: () => replication.following,
    hasSynced: () => true,
    writesAof: () => false,
    keysInSlot: (slot) => (server.lists.has(slot) ? 1 : 0),
    slotsWithKeys: (ranges) => slotsWithKeys(server, ranges),
    hasKeys: () => server.lists.size > 0,
    saveNodes: () => server.saveConf(),
    slotsChanged: changed,
    stateChanged: changed,
    replicate: (primary, unrelated) => {
      if (unrelated || replication.state.primary?.host !== primary.host)
        replication.step({ type: 'follow', primary, handingOver: false, unrelated });
    },
    becomePrimary: () => replication.step({ type: 'unfollow' }),
    flush: () => server.write({ kind: 'flush' }),
    deleteKeys: (slots) => server.sweep(slots),
    pauseWrites: () => pause(server, true),
    resumeWrites: () => pause(server, false),
    setWriteLease: () => {},
    publish: (bytes, channelAt, messageAt, end) =>
      server.host.published.push(bytes.toString('latin1', Math.max(channelAt, messageAt), end)),
  };
}

export function simulatedCore(server: SimServer): ShardCore {
  const { files, host, replication } = server;
  return {
    bootId: () => host.boot,
    loadedFile: () => server.loadedFile,
    retention: () => files.retention,
    aofMark: () => (hasAof(host.persistence) ? (files.current?.mark ?? null) : null),
    finalSeal: () => (files.isFinal ? files.current!.seal : null),
    newId: () => server.simulation.random.id(),
    resume: (file, point) => replication.resume(point?.id ?? null, point?.offset ?? file?.offset ?? 0),
    position: () =>
      replication.discarded || offsetOf(server) !== replication.offset
        ? null
        : { id: replication.id, offset: replication.offset, db: 0 },
    hasReplicated: () =>
      replication.discarded || replication.state.phase === 'connected' || replication.state.downSince !== 0,
    offset: () => (replication.discarded ? 0 : offsetOf(server)),
    // The core does not count the hidden keys of an import.
    hasKeys: () =>
      [...server.lists.keys()].some((slot) => !server.migrations.isImporting(slot)) ||
      server.migrations.hasImportedKeys,
    hasDiverged: () => server.hasDiverged,
    canWriteFiles: () => files.canWrite,
    aofSyncs: () => null,
    lead: ({ flush }) => {
      replication.step({ type: 'unfollow' });
      if (flush) {
        server.write({ kind: 'flush' });
        files.flush(true);
      }
      replication.suspend();
    },
    follow: (primary, unrelated, loadedAt) => {
      if (!replication.following && loadedAt?.offset === replication.offset) replication.id = loadedAt.id;
      replication.step({ type: 'follow', primary, handingOver: false, unrelated });
    },
    detach: () => (replication.following ? replication.step({ type: 'detach' }) : replication.suspend()),
    link: () => {
      const { phase } = replication.state;
      if (isLoadingSnapshot(replication.state)) return 'loading';
      if (phase === 'connect' || phase === 'none') return 'down';
      return phase === 'connected' && files.isOnDisk ? 'synced' : 'syncing';
    },
    reconnect: () => replication.step({ type: 'reconnect' }),
    startAcknowledging: (copyId) => {
      replication.copyId = copyId;
      // Its primary may add it at any moment, and a crash may keep it from learning that.
      if (hasAof(host.persistence) && host.recovered?.copy.kind !== 'complete')
        throw new Error('a replica acknowledges with files that a restart would not find complete');
    },
    stopAcknowledging: () => {
      replication.copyId = 0;
    },
    pauseWrites: (paused) => pause(server, paused),
    progress: () => ({ committed: replication.committed, lastWrite: replication.lastWrite }),
    replicas: () => replication.replicas,
    require: (clients) => {
      replication.required = clients;
    },
    abandonReplies: () => server.abandonReplies(),
    setLease: (ms) => {
      server.leaseEndsAt = server.now + (ms ?? Infinity);
    },
    requestAcks: () => server.isPaused || replication.record({ kind: 'ping' }),
  };
}

function dataPlane(server: SimServer): DataPlane {
  return {
    ...server.shard.data,
    flushesForeignCopy: true,
    deleteKeys: (slots) => server.sweep(slotsWithKeys(server, slots)),
    finishDeleting: () => server.finishSweeps(),
    mayLeaveShard: () => !server.migrations.importing,
    wantsMove: (id) => server.migrations.wantsHandover(id),
    migrationAborted: (peer, name, reason) => server.migrations.peerAborted(peer, name, reason),
  };
}

export function planeHost(server: SimServer): PlaneHost {
  const file = new ControllerFile(
    () => 'nodes.conf',
    (text) => server.log(text),
    server.shard.settleSoon,
    simulatedDisk(server),
  );
  return {
    data: dataPlane(server),
    users: server.users,
    attemptConnection: (ip) => server.simulation.network.attemptConnection(server.ip, ip),
    read: () => file.read(),
    file,
    remove: () => file.remove(),
    saveNodesWithin: (delay) => server.shard.saveConfWithin(delay),
    settle: () => server.settle(),
    settleSoon: () => server.after(0, () => {}),
    hasMigrations: () => server.migrations.importing || server.migrations.exporting,
    topologyChanged: () => {
      server.shard.forgetLoad();
      // Without a controller the simulated primary replicates asynchronously.
      if (server.plane.controller === null) server.replication.required = [];
    },
  };
}
