/** ACL files: one user or role per line, as ACL LIST shows it. A line that begins with `#` is a comment. */

import { randomBytes } from 'node:crypto';
import { trimBytes } from '../base/bytes.js';
import { type ReplaceStep, replaceTextFile } from '../base/text-file.js';
import { hasPasswordHash } from '../config/secrets.js';
import { openAddon } from '../native/addon.js';
import { checkRoleName, Role } from './role.js';
import { hasSpaces, joinSelectors, RULE_ERRORS } from './rules.js';
import type { RuleContext } from './selector.js';
import { withoutStamp } from './stamp.js';
import { DEFAULT_USER, User } from './user.js';

const UNCHANGED = 'WARNING: ACL errors detected, no change to the previously active ACL rules was performed';

/** The contents of an ACL file, by name. Every role that a user holds is among `roles`. */
export interface AclFile {
  users: Map<string, User>;
  roles: Map<string, Role>;
}

/** None for an empty line or a comment. */
export function wordsOf(raw: string): string[] {
  const line = trimBytes(raw, ' \t\r');
  if (line === '' || line.startsWith('#')) return [];
  const words = line.split(' ');
  // The rules of a stamp would undo a `nopass` that someone has put before it.
  return words[1] === DEFAULT_USER && / nopass(?: |$)/i.test(line) ? withoutStamp(line).split(' ') : words;
}

/** The line of a user or role as the server would write it after these `rules`. Empty if the line has an error. */
export function describeLine(line: string, context: RuleContext, rules: readonly string[] = []): string {
  const [keyword, name = '', ...args] = wordsOf(line);
  const subject = keyword === 'role' ? new Role(name, context) : new User(name, context);
  if (applyLine(subject, args, '') !== '') return '';
  // A rule that fails is not needed, such as the removal of a password that the line lacks.
  for (const rule of rules) subject.apply(rule);
  return `${keyword} ${subject.describe()}`;
}

/** Returns the users and roles in a file's text, or all its errors. `file` is its name in messages. */
export function parseAclFile(text: string, file: string, context: RuleContext): AclFile | string {
  const users = new Map<string, User>();
  const roles = new Map<string, Role>();
  const places = new Map<User, string>();
  let errors = '';
  for (const [i, line] of text.split('\n').entries()) {
    const [keyword, name, ...args] = wordsOf(line);
    if (keyword === undefined) continue;
    const place = `${file}:${i + 1}`;
    if (keyword === 'role') {
      errors += addRole(roles, name, args, place, context);
    } else if (keyword !== 'user' || name === undefined) {
      errors += `${place} should start with user keyword followed by the username. `;
    } else if (hasSpaces(name)) {
      errors += `'${place}: username '${name}' contains invalid characters. `;
    } else if (users.has(name)) {
      errors += `WARNING: Duplicate user '${name}' found on line ${i + 1}. `;
    } else {
      const user = new User(name, context);
      users.set(name, user);
      places.set(user, place);
      errors += applyLine(user, args, place);
    }
  }
  // A role may be declared after its users.
  for (const [user, place] of places) {
    const missing = user.missingRole(roles);
    if (missing !== undefined)
      errors += `${place}: Error in applying operation 'role=${missing}': ${RULE_ERRORS.noSuchRole}. `;
  }
  return errors === '' ? { users, roles } : errors + UNCHANGED;
}

/** Returns the errors of a `role` line, or ''. */
function addRole(
  roles: Map<string, Role>,
  name: string | undefined,
  args: readonly string[],
  place: string,
  context: RuleContext,
): string {
  if (name === undefined) return `${place}: role line requires a role name. `;
  const invalid = checkRoleName(name);
  if (invalid !== null) return `${place}: invalid role name: ${invalid}. `;
  if (roles.has(name)) return `${place}: Duplicate role '${name}' found. `;
  const role = new Role(name, context);
  roles.set(name, role);
  return applyLine(role, args, `${place}: Error in role '${name}'`);
}

/** Returns the errors of the rules, or ''. */
export function applyLine(subject: User | Role, args: readonly string[], place: string): string {
  const rules = joinSelectors(args);
  if (typeof rules === 'number') return `${place}: Unmatched parenthesis in selector definition. `;
  let errors = '';
  let first = true;
  for (const raw of rules) {
    const rule = trimBytes(raw, '\t\r');
    const error = subject.apply(rule);
    if (error === 'unknown') {
      // An unknown command or category cannot be a password, so the rule is shown.
      errors += `${place}: Error in applying operation '${rule}': ${RULE_ERRORS[error]}. `;
    } else if (error !== null && first) {
      // Report only the first error, since it may cause the later ones.
      errors += `${place}: ${RULE_ERRORS[error]}. `;
      first = false;
    }
  }
  return errors;
}

const FAILURES: Record<ReplaceStep, string> = {
  open: 'Opening temp ACL file',
  write: 'Writing ACL file',
  sync: 'Syncing ACL file',
  rename: 'Renaming ACL file',
  syncDirectory: 'Syncing ACL directory',
};

/** Replaces the file atomically. Returns an error message that names the `purpose`, or null. */
export function writeAclFile(path: string, text: string, purpose = 'ACL SAVE'): string | null {
  const temporary = `${path}.tmp-${process.pid}-${randomBytes(4).toString('hex')}`;
  const access = { secret: hasPasswordHash(text), copyPosixAcl: openAddon().copyPosixAcl };
  const failure = replaceTextFile(path, text, { temporary, exclusive: true, access });
  return failure && `${FAILURES[failure.step]} for ${purpose}: ${failure.reason}`;
}
