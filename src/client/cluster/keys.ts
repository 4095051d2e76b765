/** Keys of slots on one node, in all of its databases. */

import { keyCounts } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import type { Requester } from '../connection.js';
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

/** The number of keys in each database that has any. */
export async function keysByDatabase(connection: Requester): Promise<Map<number, number>> {
  return keyCounts(await readInfo(connection, 'keyspace'));
}

export async function totalKeys(connection: Requester): Promise<number> {
  return [...(await keysByDatabase(connection)).values()].reduce((sum, keys) => sum + keys, 0);
}
