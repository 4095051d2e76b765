/** The choice among the members of a group. */
import type { VNode } from 'preact';
import type { GroupMember, NodeId } from '../../http/api/contract.js';
import { Select } from '../components/controls.js';
import { describeRole } from '../health.js';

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
  for (const member of members) options[member.id] = `${member.name} (${describeRole(member)})`;
  options[picked] ??= 'A removed node';
  return <Select<NodeId> label="Node" options={options} value={picked} onChange={onChange} />;
}
