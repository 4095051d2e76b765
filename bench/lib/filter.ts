/** Splits the value of --only into name patterns. */

export function words(list: string): string[] {
  return list.split(',').map((word) => word.trim());
}

/** The entries that match a pattern of `only` (* for anything), or all if it is empty. Throws if a pattern matches nothing. */
export function named<T extends { readonly name: string }>(
  all: readonly T[],
  only: readonly string[],
  hint = `the names are ${[...new Set(all.map(({ name }) => name))].join(', ')}`,
): T[] {
  const expressions = only.map((pattern) => {
    const parts = pattern.split('*').map((p) => p.replace(/[.+?^${}()|[\]\\]/g, '\\$&'));
    const expression = new RegExp(`^${parts.join('.*')}$`);
    if (!all.some(({ name }) => expression.test(name)))
      throw new Error(`no scenario is named ${pattern} (${hint})`);
    return expression;
  });
  return all.filter(
    ({ name }) => only.length === 0 || expressions.some((expression) => expression.test(name)),
  );
}
