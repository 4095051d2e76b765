// The checks of a failover group's parameters that need the whole configuration.

import { statSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import type { Config } from './config.js';
import { joinPath } from './directory.js';

const GROUP_FILE = 'group.conf';
const GROUP_ONLY = [
  'failover-peers',
  'failover-witness',
  'failover-port',
  'failover-tls-port',
  'failover-sentinel-port',
] as const;

/** A former primary would go on acknowledging its clients' writes, and a replica with other data could be promoted. */
export const NO_WRITABLE_REPLICAS = 'failover-group cannot be combined with replica-read-only no';

/** The file that is a node's lock and identity. The controller's file has its name, with `.controller`. */
export function groupFileName(config: Config): string {
  return config.wasLoaded('cluster-config-file') ? config.str('cluster-config-file') : GROUP_FILE;
}

/** Why a cluster's node cannot start in the directory, or null. Each member of a group would become a cluster with all keys. */
export function groupDirectoryRefusal({ directory }: Config): string | null {
  if (directory.scratch !== null) return null;
  const path = joinPath(directory.path, GROUP_FILE);
  if (!statSync(toPath(path), { throwIfNoEntry: false })?.size) return null;
  return `${path} shows that this node is a member of a group. Start it as one, and send GROUP LEAVE to each member, last to the primary. Then start only that primary with its data as a cluster node, and empty the other directories.`;
}

/** Without a plain port, replicas could not connect, and a plain bus would admit nodes that have no certificate. */
export function deriveGroupTls(config: Config): void {
  if (config.int('port') !== 0 || config.int('tls-port') === 0) return;
  for (const name of ['tls-cluster', 'tls-replication'] as const)
    if (!config.wasLoaded(name)) config.derive(name, 'yes');
}

/** Returns why a server cannot start with these parameters, or null. */
export function checkGroup(config: Config): string | null {
  if (config.str('failover-group') === '') {
    const given = GROUP_ONLY.find((name) => !['', 'no', '0'].includes(config.text(name)));
    return given === undefined ? null : `${given} needs failover-group`;
  }
  if (config.bool('cluster-enabled')) return 'failover-group cannot be combined with cluster-enabled';
  if (config.wasLoaded('durable-replication') && !config.bool('durable-replication'))
    return 'failover-group cannot be combined with durable-replication no';
  if (!config.bool('replica-read-only')) return NO_WRITABLE_REPLICAS;
  if (config.bool('failover-witness') && config.value('replicaof') !== null)
    return 'failover-witness cannot be combined with replicaof, because a witness holds no data';
  if (config.int('failover-tls-port') !== 0 && config.int('tls-port') === 0)
    return 'failover-tls-port needs tls-port';
  if (config.int('failover-port') !== 0 && config.int('port') === 0 && config.int('tls-port') !== 0)
    return 'failover-port needs port. For TLS, use failover-tls-port';
  return null;
}
