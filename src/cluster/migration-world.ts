/** Implements MigrationWorld (migration/world.ts) for a real server. */
import { randomBytes } from 'node:crypto';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { Log } from '../base/log.js';
import { HANDOVER_PAUSE } from './gossip/slots/doubtful.js';
import { type PersistenceDependencies, persistImport } from './import-persistence.js';
import type { MigrationWorld, Peer } from './migration/world.js';
import type { Topology } from './topology.js';
import type { ClusterNode } from './view/node.js';

/** How often an import checks its replicas while the source's writers are paused, in ms. */
const PROCEED_SOON = 2;

export interface MigrationDependencies extends PersistenceDependencies {
  log: Log;
  boundary: ErrorBoundary;
  /** It changes with the cluster's mode. */
  topology: () => Topology;
  /** Whether data is being loaded. */
  restoring: () => boolean;
  swept: () => void;
  proceed: () => void;
  slotsLeaving: (target: ClusterNode) => void;
}

export function migrationWorld(deps: MigrationDependencies): MigrationWorld {
  const { config, log, native, topology, restoring, swept } = deps;
  const peer = (node: ClusterNode): Peer => ({
    id: node.id,
    nodename: node.announced.nodename,
    host: node.ip,
    port: config.bool('tls-replication') ? node.tlsPort : node.tcpPort,
  });
  const known = (id: string): ClusterNode | undefined => topology().commands.find(id);
  let isProceedDue = false;
  const proceed = (): void => {
    isProceedDue = false;
    deps.proceed();
  };
  return {
    ownerOf: (slot) => topology().migration.ownerOf(slot),
    endOfRun: (first, end) => topology().migration.endOfRun(first, end),
    get handover() {
      return topology().migration.handover;
    },
    refusal: () => topology().migration.refusal(),
    targetRefusal: (target, slots) => topology().migration.targetRefusal(target, slots),
    sameShard: (a, b) => topology().migration.sameShard(a, b),
    isCommitted: (offset) => topology().migration.isCommitted(offset),
    myReplicas: () => topology().migration.myReplicas(),
    sendAbort: (to, name, reason) => topology().migration.sendAbort(to, name, reason),
    now: monotonicMs,
    wallClock: () => Date.now(),
    randomId: () => randomBytes(20).toString('hex'),
    log: (level, text) => log.write(level, text),
    get myId() {
      return topology().view.myself.id;
    },
    get primary() {
      return topology().isPrimary;
    },
    get loading() {
      return restoring();
    },
    find: (id) => {
      const node = known(id);
      return node === undefined ? undefined : peer(node);
    },
    replicatesSeveralDatabases: (id) =>
      (known(id)?.replicas.length ?? 0) > 0 && /^db[1-9]/m.test(native.info.keyspace()),
    get importingByKey() {
      return topology().view.table.importing.size > 0;
    },
    get migratingByKey() {
      return topology().view.table.migrating.size > 0;
    },
    get nodeTimeout() {
      return config.int('cluster-node-timeout');
    },
    get pauseTimeout() {
      return HANDOVER_PAUSE * config.int('cluster-manual-failover-timeout');
    },
    get replicationTimeout() {
      return config.int('repl-timeout') * 1000;
    },
    get logMaxLength() {
      return config.int('cluster-slot-migration-log-max-len');
    },
    get maxFailoverBytes() {
      return config.int('slot-migration-max-failover-repl-bytes');
    },
    get user() {
      return config.nodeLogin?.user || config.str('primaryuser') || null;
    },
    get password() {
      return config.nodeLogin?.password || config.str('primaryauth') || null;
    },
    connect: ({ id, host, port }) => {
      deps.slotsLeaving(known(id)!);
      return native.links.open({
        addresses: [host],
        port,
        source: config.str('bind-source-addr'),
        mptcp: config.bool('repl-mptcp'),
        keepalive: config.int('tcp-keepalive'),
        tls: config.bool('tls-replication'),
      });
    },
    write: (link, bytes) => native.links.write(link, bytes),
    listen: (link) => native.links.readLine(link),
    closeLink: (link) => native.links.close(link),
    becomeClient: (link) => native.migration.convertLink(link),
    exportSlots: (client, slots, mark) => native.migration.beginExport(client, slots, mark),
    send: (client, bytes) => native.migration.send(client, bytes),
    awaitDrain: (client, bytes, roundTripMs) => native.migration.awaitDrain(client, bytes, roundTripMs),
    applied: (client, place) => native.migration.setApplied(client, place),
    closeGate: (client) => native.migration.closeGate(client),
    endExport: (client) => native.migration.endExport(client),
    remaining: (client) => native.migration.remainingBytes(client),
    closeClient: (client) => native.migration.close(client),
    bytesReceived: (client) => native.migration.receivedBytes(client),
    requestAcks: () => {
      const { replication } = native;
      const { offset } = replication.state();
      if (replication.replicas().length > 0) replication.requestAcks();
      return offset;
    },
    replicaLinks: () =>
      native.replication
        .replicas()
        .filter(({ rdbOnly, rdbChannel, observer }) => !rdbOnly && !rdbChannel && !observer)
        .map(({ nodeId, stage, ackOffset }) => ({ id: nodeId, online: stage === 'online', ackOffset })),
    persist: (slots, phase) => persistImport(deps, slots, phase),
    proceedSoon: () => {
      if (!isProceedDue)
        setTimeout(deps.boundary.wrap('a slot migration', 'stop', proceed), PROCEED_SOON).unref();
      isProceedDue = true;
    },
    selectDatabaseZero: (client) => native.migration.selectFirstDatabase(client),
    markImport: (client) => native.migration.beginImport(client),
    needOf: (slots) => native.room.needOfSlots(slots, []),
    get compression() {
      return deps.config.choice('value-compression');
    },
    importRoom: (tierable) => native.room.forSlots(tierable),
    admitImport: (client, slots, bytes) => native.migration.admitImport(client, slots, bytes),
    hide: (slots, hidden) => native.cluster.setHidden(slots, hidden),
    refuseFlushes: (slots) => native.cluster.acceptImport(slots),
    occupiedSlots: (ranges) => native.cluster.slotsWithKeys(ranges.flat()),
    deleteKeys: (slots) => {
      if (slots.length > 0) native.cluster.sweep(slots);
      else setImmediate(deps.boundary.wrap('a slot migration', 'stop', swept));
    },
    finishSweeps: () => native.cluster.finishSweeps(),
    propagateCommand: () => native.cluster.propagateCommand(),
    propagate: (argv) => native.cluster.propagate(argv),
  };
}
