/** The topology's settings, from the configuration. */

import type { Config } from '../config/config.js';
import { nodeSettings } from '../node/settings.js';
import { configuredLayout } from './database-record.js';
import type { TopologySettings } from './topology.js';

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

/** `port` and `ownBusPort` are those that the server listens on. `ephemeral`: it keeps no files. */
export function topologySettings(
  config: Config,
  port: number,
  ownBusPort: number,
  ephemeral: boolean,
): TopologySettings {
  return {
    pingInterval: config.int('cluster-ping-interval'),
    gossipPercent: config.int('cluster-message-gossip-perc'),
    ephemeral,
    requireFullCoverage: config.bool('cluster-require-full-coverage'),
    replicaValidityFactor: config.int('cluster-replica-validity-factor'),
    noFailoverIfEmpty: config.choice('cluster-replica-no-failover') === 'if-empty',
    blacklistTtl: config.int('cluster-blacklist-ttl') * 1000,
    sendBufferLimit: config.int('cluster-link-sendbuf-limit'),
    replicaPingPeriod: config.int('repl-ping-replica-period') * 1000,
    tls: config.bool('tls-cluster'),
    databases: configuredLayout(config),
    ...nodeSettings(config, port, ownBusPort),
  };
}
