/** Parses the first line of a script or library: `#!lua name=mylib flags=no-writes,allow-oom`. */

import { splitWords } from '../config/quoting.js';

export interface Shebang {
  /** In lower case. */
  readonly engine: string;
  /** The words after the engine name, verbatim. */
  readonly options: readonly string[];
  /** The rest of the source, beginning with the end of the first line, so that lines keep their numbers. */
  readonly body: string;
}

const MAX_LINE = 256 * 1024;

/** null: the source has no such line. `unfinished`: the line does not end within MAX_LINE bytes. */
export function readShebang(source: string): Shebang | 'unfinished' | null {
  if (!source.startsWith('#!')) return null;
  const end = source.indexOf('\n');
  if (end < 0 || end > MAX_LINE) return 'unfinished';
  const [first = '', ...options] = splitWords(source.slice(0, end)) ?? [];
  return { engine: first.slice(2).toLowerCase(), options, body: source.slice(end) };
}
