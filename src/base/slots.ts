/** Sets of slots as ascending, disjoint, inclusive ranges. */

export const SLOTS = 16384;

/** An inclusive range. */
export type SlotRange = readonly [first: number, last: number];

export type Slots = readonly SlotRange[];

/** The arguments need not be sorted. */
export function union(some: Slots, others: Slots): SlotRange[] {
  const merged: [number, number][] = [];
  for (const [first, last] of [...some, ...others].sort((a, b) => a[0] - b[0])) {
    const previous = merged.at(-1);
    if (previous !== undefined && first <= previous[1] + 1) previous[1] = Math.max(previous[1], last);
    else merged.push([first, last]);
  }
  return merged;
}

export function subtract(from: Slots, removed: Slots): SlotRange[] {
  const left: SlotRange[] = [];
  let next = 0;
  // Without destructuring, which runs the iterator protocol until V8 has optimized the function.
  for (const range of from) {
    let first = range[0];
    const last = range[1];
    while (next < removed.length && removed[next]![1] < first) next++;
    for (let i = next; i < removed.length && removed[i]![0] <= last; i++) {
      if (removed[i]![0] > first) left.push([first, removed[i]![0] - 1]);
      first = removed[i]![1] + 1;
    }
    if (first <= last) left.push([first, last]);
  }
  return left;
}

export function intersect(some: Slots, others: Slots): SlotRange[] {
  return subtract(some, subtract(some, others));
}

export function overlaps(some: Slots, others: Slots): boolean {
  for (let i = 0, j = 0; i < some.length && j < others.length;) {
    if (some[i]![1] < others[j]![0]) i++;
    else if (others[j]![1] < some[i]![0]) j++;
    else return true;
  }
  return false;
}

export function contains(all: Slots, part: Slots): boolean {
  return subtract(part, all).length === 0;
}

export function slotsIn(ranges: readonly SlotRange[]): number[] {
  const slots: number[] = [];
  for (const [first, last] of ranges) for (let slot = first; slot <= last; slot++) slots.push(slot);
  return slots;
}

export function countOf(ranges: readonly SlotRange[]): number {
  let count = 0;
  for (const range of ranges) count += range[1] - range[0] + 1;
  return count;
}
