/** Decides from INFO whether a primary can take more load without harm to its data or its other clients. */
import { counted } from '../../base/counted.js';
import { type Fields, infoRows } from '../../base/info-text.js';
import { NodeError } from '../../client/errors.js';
import { countedMemory, megabytes } from '../../client/room.js';
import type { Plan } from './options.js';
import type { Primary } from './target.js';

/** The share of a memory limit that the benchmark stays below. */
const FULLEST = 0.9;
/** The connections that are left to other clients. */
const SPARE_CLIENTS = 5;
/** A key's name, deadline and entry, with room to spare. */
const KEY_BYTES = 160;
/** The buffers of an idle connection. */
const CLIENT_BYTES = 48 << 10;
/** Unsent output for replicas and for subscribers, well below the default limits at which they are disconnected. */
const MAX_REPLICA_BYTES = 16 << 20;
const MAX_SUBSCRIBER_BYTES = 8 << 20;

/** What is still to come. */
export interface Demand {
  readonly keys: number;
  readonly clients: number;
}

interface Limit {
  readonly name: string;
  readonly free: number;
  readonly needed: number;
}

const figure = (info: Fields, name: string): number => Number(info[name] ?? 0);

const buffersOf = (clients: number, plan: Plan): number =>
  clients * (CLIENT_BYTES + 2 * Math.max(...plan.pipeline) * (KEY_BYTES + plan.valueSize));

function limitsOf(
  { info: before, db, clientMemory }: Primary,
  info: Fields,
  plan: Plan,
  demand: Demand,
): Limit[] {
  // Allocators round a size up by at most a quarter, and buffers double as they grow.
  const data = demand.keys * (KEY_BYTES + 1.25 * plan.valueSize);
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
  const freeClients = Number(info.maxclients ?? Infinity) - figure(info, 'connected_clients') - SPARE_CLIENTS;
  if (demand.clients > Math.max(0, freeClients))
    return `its maxclients leaves room for ${counted(Math.max(0, freeClients), 'client')}. Lower --clients.`;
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
  demand: Demand = { keys: 0, clients: 0 },
): Promise<Fields> {
  const info = await primary.node.info();
  const danger = dangerOf(primary, info, plan, demand);
  if (danger !== null) throw new NodeError(primary.node.name, danger);
  return info;
}
