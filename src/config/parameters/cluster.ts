import {
  bool,
  choice,
  HIDDEN,
  IMMUTABLE,
  INT_MAX,
  INT64_MAX,
  int,
  SENSITIVE,
  special,
  text,
  UINT_MAX,
  UINT64_MAX,
} from '../parameter.js';
import * as s from '../special.js';
import {
  announcedHostname,
  announcedIp,
  announcedNodename,
  clusterConfigFile,
  ipv4OrEmpty,
  ipv6OrEmpty,
} from '../validate.js';

const endpointTypes = ['ip', 'hostname', 'unknown-endpoint'] as const;
const nodesConfSaves = ['sync', 'best-effort'] as const;
const noFailoverModes = ['no', 'yes', 'if-empty'] as const;

export const cluster = [
  bool('cluster-enabled', false, { description: 'Run as a cluster node.', flags: IMMUTABLE }),
  int('cluster-databases', 1, INT_MAX, 1, {
    description: 'Numbered databases in cluster mode.',
    flags: IMMUTABLE,
  }),
  bool('shared-users', false, {
    description: 'The nodes of a group or durable cluster [share their users and roles](shared-users.md).',
    origin: 'kvasir',
  }),
  special('cluster-bus-password', s.passwords, {
    description:
      '[Passwords](../guides/security.md#the-cluster-bus) of which a node needs one to use the bus. `nopass` also admits nodes without.',
    origin: 'kvasir',
    flags: SENSITIVE,
  }),
  int('cluster-port', 0, 65535, 0, {
    description: 'Bus port; 0 for the client port plus 10000.',
    flags: IMMUTABLE,
  }),
  text('cluster-config-file', 'nodes.conf', {
    description: 'File in which the node keeps its view of the cluster.',
    flags: IMMUTABLE,
    valid: clusterConfigFile,
  }),
  choice('cluster-config-save-behavior', nodesConfSaves, 'sync', {
    description: 'With `best-effort`, keep running if that file cannot be written.',
  }),
  int('cluster-node-timeout', 0, INT64_MAX, 15000, {
    description: 'Milliseconds of silence until a node is suspected.',
  }),
  bool('cluster-require-full-coverage', true, {
    description: 'Stop serving while any slot has no working owner.',
  }),
  bool('cluster-allow-reads-when-down', false, { description: 'Serve reads while the cluster is down.' }),
  bool('cluster-allow-pubsubshard-when-down', true, {
    description: 'Serve shard channels while the cluster is down.',
    variable: 'core.settings.cluster_allow_pubsubshard_when_down',
  }),
  choice('cluster-replica-no-failover', noFailoverModes, 'no', {
    description:
      'Never promote this replica automatically; with `if-empty`, not while its replication offset is 0.',
    alias: 'cluster-slave-no-failover',
  }),
  int('cluster-replica-priority', 0, UINT_MAX, 0, {
    description:
      'Among replicas with the same offset, the one with the lowest value runs for election first.',
    flags: HIDDEN,
    unsigned: true,
  }),
  int('cluster-replica-validity-factor', 0, INT_MAX, 10, {
    description:
      'Node timeouts without its primary after which a replica is too stale to promote; 0 for no limit.',
    alias: 'cluster-slave-validity-factor',
  }),
  int('cluster-manual-failover-timeout', 1, INT_MAX, 5000, {
    description: 'Milliseconds allowed for CLUSTER FAILOVER.',
  }),
  bool('cluster-allow-replica-migration', true, {
    description:
      'Let nodes change shards automatically, for example to replicate a primary that has no replica.',
  }),
  int('cluster-migration-barrier', 0, INT_MAX, 1, {
    description: 'Replicas that a primary must keep when one of its replicas migrates.',
  }),
  int('cluster-blacklist-ttl', 0, UINT64_MAX, 60, {
    description: 'Seconds for which a forgotten node is ignored.',
    unsigned: true,
  }),
  int('cluster-link-sendbuf-limit', 0, UINT64_MAX, 0, {
    description: 'Unsent output at which a bus link is closed; 0 for no limit.',
    unit: 'memory',
    unsigned: true,
  }),
  bool('cluster-slot-stats-enabled', false, { description: 'Count CPU time and traffic per slot.' }),
  int('cluster-slot-migration-log-max-len', 0, INT64_MAX, 1000, {
    description: 'Finished migrations remembered.',
    unsigned: true,
  }),
  int('slot-migration-max-failover-repl-bytes', -1, INT64_MAX, 0, {
    description: 'Unsent changes at which a migration may pause writes; -1 for any amount.',
    unit: 'memory-or-negative',
  }),
  choice('cluster-preferred-endpoint-type', endpointTypes, 'ip', {
    description: 'Kind of address used in redirections.',
  }),
  text('cluster-announce-ip', null, {
    description: 'Advertised address, as behind NAT.',
    valid: announcedIp,
  }),
  int('cluster-announce-port', 0, 65535, 0, { description: 'Advertised TCP port.' }),
  int('cluster-announce-tls-port', 0, 65535, 0, { description: 'Advertised TLS port.' }),
  int('cluster-announce-bus-port', 0, 65535, 0, { description: 'Advertised bus port.' }),
  text('cluster-announce-hostname', null, { description: 'Advertised host name.', valid: announcedHostname }),
  text('cluster-announce-human-nodename', null, {
    description: 'Name of this node in logs.',
    valid: announcedNodename,
  }),
  text('cluster-announce-client-ipv4', null, {
    description: 'IPv4 address advertised to clients only.',
    valid: ipv4OrEmpty,
  }),
  text('cluster-announce-client-ipv6', null, {
    description: 'IPv6 address advertised to clients only.',
    valid: ipv6OrEmpty,
  }),
  int('cluster-announce-client-port', 0, 65535, 0, { description: 'TCP port advertised to clients only.' }),
  int('cluster-announce-client-tls-port', 0, 65535, 0, {
    description: 'TLS port advertised to clients only.',
  }),
] as const;
