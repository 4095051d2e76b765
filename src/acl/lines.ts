/** Users and roles as the lines of an ACL file. */

/** The first two words of a line, such as `user default`. */
export function subjectOf(line: string): string {
  return line.split(' ', 2).join(' ');
}

/** The subjects of `lines` that `others` lack or define differently. */
export function differingSubjects(lines: readonly string[], others: readonly string[]): string[] {
  const known = new Set(others);
  return lines.filter((line) => !known.has(line)).map(subjectOf);
}

const MAX_LISTED = 10;

export function listSubjects(subjects: readonly string[]): string {
  const unique = [...new Set(subjects)];
  const rest = unique.length - MAX_LISTED;
  return unique.slice(0, MAX_LISTED).join(', ') + (rest > 0 ? ` and ${rest} more` : '');
}
