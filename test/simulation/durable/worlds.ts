/** What the control plane needs of a simulated server. The real counterparts are src/cluster/cluster.ts and data-plane.ts. */

import type { SlotRange } from '../../../src/base/slots.js';
import type { PlaneHost, TopologyWorld } from '../../../src/cluster/control-plane.js';
import { encodeChange, encodeSaved } from '../../../src/controller/file-format.js';
import type { DataPlane } from '../../../src/controller/node/world.js';
import type { SimServer } from './server.js';
import type { Socket } from './sockets.js';

function slotsWithKeys(server: SimServer, ranges: readonly SlotRange[]): number[] {
  const isInRange = (slot: number) => ranges.some(([first, last]) => first <= slot && slot <= last);
  return [...server.lists.keys()].filter((slot) => isInRange(slot) && !server.migrations.isImporting(slot));
}

function saveNodes(server: SimServer): boolean {
  if (server.host.isDiskFull) return false;
  server.host.directory.nodesConf = server.plane.topology.nodesConfBytes(null).toString('latin1');
  return true;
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
    resolve: (id) => server.after(1, () => server.plane.resolved(id, [])),
    close: (link) => (link.handle as Socket).close(),
    buffered: () => 0,
    offset: () => offsetOf(server),
    dataAge: () => (replication.state.phase === 'connected' ? 0 : server.now - replication.state.downSince),
    diverged: () => false,
    dataIncomplete: () => !server.isLoaded || replication.discarded,
    replicates: () => replication.following,
    keysInSlot: (slot) => (server.lists.has(slot) ? 1 : 0),
    slotsWithKeys: (ranges) => slotsWithKeys(server, ranges),
    hasKeys: () => server.lists.size > 0,
    saveNodes: () => saveNodes(server),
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

function dataPlane(server: SimServer): DataPlane {
  const { replication } = server;
  return {
    offset: () => (replication.discarded ? 0 : (server.loadedOffset ?? offsetOf(server))),
    // The core does not count the hidden keys of an import.
    hasKeys: () =>
      [...server.lists.keys()].some((slot) => !server.migrations.isImporting(slot)) ||
      server.migrations.hasImportedKeys,
    hasDiverged: () => server.hasDiverged,
    canWriteFiles: () => server.canWriteAof,
    lead: ({ flush }) => {
      replication.step({ type: 'unfollow' });
      server.loadedOffset = null;
      if (flush) server.write({ kind: 'flush' });
      replication.suspend();
    },
    follow: (primary, unrelated) => {
      if (unrelated) server.loadedOffset = null;
      replication.step({ type: 'follow', primary, handingOver: false, unrelated });
    },
    detach: () => (replication.following ? replication.step({ type: 'detach' }) : replication.suspend()),
    link: () => {
      const { phase } = replication.state;
      if (phase === 'connected') server.loadedOffset = null;
      if (phase === 'connect' || phase === 'none') return 'down';
      return phase === 'connected' && server.isAofCurrent ? 'synced' : 'syncing';
    },
    fullSyncs: () => replication.fullSyncs,
    reconnect: () => replication.step({ type: 'reconnect' }),
    present: (copyId) => {
      replication.copyId = copyId;
      return true;
    },
    pauseWrites: (paused) => pause(server, paused),
    progress: () => ({ committed: replication.committed, lastWrite: replication.lastWrite }),
    replicas: () => replication.replicas,
    require: (clients) => {
      replication.required = clients;
    },
    abandonReplies: () => server.abandonReplies(),
    deleteKeys: (slots) => server.sweep(slotsWithKeys(server, slots)),
    finishDeleting: () => server.finishSweeps(),
    mayLeaveShard: () => !server.migrations.importing,
    wantsMove: (id) => server.migrations.wantsHandover(id),
    migrationAborted: (peer, name, reason) => server.migrations.peerAborted(peer, name, reason),
  };
}

export function planeHost(server: SimServer): PlaneHost {
  const { host } = server;
  return {
    data: dataPlane(server),
    read: () => host.directory.controller && Buffer.concat(host.directory.controller),
    rewrite: (saved) => {
      if (!host.isDiskFull)
        Object.assign(host.directory, { controller: [encodeSaved(saved)], controllerSynced: 1 });
      return !host.isDiskFull;
    },
    append: (change, sync) => {
      const { directory } = host;
      if (host.isDiskFull || directory.controller === null || directory.controller.length > 150) return false;
      directory.controller.push(encodeChange(change, sync));
      if (sync) directory.controllerSynced = directory.controller.length;
      return true;
    },
    remove: () => {
      host.directory.controller = null;
    },
    trySaveNodes: () => saveNodes(server),
    settle: () => server.settle(),
    settleSoon: () => server.after(0, () => {}),
    hasMigrations: () => server.migrations.importing || server.migrations.exporting,
    topologyChanged: () => {
      // Without a controller the simulated primary replicates asynchronously.
      if (server.plane.controller === null) server.replication.required = [];
    },
  };
}
