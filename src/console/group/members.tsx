/** The members of a group, and the choice among them. */
import type { VNode } from 'preact';
import type { GroupMember, NodeId } from '../../http/api/contract.js';
import { call } from '../api.js';
import { Select } from '../components/controls.js';
import { useQuery } from '../hooks.js';

const POLL_MS = 1000;

/** Empty outside a group. Such a server is asked only once. */
export function useMembers(): readonly GroupMember[] {
  const load = async (previous: GroupMember[] | null | undefined) =>
    previous === null ? null : call('group', {});
  return useQuery(load, [], POLL_MS).data ?? [];
}

interface MemberPickerProps {
  members: readonly GroupMember[];
  /** '' follows the primary. */
  picked: NodeId;
  onChange: (node: NodeId) => void;
}

export function MemberPicker({ members, picked, onChange }: MemberPickerProps): VNode {
  const primary = members.find(({ isServingPrimary }) => isServingPrimary);
  const options: Record<NodeId, string> = {
    '': primary ? `Follow the primary (${primary.name})` : 'This node, until there is a primary',
  };
  for (const { id, name, role } of members) options[id] = `${name} (${role})`;
  options[picked] ??= 'A removed node';
  return <Select<NodeId> label="Node" options={options} value={picked} onChange={onChange} />;
}
