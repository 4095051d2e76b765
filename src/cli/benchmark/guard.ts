/** Decides from INFO whether a primary can take more load without harm to its data or its other clients. */
import { counted } from '../../base/counted.js';
import { type Fields, infoRows } from '../../base/info-text.js';
import { NodeError } from '../../client/errors.js';
import { countedMemory, megabytes } from '../../client/room.js';
import type { Plan } from './options.js';
import type { Primary } from './target.js';
import { subscribersOf } from './workloads.js';

/** The share of a memory limit that the benchmark stays below. */
const FULLEST = 0.9;
/** The connections that are left to other clients. */
const SPARE_CLIENTS = 5;
/** A request or reply without its value, with room to spare. */
const REQUEST_BYTES = 160;
/** The buffers of an idle connection. */
const CLIENT_BYTES = 48 << 10;
/** Unsent output for replicas and for subscribers, well below the default limits at which they are disconnected. */
const MAX_REPLICA_BYTES = 16 << 20;
const MAX_SUBSCRIBER_BYTES = 8 << 20;

/** What is still to come. */
export interface Demand {
  /** Of the data. */
  readonly bytes: number;
  readonly clients: number;
}

interface Limit {
  readonly name: string;
  readonly free: number;
  readonly needed: number;
}

const figure = (info: Fields, name: string): number => Number(info[name] ?? 0);

/** Buffers double as they grow. A subscriber may be behind by twice what the publishers have in flight. */
function buffersOf(clients: number, plan: Plan): number {
  const inFlight = Math.max(...plan.pipeline) * (REQUEST_BYTES + plan.valueSize);
  return clients * (CLIENT_BYTES + 2 * (1 + subscribersOf(plan)) * inFlight);
}

/** The connections that are free for ordinary clients, such as the benchmark's. */
function freeClientsOf({ reservedClients }: Primary, info: Fields): number {
  const free = Number(info.maxclients ?? Infinity) - figure(info, 'connected_clients');
  const unusedReserve = Math.max(0, reservedClients - figure(info, 'connected_priority_clients'));
  return Math.max(0, free - unusedReserve - SPARE_CLIENTS);
}

function limitsOf(
  { info: before, db, clientMemory }: Primary,
  info: Fields,
  plan: Plan,
  demand: Demand,
): Limit[] {
  const data = demand.bytes;
  const buffers = buffersOf(demand.clients, plan);
  const backlog =
    info.repl_backlog_active === '1'
      ? Math.max(0, figure(info, 'repl_backlog_size') - figure(info, 'mem_replication_backlog'))
      : 0;
  const needed = data + buffers + backlog;
  const limits = infoRows(info, 'dbstats_')
    .filter(([number, row]) => figure(row, 'maxmemory') > 0 && (db === undefined || db === Number(number)))
    .map(([number, row]) => ({
      name: `90% of the limit of database ${number}`,
      free: FULLEST * figure(row, 'maxmemory') - figure(row, 'bytes'),
      needed: data,
    }));
  if (figure(info, 'maxmemory') > 0)
    limits.push({
      name: '90% of its maxmemory',
      free: FULLEST * figure(info, 'maxmemory') - countedMemory(info),
      needed,
    });
  if (clientMemory > 0)
    limits.push({
      name: '90% of its maxmemory-clients',
      free: FULLEST * clientMemory - figure(info, 'mem_clients_normal'),
      needed: buffers,
    });
  const halfway = (figure(info, 'total_system_memory') + figure(before, 'used_memory')) / 2;
  if (figure(info, 'total_system_memory') > 0)
    limits.push({
      name: "half of its host's other memory",
      free: halfway - figure(info, 'used_memory'),
      needed,
    });
  return limits;
}

/** Why the benchmark must stop, or null. */
export function dangerOf(primary: Primary, info: Fields, plan: Plan, demand: Demand): string | null {
  const growth = (name: string): number => figure(info, name) - figure(primary.info, name);
  if (info.run_id !== primary.info.run_id) return 'it has restarted.';
  if (info.role !== primary.info.role) return 'it is no longer a primary.';
  if (growth('evicted_keys') > 0) return `it has evicted ${counted(growth('evicted_keys'), 'key')}.`;
  if (growth('evicted_clients') > 0) return `it has evicted ${counted(growth('evicted_clients'), 'client')}.`;
  if (growth('connected_slaves') < 0) return 'it has lost a replica.';
  if (growth('client_output_buffer_limit_disconnections') > 0)
    return 'it has closed a client that was behind.';
  if (figure(info, 'mem_clients_slaves') > MAX_REPLICA_BYTES)
    return 'its replicas cannot keep up. Lower --pipeline or --value-size, or measure --commands get.';
  if (growth('mem_clients_normal') > buffersOf(plan.clients, plan) + MAX_SUBSCRIBER_BYTES)
    return 'its other clients cannot keep up, such as subscribers to its events.';
  if (growth('mem_cluster_links') > MAX_REPLICA_BYTES)
    return 'its cluster bus cannot keep up. Lower --pipeline or --value-size, or give --rate.';
  if (growth('rejected_connections') > 0) return 'it has refused a connection. Lower --clients.';
  const freeClients = freeClientsOf(primary, info);
  if (demand.clients > freeClients) {
    const reserve = primary.reservedClients > 0 ? ' beside maxclients-reserved' : '';
    return `its maxclients leaves room for ${counted(freeClients, 'client')}${reserve}, and the load has ${demand.clients}. Lower --clients.`;
  }
  const limit = limitsOf(primary, info, plan, demand).find(({ free, needed }) => needed > free);
  if (limit === undefined) return null;
  if (limit.free < 0) return `it has reached ${limit.name}.`;
  return (
    `the benchmark may need another ${megabytes(limit.needed)}, and ${megabytes(limit.free)} are left below ${limit.name}. ` +
    'Lower --keys, --value-size, --clients or --pipeline.'
  );
}

/** Returns the INFO that it has checked. @throws NodeError */
export async function requireSafe(
  primary: Primary,
  plan: Plan,
  demand: Demand = { bytes: 0, clients: 0 },
): Promise<Fields> {
  const info = await primary.node.info();
  const danger = dangerOf(primary, info, plan, demand);
  if (danger !== null) throw new NodeError(primary.node.name, danger);
  return info;
}
