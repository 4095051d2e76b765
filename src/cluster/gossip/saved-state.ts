/** What gossip keeps in nodes.conf, apart from the nodes' lines. */

import { rangeText } from '../view/nodes-conf.js';
import type { BusContext } from './context.js';

export function varsLine(context: BusContext, durability: string | null): string {
  const { currentEpoch, lastVoteEpoch, table, offered } = context;
  const doubtful = [...table.unclaimed.ranges(), ...offered.ranges()];
  let also = doubtful.length === 0 ? '' : ` doubtfulSlots ${doubtful.map(rangeText).join(',')}`;
  if (durability !== null) also += ` durability ${durability}`;
  return `vars currentEpoch ${currentEpoch} lastVoteEpoch ${lastVoteEpoch}${also}`;
}
