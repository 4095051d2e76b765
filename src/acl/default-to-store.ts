/** The default user in the ACL file, which lacks the password of a CONFIG SET requirepass until CONFIG REWRITE or ACL SAVE. */

import { revokesLogin } from './revocation.js';
import type { User } from './user.js';

/** The rules that change passwords or take rights away. */
const GRANTS_NO_RIGHT = /^(?:[-<>#!]|(?:off|reset\w*|nocommands|clearselectors)$)/i;

/**
 * The `stored` user after the rules of an ACL SETUSER, which have given `live`. Null if that could give new rights to a login that
 * `live` refuses. `unrestricted` has all rights.
 */
export function applyToStored(
  stored: User,
  rules: readonly string[],
  live: User,
  unrestricted: User,
): User | null {
  const changed = stored.clone();
  // The removal of a password that only CONFIG SET has given fails here, and is not needed.
  for (const rule of rules) changed.apply(rule);
  const hadAllRights = stored.withPassword('').describe() === unrestricted.describe();
  const mayGrant = !hadAllRights && !rules.every((rule) => GRANTS_NO_RIGHT.test(rule));
  return mayGrant && revokesLogin(changed, live) ? null : changed;
}
