/** What the commands of slot migration answer. */

/** null on success, otherwise the error text without the `ERR ` prefix (SYNTAX for a syntax error). */
export type Answer = string | null;

export const SYNTAX = 'syntax error';

export function wrongClientError(word: string): string {
  return `CLUSTER SYNCSLOTS ${word.toUpperCase()} should only be used by slot migration clients`;
}
