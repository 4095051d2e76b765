/** Keys of slots on one node, in all of its databases. */

import { type Fields, hidesDatabases, keyCount, keyCounts, parseInfo } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import type { Requester } from '../connection.js';
import { NodeError } from '../errors.js';
import { readInfo } from '../info.js';

const probedDatabases = new WeakMap<Requester, number | null>();

/** Finds the first database that SELECT calls out of range. Null if the user may not select them all. */
async function probeDatabases(connection: Requester): Promise<number | null> {
  let [present, missing] = [0, Infinity];
  while (missing - present > 1) {
    const db = missing === Infinity ? 2 * present + 1 : Math.floor((present + missing) / 2);
    const reply = await connection.request(['SELECT', db]);
    if (!(reply instanceof ReplyError)) present = db;
    else if (/out of range|not allowed in cluster mode/.test(reply.message)) missing = db;
    else break;
  }
  if (present > 0) await connection.ask(['SELECT', 0]);
  return missing - present === 1 ? missing : null;
}

/** The number of databases in cluster mode. Null if the node refuses both CONFIG GET and SELECT. */
export async function configuredDatabases(connection: Requester): Promise<number | null> {
  if (!probedDatabases.has(connection)) {
    const reply = await connection.request(['CONFIG', 'GET', 'cluster-databases']);
    if (Array.isArray(reply)) return Math.max(1, Number(reply[1] ?? 1));
    probedDatabases.set(connection, await probeDatabases(connection));
  }
  return probedDatabases.get(connection) ?? null;
}

/** As configuredDatabases(), or else the number up to the last database that has keys. */
export async function databases(connection: Requester): Promise<number> {
  return (
    (await configuredDatabases(connection)) ?? 1 + Math.max(0, ...(await keysByDatabase(connection)).keys())
  );
}

/** Calls `run` with each database selected in turn. */
export async function inEachDatabase(
  connection: Requester,
  run: (db: number) => Promise<void>,
): Promise<void> {
  const count = await databases(connection);
  for (let db = 0; db < count; db++) {
    if (count > 1) await connection.ask(['SELECT', db]);
    await run(db);
  }
  if (count > 1) await connection.ask(['SELECT', 0]);
}

/** The number of keys in each of `slots`, in the same order. */
export async function countKeys(connection: Requester, slots: readonly number[]): Promise<number[]> {
  const counts = slots.map(() => 0);
  await inEachDatabase(connection, async () => {
    const replies = await connection.askAll(slots.map((slot) => ['CLUSTER', 'COUNTKEYSINSLOT', slot]));
    replies.forEach((reply, i) => {
      counts[i]! += Number(reply);
    });
  });
  return counts;
}

/** INFO keyspace, with what hidesDatabases() reads. */
export async function readKeyspace(connection: Requester): Promise<Fields> {
  const reply = await connection.request(['INFO', 'keyspace', 'dbstats']);
  // Before version 7, Redis takes only one section.
  return reply instanceof ReplyError ? readInfo(connection, 'keyspace') : parseInfo(String(reply));
}

/** Also true for keys that the user may not see. */
export async function hasKeys(connection: Requester): Promise<boolean> {
  const info = await readKeyspace(connection);
  return hidesDatabases(info) || keyCount(info) > 0;
}

/** The number of keys in each database that has any. @throws NodeError if the user may not see them all */
export async function keysByDatabase(connection: Requester): Promise<Map<number, number>> {
  const info = await readKeyspace(connection);
  if (hidesDatabases(info))
    throw new NodeError(
      connection.name,
      'it has keys in databases that this user may not read. Log in as a user with alldbs.',
    );
  return keyCounts(info);
}

/** @throws NodeError as keysByDatabase() */
export async function totalKeys(connection: Requester): Promise<number> {
  return [...(await keysByDatabase(connection)).values()].reduce((sum, keys) => sum + keys, 0);
}
