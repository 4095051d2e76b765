import type { Session } from '../session.js';
import { clusterStatus, listNodes, slotLoad } from './cluster.js';
import type { Api } from './contract.js';
import type { Endpoint, Input } from './input.js';
import { listDatabases, scanKeys } from './keys.js';
import { cancelMigrations, migrate, planMove, planRebalance } from './moves.js';
import { commandLog, describeSession, listClients, stats } from './server.js';
import { readValue } from './values.js';

const ENDPOINTS: { [Name in keyof Api]: Endpoint<Name> } = {
  session: describeSession,
  stats,
  clients: listClients,
  commandlog: commandLog,
  databases: listDatabases,
  keys: scanKeys,
  value: readValue,
  nodes: listNodes,
  cluster: clusterStatus,
  'slot-load': slotLoad,
  'plan-move': planMove,
  'plan-rebalance': planRebalance,
  migrate,
  'cancel-migrations': cancelMigrations,
};

type AnyEndpoint = (session: Session, input: Input<never>) => Promise<unknown>;

export function findEndpoint(path: string): AnyEndpoint | undefined {
  return Object.entries(ENDPOINTS).find(([name]) => path === `/api/${name}`)?.[1];
}
