/** Reports the nodes that cannot agree with a peer on the password of the bus. */
import { parseInfo } from '../../base/info-text.js';
import type { ClusterView } from '../../client/cluster/view.js';

/** Returns a warning for each such node. */
export async function findBusMismatches({ members }: ClusterView): Promise<string[]> {
  const infos = await Promise.all(members.map(({ connection }) => connection.request(['CLUSTER', 'INFO'])));
  return members.flatMap(({ name }, i) => {
    const peer = parseInfo(`${infos[i]}`).cluster_bus_password_mismatch;
    return peer === undefined
      ? []
      : `${name} and ${peer} cannot prove a common password on the bus. Give all nodes the same password, ` +
          'or cluster-bus-password nopass if some run Valkey. In protected mode, nodes on other hosts need a password.';
  });
}
