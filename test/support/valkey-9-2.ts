/**
 * The additions of Valkey 9.2, from its release announcement, documentation and tests. Comparisons with
 * Valkey 9.1 exclude them.
 */

export const NEW_COMMANDS: readonly string[] = [
  'acl|delrole',
  'acl|digest',
  'acl|getrole',
  'acl|roles',
  'acl|setrole',
  'config|info',
  'delex',
  'hotkeys|get',
  'hotkeys|help',
  'hotkeys|reset',
  'increx',
  'phdel',
  'phget',
  'phgetall',
  'phmget',
  'phmset',
  'phpathcount',
  'phpathdel',
  'phpathexists',
  'phpathscan',
  'phprefixes',
  'phscan',
  'phset',
  'xackdel',
  'xdelex',
];

export const NEW_PARAMETERS: readonly string[] = [
  'cluster-replica-priority',
  'forkless-infrastructure-enabled',
  'forkless-policy',
  'hotkeys-sampling-percentage',
  'hotkeys-top-k',
  'hotkeys-window-seconds',
  'maxclients-reserved',
  'maxmemory-scripts',
  'priority-preemptive-poll-interval-us',
  'priority-subnets',
  'repl-compression',
  'repl-throttling-enabled',
  'tls-alt-cert-file',
  'tls-alt-key-file',
  'tls-alt-key-file-pass',
  'tls-groups',
];

const NEW_INFO_LINE =
  /^(# Hotkeys\r\n(.+\r\n)*(\r\n)?|((connected|rejected)_priority_|tls_server_alt_cert_|rdb_\w+_bgsave_type|last_successful_sync_|eventloop_priority_|forkless_).*\r\n)/gm;

/** Fields that only Kvasir has. */
const OWN_INFO_LINE =
  /^(kvasir_version|io_threads|mem_js_heap|mem_snapshots|snapshot_\w+_bytes|snapshots_given_up|rdb_saves_consecutive_given_up|hash_names_saved_bytes|postponed_for_\w+|dropped_waiting_clients|journal_\w+|durable_replication):.*\r\n/gm;

export const withoutNewInfo = (info: string): string =>
  info.replace(NEW_INFO_LINE, '').replace(OWN_INFO_LINE, '');
