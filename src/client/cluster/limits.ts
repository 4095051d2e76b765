/** The limits of a node's databases, from `database-maxmemory`. */
import { limitOf, parseDatabaseLimits } from '../../config/database-limits.js';
import type { Requester } from '../connection.js';
import { DatabaseRoom, LIMITS } from '../database-room.js';
import { NodeError } from '../errors.js';
import { readSetting } from '../info.js';
import { megabytes } from '../room.js';
import type { ComparedNode } from './differences.js';

export { LIMITS };

/** Null if the limits fit into maxmemory together, or cannot be read. */
async function describeExcess(connection: Requester, countSetting: string): Promise<string | null> {
  const text = await readSetting(connection, LIMITS);
  const limits = text ? parseDatabaseLimits(text) : null;
  if (limits === null) return null;
  const count = Number(await readSetting(connection, countSetting));
  const maxmemory = Number(await readSetting(connection, 'maxmemory'));
  let total = 0;
  for (let db = 0; db < count; db++) total += limitOf(limits, db);
  return total > maxmemory
    ? `${LIMITS} adds up to ${megabytes(total)}, which exceeds the maxmemory of ${megabytes(maxmemory)}`
    : null;
}

/**
 * A warning for the nodes on which a database within its limit can lose keys to the others.
 * @param countSetting the parameter that has the number of databases
 * @throws NodeError
 */
export async function findOversubscribed(
  nodes: readonly ComparedNode[],
  countSetting: string,
): Promise<string[]> {
  const withData = nodes.filter(({ isWitness }) => !isWitness);
  const texts = await Promise.all(withData.map(({ connection }) => describeExcess(connection, countSetting)));
  return [...Map.groupBy(withData, (_, i) => texts[i])].flatMap(([text, same]) =>
    text
      ? `${text} on ${same.map(({ name }) => name).join(' ')}. A database within its limit can then lose keys or get OOM.`
      : [],
  );
}

/** A warning for each database that is near or above its limit on one of these nodes. It leaves out a node that refuses INFO. */
export async function findFullDatabases(nodes: readonly ComparedNode[]): Promise<string[]> {
  const warningsOf = async ({ connection }: ComparedNode): Promise<string[]> => {
    try {
      return (await DatabaseRoom.read(connection)).warnings();
    } catch (error) {
      if (error instanceof NodeError) return [];
      throw error;
    }
  };
  return (await Promise.all(nodes.map(warningsOf))).flat();
}
