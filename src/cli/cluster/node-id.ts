/**
 * Gives a node that was used before a new ID when it joins a cluster. CLUSTER RESET keeps the ID and the epoch. A node of
 * the former cluster that has not forgotten that ID believes the slots that it claims, and deletes its own keys in them.
 */
import { parseInfo } from '../../base/info-text.js';
import { type Member, readMember } from '../../client/cluster/view.js';
import type { Context } from './context.js';

/**
 * Returns the node's state afterwards. A node that has slots or peers, or that `cluster` knows, keeps its ID.
 * @param isBanned whether `cluster` refuses the present ID
 * @throws NodeError
 */
export async function withUnusedId(
  { report }: Context,
  node: Member,
  cluster: readonly Member[],
  isBanned = async () => false,
): Promise<Member> {
  const { id, name, connection, lines, slots } = node;
  const isKnown = cluster.some((other) => other !== node && other.lines.some((line) => line.id === id));
  if (isKnown || lines.length > 1 || slots.count > 0) return node;
  const { cluster_current_epoch } = parseInfo(String(await connection.request(['CLUSTER', 'INFO'])));
  if (!(Number(cluster_current_epoch) > 0 || (await isBanned()))) return node;
  report.line(`${name} gets a new ID, because it has been in a cluster before.`);
  await connection.ask(['CLUSTER', 'RESET', 'HARD']);
  return readMember(connection);
}
