/** Shortens the long names of a list so that they can still be told apart. */
import type { Bytes } from '../http/api/contract.js';

const MAX_WHOLE_NAME_BYTES = 120;
const START_BYTES = 40;
const END_BYTES = 24;
/** Kept on each side of a difference. */
const CONTEXT_BYTES = 12;

function commonLength(a: Bytes, b: Bytes): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}

/** Moves a position back to the start of its UTF-8 character. */
function characterAt(name: Bytes, at: number): number {
  if (at >= name.length) return name.length;
  return (
    at - (/[\xc2-\xf4][\x80-\xbf]{1,3}$/.exec(name.slice(Math.max(0, at - 3), at + 1))?.[0].length ?? 1) + 1
  );
}

/** The start of the name, its end, and the surroundings of each of the ascending `differences`. */
function piecesOf(name: Bytes, differences: readonly number[]): Bytes[] {
  const ranges: [start: number, end: number][] = [[0, START_BYTES]];
  const wanted = differences.map((at) => [at - CONTEXT_BYTES, at + CONTEXT_BYTES] as const);
  for (const [start, end] of [...wanted, [name.length - END_BYTES, name.length] as const]) {
    const last = ranges.at(-1)!;
    if (start > last[1] + CONTEXT_BYTES) ranges.push([start, end]);
    else last[1] = Math.max(last[1], end);
  }
  return ranges.map(([start, end]) => name.slice(characterAt(name, start), characterAt(name, end)));
}

/** For each long name, the pieces to show. They include the first byte in which it differs from each other name. */
export function shortenNames(names: readonly Bytes[]): Map<Bytes, Bytes[]> {
  const sorted = [...new Set(names.filter(({ length }) => length > MAX_WHOLE_NAME_BYTES))].sort();
  // What two sorted names have in common is the least that the neighbours between them have.
  const shared = sorted.slice(1).map((name, i) => commonLength(sorted[i]!, name));
  const differencesOf = (i: number): number[] => {
    const found = new Set<number>();
    for (const side of [shared.slice(0, i).reverse(), shared.slice(i)]) {
      let least = Number.POSITIVE_INFINITY;
      for (const length of side) {
        least = Math.min(least, length);
        found.add(least);
      }
    }
    return [...found].sort((a, b) => a - b);
  };
  return new Map(sorted.map((name, i) => [name, piecesOf(name, differencesOf(i))]));
}
