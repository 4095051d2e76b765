import type { VNode } from 'preact';
import type { ClusterNode, NodeHealth, NodeId } from '../../http/api/contract.js';
import { call } from '../api.js';
import { Select } from '../components/controls.js';
import { describeRole } from '../health.js';
import { useQuery } from '../hooks.js';
import { byName } from './slots.js';

const POLL_MS = 10_000;

interface NodePickerProps {
  node: NodeId;
  /** Undefined for a user who may only list the nodes. */
  judged: readonly NodeHealth[] | undefined;
  onChange: (node: NodeId) => void;
}

const unjudged = (node: ClusterNode): NodeHealth => ({
  ...node,
  role: node.primaryId === null ? 'primary' : 'replica',
  problem: null,
});

export function NodePicker({ node, judged, onChange }: NodePickerProps): VNode | null {
  const listed = useQuery(async () => (judged ? [] : call('nodes', {})), [judged === undefined], POLL_MS);
  const nodes = judged ?? listed.data?.map(unjudged);
  if (nodes === undefined) return null;
  const options = Object.fromEntries(
    nodes.toSorted(byName).map((one) => [one.id, `${one.name} (${describeRole(one)})`]),
  );
  // Offer node IDs only, never ''. Behind a load balancer, '' may reach a different node with each request.
  const shown = node || (nodes.find(({ myself }) => myself)?.id ?? '');
  options[shown] ??= 'A removed node';
  return <Select<NodeId> label="Node" options={options} value={shown} onChange={onChange} />;
}
