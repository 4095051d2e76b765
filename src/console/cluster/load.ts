/** The load of each slot, for shading the map. */
import type { SlotLoad } from '../../http/api/contract.js';
import { call } from '../api.js';
import { type Query, useQuery } from '../hooks.js';

/** Polling is slow, because reading the load of all slots is the console's most expensive request. */
const POLL_MS = 20_000;

export interface Load {
  readonly totals: SlotLoad;
  readonly sampledAt: number;
  readonly keys: readonly number[];
  /** Microseconds and bytes per second between the last two samples. */
  readonly cpu: readonly number[] | undefined;
  readonly traffic: readonly number[] | undefined;
}

async function sample(previous: Load | undefined): Promise<Load> {
  const totals = await call('slot-load', {});
  const sampledAt = performance.now();
  if (previous !== undefined && previous.totals.source !== totals.source)
    return { ...previous, totals, sampledAt, keys: totals.keys };
  const rates = (name: 'cpuUsec' | 'networkBytes'): number[] | undefined => {
    const before = previous?.totals[name];
    if (!before) return undefined;
    const seconds = (sampledAt - previous.sampledAt) / 1000;
    // The counters of a slot start again when it moves.
    return totals[name]?.map(
      (total, slot) => (total >= before[slot]! ? total - before[slot]! : total) / seconds,
    );
  };
  return { totals, sampledAt, keys: totals.keys, cpu: rates('cpuUsec'), traffic: rates('networkBytes') };
}

export function useSlotLoad(): Query<Load> {
  return useQuery(sample, [], POLL_MS);
}
