/** Measures the keys, memory or load of every slot on its primary. The results are indexed by slot. */

import { SLOTS } from '../../base/slots.js';
import { sleep } from '../../base/timers.js';
import { countKeys, keysByDatabase } from '../cluster/keys.js';
import type { Member } from '../cluster/view.js';
import type { Argument, Requester, Value } from '../connection.js';
import { ToolError } from '../errors.js';

/** Bounds the requests in flight to one node. */
const KEYS_PER_BATCH = 1024;

export async function keysPerSlot(primaries: readonly Member[]): Promise<Float64Array> {
  const keys = new Float64Array(SLOTS);
  await Promise.all(
    primaries.map(async (primary) => {
      const slots = [...primary.slots];
      const stats = await slotStats(primary, 'key-count');
      const counts =
        stats === null ? await countKeys(primary.connection, slots) : slots.map((slot) => stats.get(slot));
      for (const [i, slot] of slots.entries()) keys[slot] = counts[i] ?? 0;
    }),
  );
  return keys;
}

/** The bytes that Kvasir counts for each slot. Null if a primary does not report them, as Valkey does not. */
export async function chargePerSlot(primaries: readonly Member[]): Promise<Float64Array | null> {
  const bytes = new Float64Array(SLOTS);
  for (const primary of primaries) {
    // SLOTSRANGE has this metric only with cluster-slot-stats-enabled.
    const stats = await slotStats(primary, 'memory-bytes', ['ORDERBY', 'memory-bytes', 'LIMIT', SLOTS]);
    if (stats === null) return null;
    for (const slot of primary.slots) bytes[slot] = stats.get(slot) ?? 0;
  }
  return bytes;
}

/**
 * Bytes, by MEMORY USAGE of at most `samples` keys in each slot and database, scaled to its number of keys.
 * @param onSlots called with the number of slots that have just been measured
 */
export async function sampledMemoryPerSlot(
  primaries: readonly Member[],
  samples: number,
  onSlots: (count: number) => void = () => {},
): Promise<Float64Array> {
  const bytes = new Float64Array(SLOTS);
  const step = Math.ceil(KEYS_PER_BATCH / samples);
  await Promise.all(
    primaries.map(async ({ connection, slots: owned }) => {
      const databases = [...(await keysByDatabase(connection)).keys()];
      const slots = [...owned];
      for (let at = 0; at < slots.length; at += step) {
        const batch = slots.slice(at, at + step);
        for (const db of databases) {
          await connection.ask(['SELECT', db]);
          const sizes = await Promise.all(batch.map((slot) => sampleSlot(connection, slot, samples)));
          for (const [i, slot] of batch.entries()) bytes[slot]! += sizes[i]!;
        }
        onSlots(batch.length);
      }
      await connection.ask(['SELECT', 0]);
    }),
  );
  return bytes;
}

async function sampleSlot(connection: Requester, slot: number, samples: number): Promise<number> {
  const keys = (await connection.ask(['CLUSTER', 'GETKEYSINSLOT', slot, samples])) as string[];
  if (keys.length === 0) return 0;
  const count =
    keys.length < samples ? keys.length : Number(await connection.ask(['CLUSTER', 'COUNTKEYSINSLOT', slot]));
  let sum = 0;
  for (let at = 0; at < keys.length; at += KEYS_PER_BATCH) {
    const requests = keys.slice(at, at + KEYS_PER_BATCH).map((key) => ['MEMORY', 'USAGE', key]);
    // A key that is gone replies with null.
    for (const size of await connection.askAll(requests)) sum += Number(size);
  }
  return Math.round((sum * count) / keys.length);
}

/** Microseconds of CPU time that commands use within `seconds`. @throws ToolError if a primary does not count it */
export async function loadPerSlot(
  primaries: readonly Member[],
  seconds: number,
  onSecond: () => void,
): Promise<Float64Array> {
  const read = async (): Promise<Float64Array> => {
    const usec = new Float64Array(SLOTS);
    const all = await Promise.all(primaries.map((primary) => slotStats(primary, 'cpu-usec')));
    const withoutStats = primaries.filter((_, i) => all[i] === null).map(({ name }) => name);
    if (withoutStats.length > 0) {
      throw new ToolError(
        `CLUSTER SLOT-STATS reports no CPU time on ${withoutStats.join(' ')}. Turn it on with ` +
          `"kvasir cluster call ${withoutStats[0]} config set cluster-slot-stats-enabled yes".`,
      );
    }
    for (const stats of all) for (const [slot, value] of stats!) usec[slot] = value;
    return usec;
  };
  const before = await read();
  for (let second = 0; second < seconds; second++) {
    await sleep(1000);
    onSecond();
  }
  const load = (await read()).map((usec, slot) => usec - before[slot]!);
  if (load.some((usec) => usec < 0))
    throw new ToolError('The slot statistics were reset during the measurement. Try again.');
  return load;
}

/** One metric by slot; null if the node does not report it. */
async function slotStats(
  { connection }: Member,
  metric: string,
  selection: readonly Argument[] = ['SLOTSRANGE', 0, SLOTS - 1],
): Promise<Map<number, number> | null> {
  const reply = await connection.request(['CLUSTER', 'SLOT-STATS', ...selection]);
  if (!Array.isArray(reply)) return null;
  const stats = new Map<number, number>();
  for (const [slot, fields] of reply as [number, Value[]][]) {
    const at = fields.indexOf(metric);
    if (at < 0) return null;
    stats.set(slot, Number(fields[at + 1]));
  }
  return stats;
}
