/** The state of persistence and replication in words. */
import type { VNode } from 'preact';
import { type Fields, infoRows } from '../../base/info-text.js';
import { DurableMode, InSync } from '../components/durable.js';
import { Badge } from '../components/feedback.js';
import { Facts } from '../components/layout.js';
import { formatBytes, formatCount, formatDateTime, formatMicros, formatPercent } from '../format.js';
import { replicaLag } from './history.js';

function snapshotState(info: Fields): VNode | string {
  if (info.rdb_bgsave_in_progress === '1')
    return <Badge tone="info">saving, {formatPercent(Number(info.current_fork_perc))}</Badge>;
  if (info.rdb_last_bgsave_status !== 'ok') return <Badge tone="bad">failed</Badge>;
  // Until the first snapshot, rdb_last_save_time is the time of the start. CONFIG RESETSTAT clears rdb_saves.
  const savedAt = Number(info.rdb_last_save_time);
  const startedAt = Number(info.server_time_usec) / 1e6 - Number(info.uptime_in_seconds);
  const hasSaved = info.rdb_saves !== '0' || savedAt > startedAt + 1;
  return `${hasSaved ? '' : 'none after '}${formatDateTime(savedAt)}`;
}

function aofState(info: Fields): VNode | string {
  if (info.aof_enabled !== '1') return 'off';
  if (info.aof_last_write_status !== 'ok') return <Badge tone="bad">write failed</Badge>;
  if (info.aof_rewrite_in_progress === '1') return <Badge tone="info">rewriting</Badge>;
  if (info.aof_last_bgrewrite_status !== 'ok') return <Badge tone="bad">rewrite failed</Badge>;
  return formatBytes(Number(info.aof_current_size));
}

function journalState(info: Fields): VNode | string | false {
  if (info.journal_status === 'paused') return <Badge tone="warn">paused: {info.journal_pause_cause}</Badge>;
  return info.journal_status === 'live' && formatBytes(Number(info.journal_size));
}

function backupFacts(info: Fields): Record<string, VNode | string | false> {
  const { backup_state: state, backup_age_seconds: age, backup_last_error: error } = info;
  if (state === undefined) return {};
  const tone = state === 'ok' ? 'good' : state === 'failing' ? 'bad' : state === 'late' ? 'warn' : 'info';
  return {
    Backup: <Badge tone={tone}>{state}</Badge>,
    'Backup age': Number(info.backup_restorable_time) > 0 && `${formatCount(Number(age))} s`,
    'Last backup error': Boolean(error) && `${formatDateTime(Number(info.backup_last_error_time))}: ${error}`,
  };
}

function linkState(info: Fields): VNode {
  if (info.master_link_status === 'up') return <Badge tone="good">connected</Badge>;
  return info.master_sync_in_progress === '1' ? (
    <Badge tone="warn">syncing</Badge>
  ) : (
    <Badge tone="bad">down</Badge>
  );
}

function replicaState(info: Fields, replica: Fields): VNode | string {
  const lag = replicaLag(info, replica);
  if (lag === null) return <Badge tone="warn">syncing</Badge>;
  return replica.in_sync === '0' ? <InSync inSync={false} /> : `${formatBytes(lag)} behind`;
}

function durableFacts(info: Fields): Record<string, VNode | string | false> {
  const { durable_replication: mode, durable_in_sync: inSync, durable_recent_wait_usec: waitUs } = info;
  return {
    'Durable replication': mode !== undefined && <DurableMode mode={mode} />,
    Reason: info.durable_reason?.replace(/(\b[0-9a-f]{8})[0-9a-f]{32}/, '$1') ?? false,
    'Replicas in sync': info.durable_in_sync_replicas ?? false,
    'Times a replica fell out of sync': info.durable_replica_removals ?? false,
    'Lag behind the fastest replica':
      info.durable_replica_lag_ms?.replace(/(\w{8})\w+=(\d+)/g, '$1: $2 ms').replaceAll(',', ', ') || false,
    'This replica': inSync !== undefined && info.master_host !== '' && <InSync inSync={inSync === '1'} />,
    Voters:
      info.durable_voters
        ?.split(',')
        .map((id) => id.slice(0, 8))
        .join(', ') ?? false,
    Leader:
      info.durable_majority === '0' ? (
        <Badge tone="bad">no majority</Badge>
      ) : (
        (info.durable_leader?.slice(0, 8) ?? false)
      ),
    'Added latency': waitUs !== undefined && formatMicros(Number(waitUs)),
  };
}

export function PersistenceStatus({ info }: { info: Fields }): VNode {
  return (
    <Facts
      facts={{
        'Last snapshot': snapshotState(info),
        Journal: journalState(info),
        'Append-only file': aofState(info),
        ...backupFacts(info),
      }}
    />
  );
}

export function ReplicationStatus({ info }: { info: Fields }): VNode {
  const replicas = infoRows(info, 'slave').map(([, replica]) => [
    `Replica ${replica.ip}:${replica.port}`,
    replicaState(info, replica),
  ]);
  const failed = Number(info.replica_failed_commands);
  const facts = {
    // A node that waits for a majority follows no primary, and has an empty host.
    [`Primary ${info.master_host}:${info.master_port}`]: Boolean(info.master_host) && linkState(info),
    'Failed commands': failed > 0 && <Badge tone="bad">{formatCount(failed)}</Badge>,
    Replicas: replicas.length === 0 && 'none',
    ...Object.fromEntries(replicas),
    ...durableFacts(info),
    'Full syncs served': formatCount(Number(info.sync_full)),
  };
  return <Facts facts={facts} />;
}
