/** The `user` and `role` lines of a configuration, checked as they are read. */

import { checkRoleName, Role } from './role.js';
import { hasSpaces, joinSelectors, RULE_ERRORS } from './rules.js';
import type { RuleContext } from './selector.js';
import { User } from './user.js';

export interface Declaration {
  readonly name: string;
  readonly rules: readonly string[];
  /** The file or other source that has the line. */
  readonly source: string;
  /** The roles of a user. */
  readonly roles: readonly string[];
}

export interface Declared {
  readonly users: readonly Declaration[];
  readonly roles: readonly Declaration[];
  /**
   * Whether `requirepass` replaces the passwords of a `user default` line that does not list that password.
   * Applies to the configuration and the ACL file.
   */
  requirepassWins?: boolean;
}

/**
 * Redacts a rule for an error message. The word after a password may be part of the password, if the quotes
 * were forgotten.
 */
function shownRule(rules: readonly string[], at: number): string {
  const isSecret = /(^|[ ("'])[><#!]/.test(rules[at]!);
  const continuesSecret = /^[><]/.test(rules[at - 1] ?? '') && !/^[-+~%&(]/.test(rules[at]!);
  return isSecret || continuesSecret ? '(redacted)' : rules[at]!;
}

export class AclDeclarations implements Declared {
  readonly users: Declaration[] = [];
  readonly roles: Declaration[] = [];
  readonly #context: RuleContext;

  constructor(context: RuleContext) {
    this.#context = context;
  }

  /**
   * Takes the words after `user`. Returns why they are refused, or null. Each source may declare a user once: CONFIG
   * REWRITE repeats the users of included files and of the command line in the main file.
   */
  addUser([name = '', ...args]: readonly string[], source = ''): string | null {
    if (isDeclared(this.users, name, source)) return refusal('user', name, RULE_ERRORS.duplicateUser);
    if (hasSpaces(name)) return refusal('user', name, 'Spaces not allowed in ACL usernames');
    return this.#add('user', new User(name, this.#context), args, source);
  }

  /** As `addUser`, for the words after `role`. */
  addRole([name = '', ...args]: readonly string[], source = ''): string | null {
    if (isDeclared(this.roles, name, source)) return refusal('role', name, RULE_ERRORS.duplicateRole);
    const invalid = checkRoleName(name);
    if (invalid !== null) return refusal('role', name, invalid);
    return this.#add('role', new Role(name, this.#context), args, source);
  }

  #add(kind: Kind, subject: User | Role, args: readonly string[], source: string): string | null {
    const rules = joinSelectors(args);
    if (typeof rules === 'number') return refusal(kind, shownRule(args, rules), 'Wrong format');
    for (const [at, rule] of rules.entries()) {
      const error = subject.apply(rule);
      if (error !== null) return refusal(kind, shownRule(rules, at), RULE_ERRORS[error]);
    }
    const roles = subject instanceof User ? subject.roles : [];
    (kind === 'user' ? this.users : this.roles).push({ name: subject.name, rules, source, roles });
    return null;
  }
}

/** Returns the errors that show only once the whole configuration is read. */
export function findConflicts({ users, roles }: Declared, hasAclFile: boolean): string[] {
  if (hasAclFile && users.length > 0) {
    return [
      'Configuring Valkey with users defined in valkey.conf and at the same setting an ACL file path is invalid. ' +
        'This setup is very likely to lead to configuration errors and security holes, please define either an ACL ' +
        'file or declare users directly in your valkey.conf, but not both.',
    ];
  }
  if (hasAclFile && roles.length > 0)
    return ["'role' lines cannot be combined with 'aclfile'. Move the roles to the ACL file."];
  const known = new Set(roles.map((role) => role.name));
  const lastDeclarations = new Map(users.map((user) => [user.name, user]));
  return [...lastDeclarations.values()].flatMap((user) =>
    user.roles
      .filter((role) => !known.has(role))
      .map(
        (role) =>
          `The user '${user.name}' has the role '${role}', but that role does not exist. Declare the role, or ` +
          `change the user in ${user.source}.`,
      ),
  );
}

type Kind = 'user' | 'role';

const refusal = (kind: Kind, word: string, why: string) => `Error in ${kind} declaration '${word}': ${why}`;

const isDeclared = (list: readonly Declaration[], name: string, source: string) =>
  list.some((declaration) => declaration.name === name && declaration.source === source);
