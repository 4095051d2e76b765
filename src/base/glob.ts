/**
 * Glob patterns as KEYS, PSUBSCRIBE and the filters of administrative commands understand them: `*`, `?`,
 * `[a-z]`, `[^a]`, and a backslash before a character that stands for itself. Works on latin1 byte strings;
 * case is folded for ASCII letters only.
 *
 * Compatible with Valkey in the edge cases as well: an unclosed class ends with the pattern, an escaped
 * character in a class is compared with its case, and no pattern but the empty one matches the empty string.
 */

/** Patterns with more runs of stars than this match nothing, as in native/core/base/strings/glob.cc. */
const MAX_STARS = 1000;
const MISMATCH = -1;

type Fold = (char: string) => string;

const keepCase: Fold = (char) => char;
const foldCase: Fold = (char) => (char >= 'A' && char <= 'Z' ? char.toLowerCase() : char);

export function hasWildcard(text: string): boolean {
  return /[[*?]/.test(text);
}

/** Greedy matching that backtracks to the latest star only, so it takes at most pattern x text steps. */
export function globMatch(pattern: string, text: string, options: { ignoreCase?: boolean } = {}): boolean {
  if (text === '') return pattern === '';
  const fold = options.ignoreCase ? foldCase : keepCase;
  let retry: { p: number; t: number } | undefined;
  let stars = 0;
  let p = 0;
  for (let t = 0; t < text.length;) {
    if (pattern[p] === '*') {
      p = skipStars(pattern, p);
      if (p === pattern.length) return true;
      if (++stars > MAX_STARS) return false;
      retry = { p, t };
    }
    p = matchElement(pattern, p, text[t++]!, fold);
    if (p !== MISMATCH) continue;
    if (retry === undefined) return false;
    p = retry.p;
    t = ++retry.t;
  }
  return skipStars(pattern, p) === pattern.length;
}

function skipStars(pattern: string, p: number): number {
  while (pattern[p] === '*') p++;
  return p;
}

/** Returns the position after the element at `p` if it accepts `char`. */
function matchElement(pattern: string, p: number, char: string, fold: Fold): number {
  if (p === pattern.length) return MISMATCH;
  if (pattern[p] === '?') return p + 1;
  if (pattern[p] === '[') return matchClass(pattern, p + 1, char, fold);
  if (pattern[p] === '\\' && p + 1 < pattern.length) p++;
  return fold(pattern[p]!) === fold(char) ? p + 1 : MISMATCH;
}

function matchClass(pattern: string, p: number, char: string, fold: Fold): number {
  const negated = pattern[p] === '^';
  if (negated) p++;
  let found = false;
  while (p < pattern.length && pattern[p] !== ']') {
    const first = pattern[p++]!;
    if (first === '\\' && p < pattern.length) {
      if (pattern[p++] === char) found = true;
      continue;
    }
    const isRange = pattern[p] === '-' && p + 1 < pattern.length;
    const last = isRange ? pattern[p + 1]! : first;
    if (isRange) p += 2;
    const [low, high] = first < last ? [first, last] : [last, first];
    if (fold(low) <= fold(char) && fold(char) <= fold(high)) found = true;
  }
  return found === negated ? MISMATCH : Math.min(p + 1, pattern.length);
}
