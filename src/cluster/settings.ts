/** The topology's settings, from the configuration. */
import { isIP } from 'node:net';
import { parseBindAddress } from '../config/bind-address.js';
import type { Config } from '../config/config.js';
import type { TopologySettings } from './topology.js';

/** The default bus port is the client port plus this. */
export const BUS_PORT_OFFSET = 10_000;
export const HIGHEST_PORT = 65_535;

const PARAMETERS = new Set([
  'port',
  'tls-port',
  'tls-cluster',
  'tls-replication',
  'availability-zone',
  'machine-name',
  'durable-replica-max-lag',
  'durable-replica-timeout',
  'durable-replication',
  'min-replicas-to-write',
  'repl-ping-replica-period',
  'shared-users',
]);

export function isTopologyParameter(name: string): boolean {
  return name.startsWith('cluster-') || PARAMETERS.has(name);
}

/** The port on which the bus listens. `port`: that for plain clients. */
export function busPortOf(config: Config, port: number): number {
  const tlsPort = config.int('tls-port');
  const clients = (config.bool('tls-cluster') && tlsPort) || port || tlsPort;
  return config.int('cluster-port') || clients + BUS_PORT_OFFSET;
}

function boundIp(config: Config): string {
  const hosts = config.value('bind').map((address) => parseBindAddress(address).host);
  const [host = ''] = hosts;
  return hosts.length === 1 && isIP(host) !== 0 && host !== '0.0.0.0' && host !== '::' ? host : '';
}

/** `port` and `ownBusPort` are those that the server listens on. `ephemeral`: it keeps no files. */
export function topologySettings(
  config: Config,
  port: number,
  ownBusPort: number,
  ephemeral: boolean,
): TopologySettings {
  const busPort = config.int('cluster-announce-bus-port') || ownBusPort;
  return {
    nodeTimeout: config.int('cluster-node-timeout'),
    pingInterval: config.int('cluster-ping-interval'),
    gossipPercent: config.int('cluster-message-gossip-perc'),
    ephemeral,
    requireFullCoverage: config.bool('cluster-require-full-coverage'),
    allowReplicaMigration: config.bool('cluster-allow-replica-migration'),
    migrationBarrier: config.int('cluster-migration-barrier'),
    replicaValidityFactor: config.int('cluster-replica-validity-factor'),
    replicaNoFailover: config.choice('cluster-replica-no-failover') === 'yes',
    noFailoverIfEmpty: config.choice('cluster-replica-no-failover') === 'if-empty',
    replicaPriority: config.int('cluster-replica-priority'),
    wantsController: config.bool('durable-replication'),
    minReplicas: config.int('min-replicas-to-write'),
    replicaMaxLag: config.int('durable-replica-max-lag'),
    replicaTimeout: config.int('durable-replica-timeout'),
    machine: config.str('machine-name'),
    sharesUsers: config.bool('shared-users'),
    boundIp: boundIp(config),
    manualFailoverTimeout: config.int('cluster-manual-failover-timeout'),
    blacklistTtl: config.int('cluster-blacklist-ttl') * 1000,
    sendBufferLimit: config.int('cluster-link-sendbuf-limit'),
    replicaPingPeriod: config.int('repl-ping-replica-period') * 1000,
    tls: config.bool('tls-cluster'),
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
