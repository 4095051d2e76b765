/**
 * The first step of `kvasir cluster fix` with several addresses: gives nodes that cannot reach each other
 * their current addresses.
 */

import { counted } from '../../base/counted.js';
import { Deadline } from '../../base/deadline.js';
import { sleep } from '../../base/timers.js';
import { formatAddress } from '../../client/address.js';
import { mayElectLeader, readController } from '../../client/cluster/controller.js';
import { healthOf } from '../../client/cluster/nodes-text.js';
import { type PeerAddress, peerAddress } from '../../client/cluster/peer-address.js';
import { ClusterView, idAt, type Member, ownLine } from '../../client/cluster/view.js';
import type { Access } from '../../client/connection.js';
import { ToolError } from '../../client/errors.js';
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
  // A pair that has been seen to talk stays found, although a later ping may be on its way.
  const stillLost = async (): Promise<LostPeer[]> => {
    await sleep(POLL_MS);
    const now = new Set((await lostPeers((await ClusterView.of(members).refresh()).members)).map(keyOf));
    return lost.filter((pair) => now.has(keyOf(pair)));
  };
  if (lost.length > 0) lost = await stillLost();
  if (lost.length === 0) return 'unchanged';
  report.step('Plan for reconnecting the nodes:');
  for (const member of members) {
    const count = lost.filter(({ peer }) => peer === member).length;
    const address = formatAddress(addresses.get(member.id)!);
    if (count > 0) report.line(`  ${member.id} is at ${address}: tell ${counted(count, 'node')}`);
  }
  if (context.dryRun) return 'planned';
  if (!context.yes && !(await report.confirm('Reconnect these nodes?'))) return 'declined';
  const deadline = new Deadline(context.waitMs);
  while (lost.length > 0) {
    if (deadline.hasPassed) {
      const { node, peer } = lost[0]!;
      throw new ToolError(
        `${node.name} still does not reach ${peer.name}. Check its bus port ${peer.busPort} and its cluster-announce-ip.`,
      );
    }
    for (const { node, peer } of lost) await meet(node, addresses.get(peer.id)!, peer.busPort);
    lost = await stillLost();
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

/** The nodes that reach no leader although enough voters run. Their CLUSTER NODES shows the health that was last recorded. */
async function cutOffNodes(members: readonly Member[]): Promise<Member[]> {
  const controllers = await Promise.all(members.map((member) => readController([member])));
  return members.filter((_, i) => {
    const controller = controllers[i];
    return controller?.leader === null && mayElectLeader(ClusterView.of(members), controller);
  });
}

interface LostPeer {
  readonly node: Member;
  readonly peer: Member;
}

const keyOf = ({ node, peer }: LostPeer): string => `${node.id} ${peer.id}`;

/**
 * A node has lost a peer if the peer does not answer at the address that the node has for it. Where CLUSTER NODES hides
 * that address, the node itself must have had an answer.
 */
function lostPeerFinder(
  access: Access,
  addresses: ReadonlyMap<string, PeerAddress>,
): (members: readonly Member[]) => Promise<LostPeer[]> {
  const ids = new Map<string, Promise<string | null>>();
  const isLost = async ({ node, peer }: LostPeer, isCutOff: boolean): Promise<boolean> => {
    const line = node.lines.find(({ id }) => id === peer.id);
    if (node === peer || line === undefined) return false;
    if (line.address === null || line.busPort !== peer.busPort) return true;
    const { host, hidden } = addresses.get(peer.id)!;
    if (hidden) return isCutOff || healthOf(line) !== 'up';
    if (line.address.host === host && line.port === ownLine(peer).port) return false;
    const name = formatAddress(line.address);
    if (!ids.has(name)) ids.set(name, idAt(line.address, access));
    return (await ids.get(name)) !== peer.id;
  };
  return async (members) => {
    const pairs = members.flatMap((node) => members.map((peer) => ({ node, peer })));
    const cutOff = await cutOffNodes(members);
    const lost = await Promise.all(pairs.map((pair) => isLost(pair, cutOff.includes(pair.node))));
    return pairs.filter((_, i) => lost[i]);
  };
}
