/**
 * The first step of `kvasir cluster fix` with several addresses: gives nodes that cannot reach each other
 * their current addresses.
 */
import { monotonicMs } from '../../base/clock.js';
import { sleep } from '../../base/timers.js';
import { type Address, formatAddress } from '../../client/address.js';
import type { Access } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { counted } from '../../client/node-state.js';
import { ClusterView, type Member, openMember } from '../../client/view.js';
import { meet } from './command-create.js';
import type { Context } from './context.js';

const POLL_MS = 250;

/**
 * `unchanged`: every node had working addresses for its peers. `planned`: --dry-run found changes to make.
 */
export type AddressOutcome = 'unchanged' | 'fixed' | 'planned' | 'declined';

/** @throws ToolError */
export async function fixAddresses(context: Context, addresses: readonly Address[]): Promise<AddressOutcome> {
  const { report } = context;
  const members: Member[] = [];
  try {
    for (const address of addresses) members.push(await openMember(address, context.access));
    requireOneCluster(members);
    const lostPeers = lostPeerFinder(context.access);
    let lost = await lostPeers(members);
    if (lost.length === 0) return 'unchanged';
    report.step('Plan for reconnecting the nodes:');
    for (const member of members) {
      const count = lost.filter(({ peer }) => peer === member).length;
      if (count > 0) report.line(`  ${member.id} is at ${member.name}: tell ${counted(count, 'node')}`);
    }
    if (context.dryRun) return 'planned';
    if (!context.yes && !(await report.confirm('Reconnect these nodes?'))) return 'declined';
    const deadline = monotonicMs() + context.waitMs;
    while (lost.length > 0) {
      if (monotonicMs() > deadline) {
        const { node, peer } = lost[0]!;
        throw new ToolError(
          `${node.name} still does not reach ${peer.name}. Check its bus port ${peer.busPort} and its cluster-announce-ip.`,
        );
      }
      for (const { node, peer } of lost)
        await meet(node, { host: peer.connection.ip, port: peer.address.port }, peer.busPort);
      await sleep(POLL_MS);
      lost = await lostPeers((await ClusterView.of(members).refresh()).members);
    }
    report.ok("The nodes know each other's addresses.");
    return 'fixed';
  } finally {
    ClusterView.of(members).close();
  }
}

/**
 * Refuses nodes of different clusters. CLUSTER MEET would merge the clusters, and the nodes with lower epochs
 * would delete their keys.
 */
function requireOneCluster([first, ...others]: readonly Member[]): void {
  const knows = (node: Member, { id }: Member): boolean => node.lines.some((line) => line.id === id);
  const outsider = others.find((other) => !knows(first!, other) || !knows(other, first!));
  if (outsider !== undefined)
    throw new ToolError(`${outsider.name} is not in the cluster of ${first!.name}. Nothing was changed.`);
}

interface LostPeer {
  readonly node: Member;
  readonly peer: Member;
}

/**
 * A node has lost a peer if the peer does not answer at the address that the node has for it. Link states and
 * failure flags are not used, because they lag by the node timeout.
 */
function lostPeerFinder(access: Access): (members: readonly Member[]) => Promise<LostPeer[]> {
  const ids = new Map<string, Promise<string | null>>();
  const isLost = async ({ node, peer }: LostPeer): Promise<boolean> => {
    const line = node.lines.find(({ id }) => id === peer.id);
    if (node === peer || line === undefined) return false;
    if (line.address === null || line.busPort !== peer.busPort) return true;
    if (line.address.host === peer.connection.ip && line.address.port === peer.address.port) return false;
    const name = formatAddress(line.address);
    if (!ids.has(name)) ids.set(name, idAt(line.address, access));
    return (await ids.get(name)) !== peer.id;
  };
  return async (members) => {
    const pairs = members.flatMap((node) => members.map((peer) => ({ node, peer })));
    const lost = await Promise.all(pairs.map(isLost));
    return pairs.filter((_, i) => lost[i]);
  };
}

async function idAt(address: Address, access: Access): Promise<string | null> {
  try {
    const { id, connection } = await openMember(address, access);
    connection.close();
    return id;
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    return null;
  }
}
