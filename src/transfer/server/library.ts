/** Copies a stored function library to a server. */

import type { Argument } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { openAddon } from '../../native/addon.js';
import { NOT_PORTABLE } from '../../scripting/program.js';

export const libraryName = (library: string): string | undefined => /\sname=["']?(\w+)/i.exec(library)?.[1];

/** Says that `library` would replace a different one among the target's libraries, or returns null. */
export function libraryConflict(library: string, existing: ReadonlySet<string>): string | null {
  const name = libraryName(library);
  const taken = [...existing].some((other) => other !== library && libraryName(other) === name);
  return taken ? `Another function library '${name}' exists on the target.` : null;
}

/** Earlier releases stored libraries that FUNCTION LOAD now refuses. FUNCTION RESTORE still takes them. */
export async function copyLibrary(
  target: { ask(args: readonly Argument[]): Promise<unknown> },
  source: Buffer,
  replaces = true,
): Promise<void> {
  const policy = replaces ? ['REPLACE'] : [];
  try {
    await target.ask(['FUNCTION', 'LOAD', ...policy, source]);
  } catch (error) {
    if (!(error instanceof NodeError && error.message.includes(NOT_PORTABLE))) throw error;
    await target.ask(['FUNCTION', 'RESTORE', openAddon().libraryPayload(source), ...policy]);
  }
}
