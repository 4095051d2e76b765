/** The replication section of INFO. */
import { escapeListValue } from '../base/bytes.js';
import { monotonicMs } from '../base/clock.js';
import type { InfoField } from '../base/info-field.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { ReplicaInfo } from '../native/replication.js';
import type { DurableReplication, DurableStatus } from './durable-replication.js';
import type { History } from './history.js';
import type { PrimarySide } from './primary-side.js';
import type { ReplicaSide, ReplicaStatus } from './replica-side.js';

/** The names of stages in INFO. Replicas in other stages are not listed. */
export const STAGE_NAMES: Partial<Record<ReplicaInfo['stage'], string>> = {
  'wait-save': 'wait_bgsave',
  saving: 'wait_bgsave',
  sending: 'send_bulk',
  online: 'online',
  transmitted: 'rdb_transmitted',
  'bg-transfer': 'bg_transfer',
};

interface Parts {
  readonly following: boolean;
  readonly history: History;
  readonly primarySide: PrimarySide;
  readonly replicaSide: ReplicaSide;
  readonly durable: DurableReplication;
}

export function replicationInfo(
  { config, native }: { config: Config; native: NativeServer },
  { following, history, primarySide, replicaSide, durable }: Parts,
  failoverState: string,
  standby: { readonly kind: 'waiting' | 'copy' | 'witness' } | null,
): InfoField[] {
  const state = native.replication.state();
  const replicas = primarySide.replicas;
  const { status } = durable;
  const isCopy = standby?.kind === 'copy';
  const isReplica = following || isCopy || standby?.kind === 'waiting';
  const fields: InfoField[] = [
    ['role', standby?.kind === 'witness' ? 'witness' : isReplica ? 'slave' : 'master'],
    ...(isReplica ? replicaFields(config, native, replicaSide.status, isCopy) : []),
    ['connected_slaves', replicas.length],
  ];
  const lag = config.int('min-replicas-max-lag');
  if (config.int('min-replicas-to-write') !== 0 && lag !== 0)
    fields.push(['min_slaves_good_slaves', primarySide.goodReplicas(lag)]);
  fields.push(
    ...replicas
      .flatMap((replica) => describeReplica(replica, status))
      .map((text, i): InfoField => [`slave${i}`, text]),
  );
  fields.push(
    ['replicas_waiting_psync', primarySide.waitingForPsync.size],
    ['master_failover_state', failoverState],
    ['master_replid', history.id],
    ['master_replid2', history.secondId],
    ['master_repl_offset', state.offset],
    ['second_repl_offset', history.secondOffset],
    ['repl_backlog_active', state.recording ? 1 : 0],
    ['repl_backlog_size', config.int('repl-backlog-size')],
    ['repl_backlog_first_byte_offset', state.recording ? state.firstOffset + 1 : 0],
    ['repl_backlog_histlen', state.length],
    ...durable.infoFields(status),
  );
  return fields;
}

/** Seconds since an online replica's last ACK. */
export function lagOf({ stage, ackAge }: ReplicaInfo): number {
  return stage === 'online' ? ackAge : 0;
}

/** The value of a `slaveN` field, or none if the replica is not listed. */
function describeReplica(r: ReplicaInfo, durable: DurableStatus | null): string[] {
  const state = STAGE_NAMES[r.stage];
  if (state === undefined) return [];
  const type = r.rdbChannel ? 'rdb-channel' : r.stage === 'bg-transfer' ? 'main-channel' : 'replica';
  const inSync = durable === null ? '' : `,in_sync=${durable.isInSync(r) ? 1 : 0}`;
  return [
    `ip=${escapeListValue(r.address)},port=${r.port},state=${state},offset=${r.ackOffset},lag=${lagOf(r)},type=${type}${inSync}`,
  ];
}

/** The fields that only a replica has. */
function replicaFields(
  config: Config,
  native: NativeServer,
  status: ReplicaStatus,
  isCopy: boolean,
): InfoField[] {
  const { phase, cached } = status.state;
  const primary = isCopy ? null : status.state.primary;
  const { buffered } = status;
  const present = native.links.primary();
  const offset = present !== undefined || cached ? status.offset : 1;
  const fields: InfoField[] = [
    ['master_host', primary?.host ?? ''],
    ['master_port', primary?.port ?? 0],
    ['master_link_status', phase === 'connected' ? 'up' : 'down'],
    ['master_last_io_seconds_ago', present === undefined ? -1 : present.idle],
    ['last_successful_sync_duration_ms', status.state.syncDuration],
    ['master_sync_in_progress', phase === 'transfer' ? 1 : 0],
    ['slave_read_repl_offset', offset + (present?.ahead ?? 0)],
    ['slave_repl_offset', offset],
    ['replicas_repl_buffer_size', buffered],
    ['replicas_repl_buffer_peak', status.bufferPeak],
  ];
  if (phase === 'transfer') fields.push(...transferFields(status));
  if (phase !== 'connected') {
    const { downSince } = status.state;
    const seconds = downSince === 0 ? -1 : Math.floor((monotonicMs() - downSince) / 1000);
    fields.push(['master_link_down_since_seconds', seconds]);
  }
  fields.push(
    ['slave_priority', config.int('replica-priority')],
    ['slave_read_only', config.bool('replica-read-only') ? 1 : 0],
    ['replica_announced', config.bool('replica-announced') ? 1 : 0],
    ['replica_failed_commands', native.replication.state().failedCommands],
  );
  if (status.syncError !== null) fields.push(['replica_sync_error', status.syncError]);
  return fields;
}

function transferFields({ transfer, lastInputAt }: ReplicaStatus): InfoField[] {
  const { total, read } = transfer ?? { total: -1, read: 0 };
  return [
    ['master_sync_total_bytes', total],
    ['master_sync_read_bytes', read],
    ['master_sync_left_bytes', total - read],
    ['master_sync_perc', (total === 0 ? 0 : (read / total) * 100).toFixed(2)],
    ['master_sync_last_io_seconds_ago', Math.floor((monotonicMs() - lastInputAt) / 1000)],
  ];
}
