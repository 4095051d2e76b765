import { HttpError } from '../errors.js';
import type { Session } from '../session.js';
import { clusterStatus, listNodes, slotLoad } from './cluster.js';
import { runCommand } from './command.js';
import { type Api, READING } from './contract.js';
import { countDatabases, listAllowedDatabases, listDatabases, measureDatabases } from './databases.js';
import { listDifferences } from './differences.js';
import { addElement, readElement, removeElement, replaceElement } from './element-edits.js';
import { groupStatus, switchOver } from './group.js';
import type { Endpoint, Input } from './input.js';
import { createKey, deleteKey, renameKey, setTtl } from './key-edits.js';
import { scanKeys } from './keys.js';
import { findLeftOut } from './left-out.js';
import { cancelMigrations, checkMoves, migrate, planMove, planRebalance } from './moves.js';
import { sampleKeys, sampleSources } from './sample.js';
import { listIndexes, searchIndex } from './search.js';
import { commandLog, describeSession, listClients, stats } from './server.js';
import { readValue } from './values.js';

const ENDPOINTS: { [Name in keyof Api]: Endpoint<Name> } = {
  session: describeSession,
  stats,
  clients: listClients,
  commandlog: commandLog,
  databases: listDatabases,
  'database-stats': measureDatabases,
  'database-count': countDatabases,
  'allowed-databases': listAllowedDatabases,
  keys: scanKeys,
  value: readValue,
  element: readElement,
  replace: replaceElement,
  add: addElement,
  remove: removeElement,
  create: createKey,
  rename: renameKey,
  delete: deleteKey,
  expire: setTtl,
  command: runCommand,
  indexes: listIndexes,
  'left-out': findLeftOut,
  search: searchIndex,
  'sample-sources': sampleSources,
  sample: sampleKeys,
  group: groupStatus,
  'switch-over': switchOver,
  differences: listDifferences,
  nodes: listNodes,
  cluster: clusterStatus,
  'slot-load': slotLoad,
  'plan-move': planMove,
  'plan-rebalance': planRebalance,
  'check-moves': checkMoves,
  migrate,
  'cancel-migrations': cancelMigrations,
};

type AnyEndpoint = (session: Session, input: Input<never>) => Promise<unknown>;

export function findEndpoint(path: string): AnyEndpoint | undefined {
  const [name, endpoint] =
    Object.entries<AnyEndpoint>(ENDPOINTS).find(([one]) => path === `/api/${one}`) ?? [];
  if (endpoint === undefined || READING.has(name!)) return endpoint;
  return async (session, input) => {
    const reason = session.readOnlyReason;
    if (reason !== null) throw new HttpError(403, reason);
    return endpoint(session, input);
  };
}
