/** The `vars` line of nodes.conf. */

import { type Durability, durabilityVariable, fileNamedByNode } from '../../node/durability.js';
import { rangeText } from '../view/nodes-conf.js';
import type { BusContext } from './context.js';

/** Variables of the host for nodes.conf. A name and a value are one word each. */
export type ExtraVars = Iterable<readonly [name: string, value: string]>;

export function varsLine(context: BusContext, durability: Durability | null, extra: ExtraVars): string {
  const { currentEpoch, lastVoteEpoch, recoveryOffset, table, slots } = context;
  const doubtful = [...table.unclaimed.ranges(), ...slots.handovers];
  let also = doubtful.length === 0 ? '' : ` doubtfulSlots ${doubtful.map(rangeText).join(',')}`;
  also += durabilityVariable(durability);
  const { start, unsynced, isInAof } = context.history.saved;
  if (unsynced.length > 0) also += ` historyStart ${start} unsyncedNodes ${unsynced.join(',')}`;
  // While the AOF is in use, `durability` implies this.
  if (isInAof && fileNamedByNode(durability) !== 'aof') also += ' historyInAof 1';
  if (recoveryOffset !== null) also += ` recoveryOffset ${recoveryOffset}`;
  for (const [name, value] of extra) also += ` ${name} ${value}`;
  return `vars currentEpoch ${currentEpoch} lastVoteEpoch ${lastVoteEpoch}${also}`;
}
