/** Lists databases and their figures, in a cluster across all primaries. */
import { DATABASE_SECTIONS, sumDatabases } from '../../base/database-stats.js';
import {
  allowedDatabases,
  type Fields,
  infoRows,
  parseInfo,
  protectedDatabases,
} from '../../base/info-text.js';
import { readInfo } from '../../client/info.js';
import { countOf } from '../replies.js';
import { allOf, type Session } from '../session.js';
import type { Endpoint } from './input.js';
import { nodesWithKeys } from './keys.js';

async function readPrimaries(session: Session, ...sections: string[]): Promise<Fields[]> {
  const ids = await nodesWithKeys(session);
  return allOf(ids.map(async (id) => readInfo(await session.connect(id), ...sections)));
}

export const measureDatabases: Endpoint<'database-stats'> = async (session) => {
  const infos = await readPrimaries(session, 'server', ...DATABASE_SECTIONS);
  return { source: infos.map(({ run_id }) => run_id).join(), databases: sumDatabases(infos) };
};

export const listDatabases: Endpoint<'databases'> = async (session) => {
  const infos = await readPrimaries(session, 'keyspace', 'memory');
  const totals = new Map([[0, 0]]);
  for (const [db, { keys }] of infos.flatMap((info) => infoRows(info, 'db')))
    totals.set(Number(db), (totals.get(Number(db)) ?? 0) + Number(keys));
  const isProtected = (db: number) =>
    infos.length > 0 && infos.every((info) => protectedDatabases(info).includes(db));
  return [...totals]
    .map(([db, keys]) => ({ db, keys, ...(isProtected(db) && { isProtected: true as const }) }))
    .sort((a, b) => a.db - b.db);
};

export const countDatabases: Endpoint<'database-count'> = async ({ home, clustered }) => {
  const reply = await home.request(['CONFIG', 'GET', clustered ? 'cluster-databases' : 'databases']);
  // A cluster without the parameter has one database.
  return Array.isArray(reply) ? (countOf(reply[1]) ?? 1) : null;
};

export const listAllowedDatabases: Endpoint<'allowed-databases'> = async (session) => {
  const known = session.databases;
  return known !== undefined
    ? known
    : allowedDatabases(parseInfo(String(await session.home.request(['INFO', 'dbstats']))));
};
