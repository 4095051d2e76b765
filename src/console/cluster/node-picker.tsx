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
    .map(({ id, name, myself, primaryId }) => [
      myself ? '' : id,
      `${name} (${primaryId === null ? 'primary' : 'replica'})`,
    ]);
  return (
    <Select<NodeId> label="Node" options={Object.fromEntries(options)} value={node} onChange={onChange} />
  );
}
