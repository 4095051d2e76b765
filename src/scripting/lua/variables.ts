/** The JavaScript names of Lua's variables in compiled code. */

import type { Local, Upvalue, Vararg } from './syntax.js';

export const arrayOf = (vararg: Vararg): string => vararg.parameter ?? 'rest';

/** A deferred function is compiled in another scope, and gets copies of its upvalues. So those that change live in an object. */
export const isBoxed = (local: Local): boolean => local.isShared && local.assigned;

export const variableOf = ({ id }: Upvalue): string => `v${id}`;

/** An expression for a local's value, which can be assigned to. */
export const nameOf = (local: Local): string => (isBoxed(local) ? `v${local.id}.value` : `v${local.id}`);

/** The assignment that gives a new local its first value. */
export const binding = (local: Local, value: string): string =>
  `${variableOf(local)}=${isBoxed(local) ? `{value:${value}}` : value}`;

/** An expression for the translated function behind a stub. */
export const linked = (stub: string): string => `(${stub}.code??${stub}.link())`;
