/** Finds the function libraries that run here but do not load in Valkey, which then cannot start from our files. */
import { isRangeError } from '../range-error.js';
import { exceededLimit } from './bytecode-limits.js';
import { toText } from './library.js';
import type { FunctionBody } from './syntax.js';

/** Returns why Valkey does not compile a library, or null. */
export function compileErrorInValkey(source: string, main: FunctionBody): string | null {
  // Valkey's compiler stops reading at a zero byte.
  if (source.includes('\0')) return 'the source has a zero byte; write it as \\0 in a string';
  try {
    const limit = exceededLimit(main);
    return limit === null ? null : `user_function:${limit.line}: ${limit.message}`;
  } catch (error) {
    if (!isRangeError(error)) throw error;
    return 'user_function: function or expression too complex';
  }
}

/** Returns why Valkey does not register functions of these names in one library, or null. */
export function nameErrorInValkey(names: Iterable<string | number>): string | null {
  const seen = new Set<string>();
  for (const given of names) {
    const name = String(given);
    // Lua writes some numbers with a sign or an exponent, which a name cannot have.
    if (toText(given) !== name) return `the name of function ${name} must be given as a string`;
    if (seen.has(name.toLowerCase()))
      return `Function already exists in the library: ${name} differs from another only in case`;
    seen.add(name.toLowerCase());
  }
  return null;
}
