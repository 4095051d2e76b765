/** Three zones, of which the first is killed. */
export const ZONES = ['a', 'b', 'c'] as const;
export type Zone = (typeof ZONES)[number];

/** Just under half of the primaries. They make up zone a. */
export const victimCount = (shards: number): number => Math.ceil(shards / 2) - 1;

export function zonesOf(shard: number, shards: number): [primary: Zone, replica: Zone] {
  const [other, third] = shard % 2 === 0 ? (['b', 'c'] as const) : (['c', 'b'] as const);
  return [shard < victimCount(shards) ? 'a' : third, other];
}
