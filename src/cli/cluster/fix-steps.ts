/** Describes and runs the steps of plan-fix.ts. */

import { counted } from '../../base/counted.js';
import { ReplyError } from '../../base/reply-reader.js';
import { formatSlots, slotSet } from '../../client/cluster/node-state.js';
import type { ClusterView, Member } from '../../client/cluster/view.js';
import type { Argument } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { ranges } from '../../cluster/view/slot-set.js';
import type { KeyMover } from './key-mover.js';
import type { FixStep } from './plan-fix.js';

export function describeStep(step: FixStep): string {
  switch (step.do) {
    case 'claim':
      return `${step.node.name} gets ${counted(step.slots.length, 'slot')}: ${formatSlots(step.slots)}`;
    case 'drop':
      return `${step.node.name} gives up its claim to slot ${step.slot}`;
    case 'assign':
      return `${step.node.name} is told that slot ${step.slot} belongs to ${step.owner.name}`;
    case 'open':
      return `${step.node.name} opens slot ${step.slot} to move its keys to ${step.owner.name}`;
    case 'close':
      return `${step.node.name} closes slot ${step.slot}`;
    case 'move-keys':
      return `keys of slot ${step.slot} are moved from ${step.from.name} to ${step.to.name}`;
    case 'move-slot':
      return `the move of slot ${step.slot} from ${step.from.name} to ${step.to.name} is finished`;
  }
}

/** @throws NodeError */
export async function runStep(
  view: ClusterView,
  mover: KeyMover,
  step: FixStep,
  isControlled: boolean,
): Promise<void> {
  switch (step.do) {
    case 'claim':
      return claim(view.member(step.node.id), step.slots, isControlled);
    case 'drop':
      return drop(view.member(step.node.id), step.slot);
    case 'assign':
      return setSlot(view, step.node.id, step.slot, 'NODE', step.owner.id);
    case 'open':
      return setSlot(view, step.node.id, step.slot, 'IMPORTING', step.owner.id);
    case 'close':
      return setSlot(view, step.node.id, step.slot, 'STABLE');
    case 'move-keys':
      return mover.moveKeys(step.slot, view.member(step.from.id), view.member(step.to.id));
    case 'move-slot':
      // moveSlot() sets the importing and migrating states again. That fails if the source has restarted or
      // been demoted, in which case the source may lack keys.
      return mover.moveSlot(step.slot, view.member(step.from.id), view.member(step.to.id));
  }
}

async function setSlot(view: ClusterView, id: string, slot: number, ...how: string[]): Promise<void> {
  await view.member(id).connection.ask(['CLUSTER', 'SETSLOT', slot, ...how]);
}

/**
 * With gossip this is one transaction, so that another node's claim cannot arrive in between. Under a controller it is not,
 * because a command in a transaction cannot wait for its commit.
 */
async function claim(
  { connection, id, lines }: Member,
  slots: readonly number[],
  isControlled: boolean,
): Promise<void> {
  const own = lines.find((line) => line.id === id)!.slots;
  const missing = slots.filter((slot) => !own.has(slot));
  // The slots that the node believes other nodes own.
  const taken = slotSet(lines.flatMap((line) => missing.filter((slot) => line.slots.has(slot))));
  const orders: Argument[][] = [['CLUSTER', 'BUMPEPOCH']];
  if (missing.length > 0) orders.unshift(['CLUSTER', 'ADDSLOTSRANGE', ...ranges(missing).flat()]);
  if (taken.count > 0) orders.unshift(['CLUSTER', 'DELSLOTSRANGE', ...taken.ranges().flat()]);
  if (isControlled) {
    for (const order of orders) await connection.ask(order);
    return;
  }
  const replies = await connection.askAll([['MULTI'], ...orders, ['EXEC']]);
  const results = replies.at(-1);
  const failed = Array.isArray(results) ? results.find((one) => one instanceof ReplyError) : undefined;
  if (failed !== undefined) throw new NodeError(connection.name, failed.message);
}

/** It is not an error if the node has already lost the slot. */
async function drop({ connection }: Member, slot: number): Promise<void> {
  const reply = await connection.request(['CLUSTER', 'DELSLOTS', slot]);
  if (!(reply instanceof ReplyError) || /already unassigned/.test(reply.message)) return;
  throw new NodeError(connection.name, reply.message);
}
