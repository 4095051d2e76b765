/** Parses and formats the inclusive slot ranges of CLUSTER MIGRATESLOTS and SYNCSLOTS. */

import type { SlotRange } from '../../base/slots.js';
import { SLOTS } from '../../base/slots.js';
import { parseInteger } from '../../config/numbers.js';

/** "0-5 7-7" */
export function rangesText(ranges: readonly SlotRange[]): string {
  return ranges.map(([first, last]) => `${first}-${last}`).join(' ');
}

function overlap([a, b]: SlotRange, [c, d]: SlotRange): boolean {
  return a <= d && c <= b;
}

export function anyOverlap(some: readonly SlotRange[], others: readonly SlotRange[]): boolean {
  return some.some((a) => others.some((b) => overlap(a, b)));
}

/** Returns null if the text is not a valid slot. */
function slotOf(text: string): number | null {
  const slot = parseInteger(text);
  return slot === null || slot < 0n || slot >= BigInt(SLOTS) ? null : Number(slot);
}

/** The owners of the slots as this node sees them. */
export interface SlotOwners {
  /** A node ID; null if the slot is unassigned. */
  ownerOf(slot: number): string | null;
  /** A slot from `first` to `end` up to which the owner stays the same. */
  endOfRun(first: number, end: number): number;
}

export function ownersOf(ranges: readonly SlotRange[], owners: SlotOwners): Set<string | null> {
  const found = new Set<string | null>();
  for (const [first, last] of ranges)
    for (let slot = first; slot <= last; slot = owners.endOfRun(slot, last) + 1)
      found.add(owners.ownerOf(slot));
  return found;
}

export type ParsedRanges =
  | { readonly ranges: SlotRange[]; readonly owner: string; readonly next: number }
  /** Without the `ERR ` prefix. */
  | { readonly error: string };

/** Parses slot pairs from args[at] up to the first non-numeric argument, whose index is `next`. All slots must have one owner. */
export function parseRanges(args: readonly string[], at: number, owners: SlotOwners): ParsedRanges {
  const ranges: SlotRange[] = [];
  let owner: string | null = null;
  let i = at;
  for (; i < args.length && parseInteger(args[i]!) !== null; i += 2) {
    const first = slotOf(args[i]!);
    if (first === null) return { error: 'Invalid or out of range slot' };
    if (i + 1 >= args.length) return { error: 'No end slot for final slot range' };
    const last = slotOf(args[i + 1]!);
    if (last === null) return { error: 'Invalid or out of range slot' };
    if (first > last) {
      return { error: `Start slot number ${first} is greater than end slot number ${last}.` };
    }
    for (let slot = first; slot <= last; slot = owners.endOfRun(slot, last) + 1) {
      const one = owners.ownerOf(slot);
      if (one === null) return { error: `Slot ${slot} has no node served.` };
      owner ??= one;
      if (one !== owner) return { error: 'Requested slots span multiple shards' };
    }
    const before = ranges.find((range) => overlap(range, [first, last]));
    if (before !== undefined) {
      return { error: `Slot range ${first}-${last} overlaps with previous range ${before[0]}-${before[1]}.` };
    }
    ranges.push([first, last]);
  }
  if (owner === null) return { error: 'No slot ranges specified' };
  return { ranges, owner, next: i };
}
