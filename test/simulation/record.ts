/** Puts the summary of a run on a results page. */

/** The page with a section for `options`, which replaces an earlier one. `origin` is the run's date and commit. */
export function withResult(
  page: string,
  options: string,
  origin: string,
  summary: readonly string[],
): string {
  const heading = `## Simulated: \`${options}\`\n`;
  const others = page.split(/^(?=## )/m).filter((section) => !section.startsWith(heading));
  return `${others.join('').trimEnd()}\n\n${heading}\n${origin}.\n\n\`\`\`text\n${summary.join('\n')}\n\`\`\`\n`;
}
