/** A count with its noun, in the plural unless the count is 1: `2 libraries`. */
export function counted(count: number, what: string): string {
  const plural = /[^aeiou]y$/.test(what) ? `${what.slice(0, -1)}ies` : `${what}s`;
  return `${count} ${count === 1 ? what : plural}`;
}
