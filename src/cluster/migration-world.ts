/** Slot migrations among the other parts of a server: what migration/world.ts asks for. */
import { randomBytes } from 'node:crypto';
import { monotonicMs } from '../base/clock.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { Log } from '../observability/log.js';
import type { ClusterBus } from './bus/core.js';
import { HANDOVER_PAUSE } from './bus/doubtful.js';
import type { ClusterNode } from './bus/node.js';
import { migrationBus } from './migration/bus-world.js';
import type { MigrationWorld, Peer } from './migration/world.js';

export interface MigrationSurroundings {
  config: Config;
  log: Log;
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
      native.link('open', {
        addresses: [host],
        port,
        source: config.str('bind-source-addr'),
        mptcp: config.bool('repl-mptcp'),
        keepalive: config.int('tcp-keepalive'),
        tls: config.bool('tls-replication'),
      }),
    write: (link, bytes) => native.link('write', link, bytes),
    listen: (link) => native.link('line', link),
    closeLink: (link) => native.link('close', link),
    becomeClient: (link) => native.cluster('export-client', link),
    exportSlots: (client, slots, mark) => native.cluster('export', client, slots, mark),
    send: (client, bytes) => native.cluster('export-send', client, bytes),
    awaitLow: (client, bytes) => native.cluster('export-await', client, bytes),
    applied: (client, place) => native.cluster('export-applied', client, place),
    closeGate: (client) => native.cluster('export-gate', client),
    endExport: (client) => native.cluster('export-end', client),
    remaining: (client) => native.cluster('export-rest', client),
    closeClient: (client) => native.cluster('close-client', client),
    doubt: (slots) => {
      bus.doubt(slots);
      settle();
    },
    bytesReceived: (client) => native.cluster('bytes-received', client),
    selectDatabaseZero: (client) => native.cluster('select-zero', client),
    markImport: (client) => native.cluster('import', client),
    hide: (slots, hidden) => native.cluster('hide', slots, hidden),
    deleteKeys: (slots) => {
      if (slots.length > 0) native.cluster('sweep', slots);
      else setImmediate(swept);
    },
    finishSweeps: () => native.cluster('finish-sweeps'),
    propagateCommand: () => native.cluster('propagate-command'),
    propagate: (argv) => native.cluster('propagate', argv),
    take: (slots) => {
      bus.take(slots);
      settle();
    },
  };
}
