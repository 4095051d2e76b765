/** The metrics of `durable-replication`. While it is off, only the metric for its mode is reported. */
import { type Fields, infoRows } from '../../base/info-text.js';
import { parseController } from '../../client/cluster/controller.js';
import type { Exposition } from './exposition.js';

const MODES = ['off', 'pending', 'in-force', 'not-in-force', 'standalone'];

export function addDurable(metrics: Exposition, info: Fields): void {
  if (info.durable_replication === undefined) return;
  const mode = metrics.gauge('kvasir_durable_replication', '1 for the current state of durable-replication.');
  for (const state of MODES) mode(Number(state === info.durable_replication), { state });
  const gauge = (name: string, help: string) => metrics.gauge(`kvasir_durable_${name}`, help);
  const counter = (name: string, help: string) => metrics.counter(`kvasir_durable_${name}_total`, help);
  gauge('in_sync_replicas', 'Replicas of this primary that are in sync.')(info.durable_in_sync_replicas);
  gauge('in_sync', 'This replica is in the in-sync set.')(info.durable_in_sync);
  const replica = gauge('replica_in_sync', 'A connected replica is in sync.');
  for (const [, row] of infoRows(info, 'slave'))
    replica(row.in_sync, { slave_ip: row.ip, slave_port: row.port });
  const lag = gauge('replica_lag_seconds', 'How far a replica is behind the quickest one.');
  for (const [, id, ms] of (info.durable_replica_lag_ms ?? '').matchAll(/(\w+)=(\d+)/g))
    lag(Number(ms) / 1000, { node_id: id });
  counter('replica_removals', 'Replicas that have left the in-sync set.')(info.durable_replica_removals);
  gauge('commit_offset_bytes', 'Replication offset that is committed.')(info.durable_commit_offset);
  gauge('held_clients', 'Clients whose replies wait for a commit.')(info.durable_held_clients);
  gauge('held_bytes', 'Size of the replies that wait for a commit.')(info.durable_held_bytes);
  gauge('recent_wait_seconds', 'Mean recent wait for a commit.')(Number(info.durable_recent_wait_usec) / 1e6);
  counter('waits', 'Batches of replies that waited for a commit.')(info.durable_waits);
  counter('wait_seconds', 'Time that they waited.')(Number(info.durable_wait_usec) / 1e6);
  counter('closed_clients', 'Connections closed with uncommitted replies.')(info.durable_closed_clients);
  const controller = parseController(info);
  if (controller === null) return;
  const { voters, leader, generation } = controller;
  gauge('majority', 'This node reaches a majority of the voters.')(Number(leader !== null));
  gauge('voters', 'Voters of the controller.')(voters.length);
  const isLeader = gauge('voter_is_leader', "For each voter, whether it is the controller's leader.");
  for (const id of new Set(voters)) isLeader(Number(id === leader), { node_id: id });
  gauge('generation', 'Takeovers that have restarted the controller without a majority.')(generation);
}
