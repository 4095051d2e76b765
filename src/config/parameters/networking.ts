import { databasePorts } from '../database-ports.js';
import {
  bool,
  DEBUG,
  GB,
  HIDDEN,
  IMMUTABLE,
  INT_MAX,
  INT64_MAX,
  int,
  MB,
  special,
  text,
  UINT_MAX,
} from '../parameter.js';
import * as s from '../special.js';
import { subnetList } from '../subnets.js';
import { mptcpAvailable } from '../validate.js';

export const networking = [
  special('bind', s.bind, {
    description: 'Addresses to listen on. A leading `-` marks one that may be unavailable.',
  }),
  int('port', 0, 65535, 6379, { description: 'TCP port; 0 for none.' }),
  special('database-ports', databasePorts, {
    description:
      '[Ports](../guides/tenants.md) of whole databases, as pairs of databases and their first port: `1-99 6401`. Each value is merged into the previous one.',
    origin: 'kvasir',
    flags: IMMUTABLE,
  }),
  special('database-tls-ports', databasePorts, {
    description: 'The same for TLS.',
    origin: 'kvasir',
    flags: IMMUTABLE,
  }),
  text('unixsocket', null, { description: 'Path of a Unix socket to listen on.', flags: IMMUTABLE }),
  text('unixsocketgroup', null, { description: 'Group of the socket file.', flags: IMMUTABLE }),
  int('unixsocketperm', 0, 0o777, 0, {
    description: 'Mode of the socket file, in octal.',
    flags: IMMUTABLE,
    unit: 'octal',
    unsigned: true,
  }),
  text('bind-source-addr', null, { description: 'Local address or host name of outgoing connections.' }),
  int('socket-mark-id', 0, UINT_MAX, 0, {
    description: 'SO_MARK of the listeners, for routing and filtering.',
    flags: IMMUTABLE,
    unsigned: true,
  }),
  int('tcp-backlog', 0, INT_MAX, 511, { description: 'Length of the accept queue.', flags: IMMUTABLE }),
  int('tcp-keepalive', 0, INT_MAX, 300, {
    description: 'Idle seconds before keepalive probes; 0 for none. Values above 32767 count as 32767.',
    variable: 'core.settings.tcp_keepalive_s',
  }),
  bool('mptcp', false, {
    description: 'Listen with Multipath TCP.',
    flags: IMMUTABLE,
    valid: mptcpAvailable,
  }),
  int('timeout', 0, INT_MAX, 0, {
    description: 'Seconds until an idle client is closed; 0 for never.',
    variable: 'core.settings.timeout_s',
  }),
  int('maxclients', 1, UINT_MAX, 10000, {
    description: 'Limit on open connections.',
    unsigned: true,
    variable: 'core.settings.maxclients',
  }),
  int('maxclients-reserved', 0, UINT_MAX, 0, {
    description: 'How many of those are [reserved](tuning.md#reserved-connections) for `priority-subnets`.',
    unsigned: true,
    variable: 'core.settings.maxclients_reserved',
  }),
  text('priority-subnets', null, {
    description: 'Addresses or CIDR subnets, separated by commas or spaces, in one quoted value.',
    valid: subnetList,
  }),
  int('max-new-connections-per-cycle', 1, 1000, 10, {
    description: 'Connections accepted per loop iteration.',
    unsigned: true,
    variable: 'core.settings.max_new_connections_per_cycle',
  }),
  int('client-query-buffer-limit', MB, INT64_MAX, GB, {
    description: 'Unprocessed input at which a client is closed.',
    flags: DEBUG,
    unit: 'memory',
    unsigned: true,
    variable: 'core.settings.client_query_buffer_limit',
  }),
  special('client-output-buffer-limit', s.outputLimits, {
    description: 'Unsent output at which a client is closed: class, hard limit, soft limit, seconds.',
  }),
  int('proto-max-bulk-len', MB, INT64_MAX, 512 * MB, {
    description: 'Largest argument or string.',
    flags: DEBUG,
    unit: 'memory',
    variable: 'core.settings.proto_max_bulk_len',
  }),
  int('io-threads', 1, 256, 1, {
    description:
      'Threads that read, parse, encrypt and write, the main thread included. `auto` [follows the CPUs](tuning.md#io-threads).',
    flags: DEBUG,
    auto: true,
  }),
  int('command-slice-threshold', 0, 1_000_000_000, 10_000, {
    description:
      'Number of elements from which a [long command](../guides/operating.md#long-commands) runs in slices, so that other clients are served meanwhile; 0 turns slicing off.',
    origin: 'kvasir',
    variable: 'core.settings.slice_threshold',
  }),
  int('busy-poll-us', 0, 1000, 25, {
    description:
      'Microseconds of polling for requests before the server sleeps, with a few busy clients or near saturation; 0 saves CPU time and adds latency.',
    origin: 'kvasir',
    variable: 'core.settings.busy_poll_us',
  }),
  int('prefetch-batch-max-size', 0, 128, 16, {
    description: 'Commands whose keys are prefetched together; 0 for none.',
    variable: 'core.settings.prefetch_batch_max_size',
  }),
  int('min-string-size-avoid-copy-reply', 0, INT_MAX, 16384, {
    description: 'Bytes from which a string is sent without copying; 0 for never.',
    flags: HIDDEN,
    variable: 'core.settings.min_string_size_avoid_copy_reply',
  }),
  int('min-string-size-avoid-copy-reply-threaded', 0, INT_MAX, 65536, {
    description: 'The same when `io-threads` is above 1.',
    flags: HIDDEN,
    variable: 'core.settings.min_string_size_avoid_copy_reply_threaded',
  }),
  int('min-io-threads-avoid-copy-reply', 0, INT_MAX, 7, {
    description:
      'Number of I/O threads from which both sizes are ignored and copying is always avoided; 0 for never.',
    flags: HIDDEN,
    variable: 'core.settings.min_io_threads_avoid_copy_reply',
  }),
  int('tracking-table-max-keys', 0, INT64_MAX, 1000000, {
    description: 'Keys remembered for client-side caching; 0 for no limit.',
    unsigned: true,
    variable: 'core.tracking.max_keys',
  }),
] as const;
