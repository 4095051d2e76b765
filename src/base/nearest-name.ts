/** Suggestions for misspelt names. */

/** The insertions, deletions, replacements and swaps of neighbours that turn `a` into `b`. */
function editDistance(a: string, b: string): number {
  let older: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 0; i < a.length; i++) {
    const row = [i + 1];
    for (let j = 0; j < b.length; j++) {
      const swapped = a[i] === b[j - 1] && a[i - 1] === b[j] ? older[j - 1]! + 1 : Infinity;
      row.push(Math.min(row[j]! + 1, last[j + 1]! + 1, last[j]! + Number(a[i] !== b[j]), swapped));
    }
    [older, last] = [last, row];
  }
  return last[b.length]!;
}

const letters = (name: string): string => name.toLowerCase().replace(/[-_.]/g, '');

/** The closest of `names`, if one is close. Case and separators do not count. */
export function nearestName(given: string, names: Iterable<string>): string | undefined {
  const wanted = letters(given);
  let most = Math.min(3, Math.floor(wanted.length / 4));
  let nearest: string | undefined;
  for (const name of names) {
    if (Math.abs(letters(name).length - wanted.length) > most) continue;
    const distance = editDistance(wanted, letters(name));
    if (distance <= most) [nearest, most] = [name, distance - 1];
  }
  return nearest;
}
