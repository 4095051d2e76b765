/** Nodes for the tests of plans, and their state after a plan has run. */
import { type NodeState, slotSet } from '../../../src/client/cluster/node-state.js';

export interface NodeSpec {
  readonly slots?: readonly (readonly [first: number, last: number])[];
  readonly epoch?: number;
  readonly migrating?: Readonly<Record<number, string>>;
  readonly importing?: Readonly<Record<number, string>>;
  readonly primaryId?: string;
}

/** A node whose ID equals its name. */
export function node(name: string, given: NodeSpec = {}): NodeState {
  const { slots = [], epoch = 0, migrating = {}, importing = {}, primaryId } = given;
  return {
    id: name,
    name,
    replica: primaryId !== undefined,
    primaryId: primaryId ?? null,
    epoch,
    slots: slotSet(
      slots.flatMap(([first, last]) => Array.from({ length: last - first + 1 }, (_, i) => first + i)),
    ),
    migrating: numbered(migrating),
    importing: numbered(importing),
  };
}

function numbered(entries: Readonly<Record<number, string>>): Map<number, string> {
  return new Map(Object.entries(entries).map(([slot, id]) => [Number(slot), id]));
}
