/** Reports the nodes that cannot agree with a peer on the password of the bus, or keep a former one valid. */
import { parseInfo } from '../../base/info-text.js';
import type { ClusterView } from '../../client/cluster/view.js';

/** Returns a warning for each such node. */
export async function findBusMismatches({ members }: ClusterView): Promise<string[]> {
  const infos = await Promise.all(
    members.map(async ({ connection }) => parseInfo(`${await connection.request(['CLUSTER', 'INFO'])}`)),
  );
  const mismatches = members.flatMap(({ name }, i) => {
    const peer = infos[i]!.cluster_bus_password_mismatch;
    return peer === undefined
      ? []
      : `${name} and ${peer} cannot prove a common password on the bus. Give all nodes the same password, ` +
          'or cluster-bus-password nopass if some run Valkey. In protected mode, nodes on other hosts need a password.';
  });
  const awaited = new Set(infos.flatMap((info) => info.bus_old_password_members?.split(',') ?? []));
  return [
    ...mismatches,
    ...Array.from(awaited, (member) => {
      const [id, address] = member.split('@');
      return `${address} keeps a former password of the bus valid. Give it the current one, or if it is gone, send CLUSTER FORGET ${id}.`;
    }),
  ];
}
