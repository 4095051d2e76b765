/** Slot migrations among the other parts of a server: what migration/world.ts asks for. */
import { randomBytes } from 'node:crypto';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { Log } from '../base/log.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { ClusterBus } from './bus/core.js';
import { HANDOVER_PAUSE } from './bus/doubtful.js';
import type { ClusterNode } from './bus/node.js';
import { migrationBus } from './migration/bus-world.js';
import type { MigrationWorld, Peer } from './migration/world.js';

export interface MigrationSurroundings {
  config: Config;
  log: Log;
  boundary: ErrorBoundary;
  native: NativeServer;
  bus: ClusterBus;
  /** Does what has become due on the bus. */
  settle: () => void;
  settleSoon: () => void;
  /** Data of an earlier run are being read. */
  restoring: () => boolean;
  swept: () => void;
}

export function migrationWorld(around: MigrationSurroundings): MigrationWorld {
  const { config, log, native, bus, settle, restoring, swept } = around;
  const peer = (node: ClusterNode): Peer => ({
    id: node.id,
    nodename: node.announced.nodename,
    host: node.ip,
    port: config.bool('tls-replication') ? node.tlsPort : node.tcpPort,
  });
  const known = (id: string): ClusterNode | undefined => bus.commands.find(id);
  return {
    ...migrationBus(bus, around.settleSoon),
    now: monotonicMs,
    wallClock: () => Date.now(),
    randomId: () => randomBytes(20).toString('hex'),
    log: (level, text) => log.write(level, text),
    get myId() {
      return bus.myself.id;
    },
    get primary() {
      return bus.myself.isPrimary;
    },
    get loading() {
      return restoring();
    },
    find: (id) => {
      const node = known(id);
      return node === undefined ? undefined : peer(node);
    },
    get importingByHand() {
      return bus.table.importing.size > 0;
    },
    get migratingByHand() {
      return bus.table.migrating.size > 0;
    },
    get configEpoch() {
      return bus.myself.configEpoch;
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
    get longestLog() {
      return config.int('cluster-slot-migration-log-max-len');
    },
    get mostRest() {
      return config.int('slot-migration-max-failover-repl-bytes');
    },
    get user() {
      return config.str('primaryuser') || null;
    },
    get password() {
      return config.str('primaryauth') || null;
    },
    connect: ({ host, port }) =>
      native.links.open({
        addresses: [host],
        port,
        source: config.str('bind-source-addr'),
        mptcp: config.bool('repl-mptcp'),
        keepalive: config.int('tcp-keepalive'),
        tls: config.bool('tls-replication'),
      }),
    write: (link, bytes) => native.links.write(link, bytes),
    listen: (link) => native.links.readLine(link),
    closeLink: (link) => native.links.close(link),
    becomeClient: (link) => native.migration.convertLink(link),
    exportSlots: (client, slots, mark) => native.migration.beginExport(client, slots, mark),
    send: (client, bytes) => native.migration.send(client, bytes),
    awaitLow: (client, bytes) => native.migration.awaitDrain(client, bytes),
    applied: (client, place) => native.migration.setApplied(client, place),
    closeGate: (client) => native.migration.closeGate(client),
    endExport: (client) => native.migration.endExport(client),
    remaining: (client) => native.migration.remainingBytes(client),
    closeClient: (client) => native.migration.close(client),
    doubt: (slots) => {
      bus.doubt(slots);
      settle();
    },
    bytesReceived: (client) => native.migration.receivedBytes(client),
    trackReplicas: () => {
      const { replication } = native;
      const { offset } = replication.state();
      const online = () => replication.replicas().filter((replica) => replica.stage === 'online');
      if (online().length > 0) replication.requestAcks();
      return () => online().reduce((sum, replica) => sum + Math.max(0, offset - replica.ackOffset), 0);
    },
    selectDatabaseZero: (client) => native.migration.selectFirstDatabase(client),
    markImport: (client) => native.migration.beginImport(client),
    hide: (slots, hidden) => native.cluster.setHidden(slots, hidden),
    deleteKeys: (slots) => {
      if (slots.length > 0) native.cluster.sweep(slots);
      else setImmediate(around.boundary.wrap('a slot migration', 'stop', swept));
    },
    finishSweeps: () => native.cluster.finishSweeps(),
    propagateCommand: () => native.cluster.propagateCommand(),
    propagate: (argv) => native.cluster.propagate(argv),
    take: (slots) => {
      bus.take(slots);
      settle();
    },
  };
}
