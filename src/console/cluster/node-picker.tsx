import type { VNode } from 'preact';
import type { NodeId } from '../../http/api/contract.js';
import { call } from '../api.js';
import { Select } from '../components/controls.js';
import { useQuery } from '../hooks.js';
import { byName } from './slots.js';

const POLL_MS = 10_000;

export function NodePicker({
  node,
  onChange,
}: {
  node: NodeId;
  onChange: (node: NodeId) => void;
}): VNode | null {
  const { data } = useQuery(() => call('nodes', {}), [], POLL_MS);
  if (data === undefined) return null;
  const options = data
    .toSorted(byName)
    .map(({ id, name, primaryId }) => [id, `${name} (${primaryId === null ? 'primary' : 'replica'})`]);
  // Offer node IDs only, never ''. Behind a load balancer, '' may reach a different node with each request.
  const shown = node || (data.find(({ myself }) => myself)?.id ?? '');
  return (
    <Select<NodeId> label="Node" options={Object.fromEntries(options)} value={shown} onChange={onChange} />
  );
}
