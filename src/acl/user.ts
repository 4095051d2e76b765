/** An ACL user: whether it may log in and how, its own permissions and the names of its roles. */

import { createHash } from 'node:crypto';
import { asciiLower, cString } from '../base/bytes.js';
import type { CompiledUser } from '../native/acl.js';
import { Permissions } from './permissions.js';
import { checkRoleName, type Role } from './role.js';
import type { RuleError } from './rules.js';
import type { RuleContext, Selector } from './selector.js';

/** The user of new connections. */
export const DEFAULT_USER = 'default';

/** Passwords are stored and shown as SHA-256 in hexadecimal. */
export function hashPassword(password: string): string {
  return createHash('sha256').update(password, 'latin1').digest('hex');
}

export class User {
  readonly name: string;
  readonly #context: RuleContext;
  #enabled = false;
  /** Any password is accepted. */
  #nopass = false;
  #passwords = new Set<string>();
  #permissions: Permissions;
  #roles: readonly string[] = [];
  /** The result of describe(), which `acl-autosave` needs of every user at each change of one. */
  #description: string | null = null;

  constructor(name: string, context: RuleContext, permissions: Permissions = new Permissions(context)) {
    this.name = name;
    this.#context = context;
    this.#permissions = permissions;
  }

  /** The default user before any configuration: it has all permissions. */
  static standard(context: RuleContext): User {
    const user = new User(DEFAULT_USER, context);
    for (const rule of ['on', 'nopass', '+@all', '~*', '&*']) user.apply(rule);
    return user;
  }

  clone(): User {
    const copy = new User(this.name, this.#context, this.#permissions.clone());
    copy.#enabled = this.#enabled;
    copy.#nopass = this.#nopass;
    copy.#passwords = new Set(this.#passwords);
    copy.#roles = this.#roles;
    return copy;
  }

  /** A copy with only this password, or with `nopass` if it is empty. */
  withPassword(password: string): User {
    const copy = this.clone();
    copy.apply('resetpass');
    copy.apply(password === '' ? 'nopass' : `>${password}`);
    return copy;
  }

  /** Returns why the rule cannot be applied, or null. Whether a role exists is left to `missingRole`. */
  apply(rule: string): RuleError | null {
    this.#description = null;
    switch (asciiLower(cString(rule))) {
      case 'on':
      case 'off':
        this.#enabled = asciiLower(cString(rule)) === 'on';
        return null;
      case 'nopass':
      case 'resetpass':
        this.#nopass = asciiLower(cString(rule)) === 'nopass';
        this.#passwords.clear();
        return null;
      case 'sanitize-payload':
      case 'skip-sanitize-payload':
        // Payloads are always checked. These rules are accepted because files of older versions contain them.
        return null;
      case 'resetroles':
        this.#roles = [];
        return null;
      case 'reset':
        this.#reset();
        return null;
    }
    if (/^[>#<!]/.test(rule)) return this.#password(rule);
    if (/^role=/i.test(rule)) return this.#setRoles(rule.slice('role='.length).split(','));
    return this.#permissions.apply(rule);
  }

  #reset(): void {
    this.#enabled = this.#nopass = false;
    this.#passwords = new Set();
    this.#permissions = new Permissions(this.#context);
    this.#roles = [];
  }

  #setRoles(names: readonly string[]): RuleError | null {
    if (names.includes('')) return 'syntax';
    if (names.some((name) => checkRoleName(name) !== null)) return 'noSuchRole';
    this.#roles = [...new Set(names)];
    return null;
  }

  /** `>` adds a password and `<` removes one; `#` and `!` do the same by its hash. */
  #password(rule: string): RuleError | null {
    const plain = rule.startsWith('>') || rule.startsWith('<');
    const hash = plain ? hashPassword(rule.slice(1)) : rule.slice(1);
    if (!/^[0-9a-f]{64}$/.test(hash)) return 'badHash';
    if (rule.startsWith('<') || rule.startsWith('!'))
      return this.#passwords.delete(hash) ? null : 'noSuchPassword';
    this.#passwords.add(hash);
    this.#nopass = false;
    return null;
  }

  /** Whether this is one of the user's passwords. False for `nopass`. */
  hasPassword(password: string): boolean {
    return this.#passwords.has(hashPassword(password));
  }

  get enabled(): boolean {
    return this.#enabled;
  }

  /** Whether anyone can log in as this user. */
  get isOpen(): boolean {
    return this.#enabled && this.#nopass;
  }

  get flags(): string[] {
    return [this.#enabled ? 'on' : 'off', ...(this.#nopass ? ['nopass'] : [])];
  }

  get passwords(): string[] {
    return [...this.#passwords];
  }

  /** The user's own permissions, without those of its roles. */
  get permissions(): Permissions {
    return this.#permissions;
  }

  get roles(): readonly string[] {
    return this.#roles;
  }

  /** The first of the user's roles that is not among `roles`. */
  missingRole(roles: ReadonlyMap<string, Role>): string | undefined {
    return this.#roles.find((name) => !roles.has(name));
  }

  /** The user's name and the rules that recreate it, separated by single spaces. */
  describe(): string {
    if (this.#description !== null) return this.#description;
    const passwords = this.passwords.map((hash) => `#${hash}`);
    // Omit an empty `role=`, so that servers that do not support roles can read the line.
    const roles = this.#roles.length === 0 ? [] : [`role=${this.#roles.join(',')}`];
    this.#description = [this.name, ...this.flags, ...passwords, ...this.#permissions.rules(), ...roles].join(
      ' ',
    );
    return this.#description;
  }

  /** The user's own selectors, then those of its roles, which must all be in `roles`. */
  allSelectors(roles: ReadonlyMap<string, Role>): Selector[] {
    const held = this.#roles.map((name) => roles.get(name)!.permissions);
    return [this.#permissions, ...held].flatMap(({ root, selectors }) => [root, ...selectors]);
  }

  compile(roles: ReadonlyMap<string, Role> = new Map()): CompiledUser {
    return {
      name: this.name,
      enabled: this.#enabled,
      nopass: this.#nopass,
      passwords: this.passwords,
      selectors: this.allSelectors(roles).map((selector) => selector.compile()),
    };
  }
}
