/**
 * The first step of `kvasir cluster fix` with several addresses: gives nodes that cannot reach each other
 * their current addresses.
 */
import { monotonicMs } from '../../base/clock.js';
import { sleep } from '../../base/timers.js';
import { formatAddress } from '../../client/address.js';
import type { Access } from '../../client/connection.js';
import { ToolError } from '../../client/errors.js';
import { counted } from '../../client/node-state.js';
import { isReachable } from '../../client/nodes-text.js';
import { type PeerAddress, peerAddress } from '../../client/peer-address.js';
import { ClusterView, idAt, type Member, ownLine } from '../../client/view.js';
import { meet } from './command-create.js';
import type { Context } from './context.js';

const POLL_MS = 250;

/**
 * `unchanged`: every node had working addresses for its peers. `planned`: --dry-run found changes to make.
 */
export type AddressOutcome = 'unchanged' | 'fixed' | 'planned' | 'declined';

/** @param members the nodes that the operator has named. @throws ToolError */
export async function fixAddresses(context: Context, members: readonly Member[]): Promise<AddressOutcome> {
  const { report } = context;
  requireOneCluster(members);
  const addresses = new Map(
    await Promise.all(members.map(async (member) => [member.id, await peerAddress(member)] as const)),
  );
  const lostPeers = lostPeerFinder(context.access, addresses);
  let lost = await lostPeers(members);
  if (lost.length === 0) return 'unchanged';
  report.step('Plan for reconnecting the nodes:');
  for (const member of members) {
    const count = lost.filter(({ peer }) => peer === member).length;
    const address = formatAddress(addresses.get(member.id)!);
    if (count > 0) report.line(`  ${member.id} is at ${address}: tell ${counted(count, 'node')}`);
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
    for (const { node, peer } of lost) await meet(node, addresses.get(peer.id)!, peer.busPort);
    await sleep(POLL_MS);
    lost = await lostPeers((await ClusterView.of(members).refresh()).members);
  }
  report.ok("The nodes know each other's addresses.");
  return 'fixed';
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
 * failure flags lag by the node timeout, so they are used only where CLUSTER NODES hides that address.
 */
function lostPeerFinder(
  access: Access,
  addresses: ReadonlyMap<string, PeerAddress>,
): (members: readonly Member[]) => Promise<LostPeer[]> {
  const ids = new Map<string, Promise<string | null>>();
  const isLost = async ({ node, peer }: LostPeer): Promise<boolean> => {
    const line = node.lines.find(({ id }) => id === peer.id);
    if (node === peer || line === undefined) return false;
    if (line.address === null || line.busPort !== peer.busPort) return true;
    const { host, hidden } = addresses.get(peer.id)!;
    if (hidden) return !isReachable(line);
    if (line.address.host === host && line.port === ownLine(peer).port) return false;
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
