/** Judges the health of a cluster or group. Every screen of the console shows this judgement. */
import type { Fields } from '../../base/info-text.js';
import { SLOTS } from '../../base/slots.js';
import type { GroupNode, GroupState } from '../../client/cluster/group.js';
import { healthOf, type NodeLine } from '../../client/cluster/nodes-text.js';
import type { HttpError } from '../errors.js';
import type { Problem } from './contract.js';

const down = (detail: string): Problem => ({ label: 'down', detail, isDown: true });
const impaired = (label: string, detail: string): Problem => ({ label, detail, isDown: false });

/** What a node has answered to INFO. A node that the cluster has marked as failed is not asked. */
export type Answer =
  | { readonly kind: 'info'; readonly info: Fields }
  | { readonly kind: 'error'; readonly error: HttpError }
  | { readonly kind: 'not-asked' };

/** @param hasMajority false under a controller that can record no failure. */
export function judgeClusterNode(line: NodeLine, answer: Answer, hasMajority: boolean): Problem | null {
  if (answer.kind === 'not-asked') return down('The cluster has marked the node as failed.');
  if (answer.kind === 'error') {
    const { status, message } = answer.error;
    if (status === 403) return impaired('no access', message);
    if (status !== 502) return impaired('busy', message);
    // The cluster may reach a node that the console cannot.
    const isMissed = healthOf(line) === 'down' || line.hasFailedPing || !hasMajority;
    return isMissed ? down(message) : impaired('unreachable', message);
  }
  const { loading, master_host, master_link_status, master_sync_in_progress } = answer.info;
  if (loading === '1') return impaired('loading', 'The node is loading its data.');
  if (master_host === '') return impaired('not serving', 'The node waits for the controller.');
  if (master_sync_in_progress === '1') return impaired('syncing', 'The node receives a full copy.');
  if (master_link_status === 'down') return impaired('no link', 'The link to the primary is not up.');
  return line.flags.has('fail?') ? impaired('suspected', 'No answer on the cluster bus.') : null;
}

export function clusterRole({ primaryId, slots }: NodeLine, problem: Problem | null): string {
  if (primaryId !== null) return 'replica';
  return slots.count === 0 && problem?.isDown ? 'former primary' : 'primary';
}

interface SlotOwner {
  readonly name: string;
  readonly slotCount: number;
  readonly problem: Problem | null;
}

/** @param isUp `cluster_state` is `ok`, which it can be while some slots are not served. */
export function clusterOutage(nodes: readonly SlotOwner[], isUp: boolean): string | null {
  const slotsOf = (owners: readonly SlotOwner[]) => owners.reduce((sum, { slotCount }) => sum + slotCount, 0);
  const unassigned = SLOTS - slotsOf(nodes);
  if (unassigned === SLOTS)
    return 'No slots are assigned yet. Form the cluster with "kvasir cluster create".';
  const lost = nodes.filter(({ slotCount, problem }) => slotCount > 0 && problem?.isDown);
  if (isUp && lost.length === 0 && unassigned === 0) return null;
  const sentences = [isUp ? 'Part of the cluster is down.' : 'The cluster is down.'];
  if (lost.length > 0) {
    const names = lost.map(({ name }) => name).join(', ');
    sentences.push(`Slots whose primary is down: ${slotsOf(lost).toLocaleString('en')}, on ${names}.`);
  }
  if (unassigned > 0) sentences.push(`Slots without an owner: ${unassigned.toLocaleString('en')}.`);
  return sentences.join(' ');
}

export function judgeGroupNode(node: GroupNode, { primary, reason }: GroupState): Problem | null {
  if (node.health !== 'up') return down('The node does not answer the group.');
  if (node.role === 'witness') return null;
  if (primary === null)
    return impaired(node.role === 'primary' ? 'not serving' : 'no primary', `No primary serves: ${reason}.`);
  return node.inSync || node === primary ? null : impaired('out of sync', 'The replica cannot take over.');
}

export function groupOutage({ reason, advice }: GroupState): string | null {
  return reason === null
    ? null
    : `The group is down, as far as this node knows: ${reason}. ${advice ?? ''}`.trimEnd();
}
