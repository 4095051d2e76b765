/** Finds the problems of a cluster from what its nodes report. */

import { counted } from '../../base/counted.js';
import { SLOTS } from '../../base/slots.js';
import { SlotSet } from '../../cluster/view/slot-set.js';
import { formatSlots, type NodeState, shortId } from './node-state.js';
import type { NodeLine } from './nodes-text.js';

/** A node that was queried, with its CLUSTER NODES output. */
export interface QueriedNode extends NodeState {
  readonly lines: readonly NodeLine[];
  readonly slotsInDoubt?: number;
}

export interface Findings {
  /** Any of these makes the check fail. */
  readonly errors: readonly string[];
  readonly warnings: readonly string[];
  /** All nodes agree on the owner of every slot. */
  readonly agreed: boolean;
  /** Slots that no reachable node owns. */
  readonly uncovered: SlotSet;
  /** Slots that a node is migrating or importing. */
  readonly open: SlotSet;
  /** Slots that more than one reachable node claims. */
  readonly disputed: SlotSet;
  /** The number of slots that are not served because their handover was interrupted. */
  readonly inDoubt: number;
}

export function findings(
  members: readonly QueriedNode[],
  absent: readonly (NodeState & { readonly reason: string })[],
): Findings {
  const errors: string[] = [];
  const { open, uncovered, disputed } = slotFindings(members);
  const agreed = disagreement(members, errors);
  let inDoubt = 0;
  for (const { name, migrating, importing, slotsInDoubt = 0 } of members) {
    inDoubt += slotsInDoubt;
    if (slotsInDoubt > 0)
      errors.push(`${name} has ${counted(slotsInDoubt, 'slot')} in doubt after an interrupted migration`);
    if (migrating.size > 0) errors.push(`${name} is migrating ${slotsText(migrating.keys())}`);
    if (importing.size > 0) errors.push(`${name} is importing ${slotsText(importing.keys())}`);
  }
  if (disputed.count > 0) errors.push(`more than one node claims ${slotsText(disputed)}`);
  if (uncovered.count > 0) errors.push(`no reachable node owns ${slotsText(uncovered)}`);
  return { errors, warnings: warningsOf(members, absent), agreed, uncovered, open, disputed, inDoubt };
}

function slotsText(slots: Iterable<number>): string {
  const list = [...slots].sort((a, b) => a - b);
  return `${counted(list.length, 'slot')}: ${formatSlots(list)}`;
}

function slotFindings(members: readonly QueriedNode[]): Pick<Findings, 'open' | 'uncovered' | 'disputed'> {
  const open = new SlotSet();
  const uncovered = new SlotSet();
  const disputed = new SlotSet();
  const claims = new Uint16Array(SLOTS);
  for (const { slots, migrating, importing } of members) {
    for (const slot of slots) claims[slot]!++;
    for (const slot of [...migrating.keys(), ...importing.keys()]) open.add(slot);
  }
  claims.forEach((count, slot) => {
    if (count === 0) uncovered.add(slot);
    if (count > 1) disputed.add(slot);
  });
  return { open, uncovered, disputed };
}

/** One node's view of slot ownership, as a canonical text for comparison. */
export function ownersText(lines: readonly NodeLine[]): string {
  return lines
    .filter(({ slots }) => slots.count > 0)
    .map(({ id, slots }) => `${id} ${formatSlots(slots)}`)
    .sort()
    .join('\n');
}

/** Whether all members know each other, past the handshake, and agree on slot owners. Other nodes that they know do not matter. */
export function joined(
  members: readonly { readonly id: string; readonly lines: readonly NodeLine[] }[],
): boolean {
  const allKnown = members.every(({ lines }) =>
    members.every(({ id }) => lines.some((line) => line.id === id)),
  );
  return allKnown && agreed(members);
}

export function agreed(members: readonly { readonly lines: readonly NodeLine[] }[]): boolean {
  return new Set(members.map(({ lines }) => ownersText(lines))).size <= 1;
}

function disagreement(members: readonly QueriedNode[], errors: string[]): boolean {
  const nodesByView = new Map<string, string[]>();
  for (const { name, lines } of members) {
    const text = ownersText(lines);
    nodesByView.set(text, [...(nodesByView.get(text) ?? []), name]);
  }
  if (nodesByView.size <= 1) return true;
  const descriptions = [...nodesByView.values()].map((names) => names.join(' ')).join(' | ');
  errors.push(`nodes disagree on slot ownership; groups with the same view: ${descriptions}`);
  return false;
}

function warningsOf(
  members: readonly QueriedNode[],
  absent: readonly (NodeState & { readonly reason: string })[],
): string[] {
  const warnings = absent.map(({ name, replica, slots, reason }) => {
    const role = replica ? 'replica' : `primary of ${counted(slots.count, 'slot')}`;
    return `${name} (${role}) does not answer: ${reason}`;
  });
  const primaries = new Set([...members, ...absent].filter(({ replica }) => !replica).map(({ id }) => id));
  for (const { name, replica, primaryId } of members) {
    if (replica && !primaries.has(primaryId ?? '')) {
      warnings.push(
        `${name} is a replica of ${shortId(primaryId ?? '-')}, which is not a primary of this cluster`,
      );
    }
  }
  for (const { id, name } of members) {
    const unawareMembers = members.filter(({ lines }) => !lines.some((line) => line.id === id));
    if (unawareMembers.length > 0) warnings.push(`${name} is not known to ${names(unawareMembers)}`);
    const reporters = members.filter(({ lines }) =>
      lines.some((line) => line.id === id && (line.flags.has('fail') || line.flags.has('fail?'))),
    );
    if (reporters.length > 0)
      warnings.push(`${name} is reachable, but marked as failing by ${names(reporters)}`);
  }
  return warnings;
}

function names(members: readonly QueriedNode[]): string {
  return members.map(({ name }) => name).join(' ');
}
