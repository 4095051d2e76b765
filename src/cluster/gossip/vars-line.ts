/** The `vars` line of nodes.conf. */

import { rangeText } from '../view/nodes-conf.js';
import type { BusContext } from './context.js';

/** Variables of the host for nodes.conf. A name and a value are one word each. */
export type ExtraVars = Iterable<readonly [name: string, value: string]>;

export function varsLine(context: BusContext, durability: string | null, extra: ExtraVars): string {
  const { currentEpoch, lastVoteEpoch, table, slots } = context;
  const doubtful = [...table.unclaimed.ranges(), ...slots.handovers];
  let also = doubtful.length === 0 ? '' : ` doubtfulSlots ${doubtful.map(rangeText).join(',')}`;
  if (durability !== null) also += ` durability ${durability}`;
  for (const [name, value] of extra) also += ` ${name} ${value}`;
  return `vars currentEpoch ${currentEpoch} lastVoteEpoch ${lastVoteEpoch}${also}`;
}
