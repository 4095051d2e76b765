/** The settings that a node of a cluster and of a group have in common, from the configuration. */

import { isIP } from 'node:net';
import { type Announced, acceptable } from '../base/announced.js';
import type { DatabaseLayout } from '../base/whole-databases.js';
import { parseBindAddress } from '../config/bind-address.js';
import type { Config } from '../config/config.js';
import { isAnyWhole } from '../config/databases.js';
import { pulseInterval } from '../controller/node/timing.js';
import type { ControllerSettings } from '../controller/node/world.js';

export interface NodeSettings extends Omit<ControllerSettings, 'description'> {
  /** cluster-announce-ip */
  readonly ip: string;
  /** The only address that the server listens on; '' if there are several. */
  readonly boundIp: string;
  readonly tcpPort: number;
  readonly tlsPort: number;
  readonly busPort: number;
  readonly announced: Announced;
  /** machine-name */
  readonly machine: string;
  readonly replicaNoFailover: boolean;
  readonly replicaPriority: number;
  /** durable-replication */
  readonly wantsController?: boolean;
  readonly sharesUsers: boolean;
  /** Only in a cluster. */
  readonly databases?: DatabaseLayout;
}

/** The default bus port is the client port plus this. */
export const BUS_PORT_OFFSET = 10_000;
export const HIGHEST_PORT = 65_535;

/** The port on which the bus listens. `port`: that for plain clients. */
export function busPortOf(config: Config, port: number): number {
  const tlsPort = config.int('tls-port');
  const clients = (config.bool('tls-cluster') && tlsPort) || port || tlsPort;
  return config.int('cluster-port') || clients + BUS_PORT_OFFSET;
}

/** The only address that the server listens on; '' if there are several. */
export function boundIp(config: Config): string {
  const hosts = config.value('bind').map((address) => parseBindAddress(address).host);
  const [host = ''] = hosts;
  return hosts.length === 1 && isIP(host) !== 0 && host !== '0.0.0.0' && host !== '::' ? host : '';
}

/** `port` and `ownBusPort` are those that the server listens on. */
export function nodeSettings(config: Config, port: number, ownBusPort: number): NodeSettings {
  const busPort = config.int('cluster-announce-bus-port') || ownBusPort;
  return {
    nodeTimeout: config.int('cluster-node-timeout'),
    hasWholeDatabases: isAnyWhole(config),
    allowReplicaMigration: config.bool('cluster-allow-replica-migration'),
    migrationBarrier: config.int('cluster-migration-barrier'),
    replicaNoFailover: config.choice('cluster-replica-no-failover') === 'yes',
    replicaPriority: config.int('cluster-replica-priority'),
    wantsController: config.bool('durable-replication'),
    minReplicas: config.int('min-replicas-to-write'),
    replicaMaxLag: config.int('durable-replica-max-lag'),
    replicaTimeout: config.int('durable-replica-timeout'),
    machine: config.str('machine-name'),
    sharesUsers: config.bool('shared-users'),
    boundIp: boundIp(config),
    manualFailoverTimeout: config.int('cluster-manual-failover-timeout'),
    tlsReplication: config.bool('tls-replication'),
    tcpPort: config.int('cluster-announce-port') || port,
    tlsPort: config.int('cluster-announce-tls-port') || config.int('tls-port'),
    // Cluster.start() reports a port that is too high.
    busPort: busPort > HIGHEST_PORT ? 0 : busPort,
    ip: config.str('cluster-announce-ip'),
    announced: {
      hostname: config.str('cluster-announce-hostname'),
      nodename: config.str('cluster-announce-human-nodename'),
      clientIpv4: config.str('cluster-announce-client-ipv4'),
      clientIpv6: config.str('cluster-announce-client-ipv6'),
      clientPort: config.int('cluster-announce-client-port'),
      clientTlsPort: config.int('cluster-announce-client-tls-port'),
      availabilityZone: config.str('availability-zone'),
    },
  };
}

export function controllerSettings(settings: NodeSettings): ControllerSettings {
  const { tcpPort, tlsPort, busPort } = settings;
  return {
    description: {
      ip: settings.ip || settings.boundIp,
      busPort,
      tcpPort,
      tlsPort,
      announced: acceptable(settings.announced),
      durable: settings.wantsController === true,
      noFailover: settings.replicaNoFailover,
      priority: settings.replicaPriority,
      ...(settings.sharesUsers && { sharesUsers: true }),
      ...(settings.databases && { databases: settings.databases }),
      pulse: pulseInterval(settings.nodeTimeout),
      ...(settings.machine && { machine: settings.machine }),
    },
    ...settings,
  };
}
