/** An ACL role: named permissions that users hold in addition to their own. It has no login and no roles. */

import { Permissions } from './permissions.js';
import type { RuleError } from './rules.js';
import type { RuleContext } from './selector.js';

/** Returns why a role cannot have this name, or null. A valid name needs no quotes in a file or a `role=` list. */
export function checkRoleName(name: string): string | null {
  if (name === '') return "Role names can't be empty";
  if (/[^!-~]/.test(name)) return 'Role names can only contain printable ASCII characters';
  if (name.includes(',')) return "Role names can't contain commas";
  if (/["'\\]/.test(name)) return "Role names can't contain quotes or backslashes";
  return null;
}

export class Role {
  readonly name: string;
  readonly permissions: Permissions;
  readonly #context: RuleContext;

  constructor(name: string, context: RuleContext, permissions: Permissions = new Permissions(context)) {
    this.name = name;
    this.#context = context;
    this.permissions = permissions;
  }

  clone(): Role {
    return new Role(this.name, this.#context, this.permissions.clone());
  }

  /** Returns why the rule cannot be applied, or null. */
  apply(rule: string): RuleError | null {
    return this.permissions.apply(rule);
  }

  /** The role's name and the rules that recreate it, separated by single spaces. */
  describe(): string {
    return [this.name, ...this.permissions.rules()].join(' ');
  }
}
