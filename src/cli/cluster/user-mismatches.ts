/** Reports the shared users that keep nodes from becoming one cluster. */
import { parseInfo } from '../../base/info-text.js';
import { printable } from '../../base/printable.js';
import { compareUsers } from '../../client/cluster/differences.js';
import type { ClusterView } from '../../client/cluster/view.js';

/** Null unless some of the nodes share their users, and the others share none or different ones. */
export async function findUserMismatch({ members }: ClusterView): Promise<string | null> {
  const infos = await Promise.all(
    members.map(async ({ connection }) => parseInfo(`${await connection.request(['INFO', 'users'])}`)),
  );
  if (!infos.some(({ shared_users }) => shared_users === 'in-force')) return null;
  const without = members.filter((_, i) => infos[i]!.shared_users === 'off');
  if (without.length > 0)
    return `The cluster shares its users. Set shared-users yes on ${without.map(({ name }) => name).join(' ')}.`;
  const differences = (await compareUsers(members)).filter((text) => text.includes(' differs: '));
  return differences.length === 0
    ? null
    : `The nodes have different shared users: ${printable(differences.join('. '))}. Compare ACL LIST, and make them equal.`;
}
