/** An ACL user: whether it may log in and how, and its selectors. */

import { createHash } from 'node:crypto';
import { asciiLower, cString } from '../base/bytes.js';
import { quote, quoteIfNeeded, splitWords } from '../config/quoting.js';
import type { CompiledUser } from '../native/acl.js';
import type { RuleError } from './rules.js';
import { type RuleContext, Selector } from './selector.js';

/** The user of new connections. */
export const DEFAULT_USER = 'default';

/** As passwords are kept and shown: SHA-256 in hexadecimal. */
function hashPassword(password: string): string {
  return createHash('sha256').update(password, 'latin1').digest('hex');
}

/** The inside of a selector is split like a configuration line, and a word that ends with `)` closes it. */
function quoteInSelector(rule: string): string {
  return rule.endsWith(')') ? quote(rule) : quoteIfNeeded(rule);
}

export class User {
  readonly name: string;
  readonly #context: RuleContext;
  #enabled = false;
  /** Any password is right. */
  #nopass = false;
  #passwords = new Set<string>();
  #root: Selector;
  #selectors: Selector[] = [];

  constructor(name: string, context: RuleContext, root: Selector = new Selector(context)) {
    this.name = name;
    this.#context = context;
    this.#root = root;
  }

  /** The default user as it is before anything is said of it: it may do everything. */
  static standard(context: RuleContext): User {
    const user = new User(DEFAULT_USER, context);
    for (const rule of ['on', 'nopass', '+@all', '~*', '&*']) user.apply(rule);
    return user;
  }

  clone(): User {
    const copy = new User(this.name, this.#context, this.#root.clone());
    copy.#enabled = this.#enabled;
    copy.#nopass = this.#nopass;
    copy.#passwords = new Set(this.#passwords);
    copy.#selectors = this.#selectors.map((selector) => selector.clone());
    return copy;
  }

  /** Returns why the rule cannot be applied, or null. */
  apply(rule: string): RuleError | null {
    if (rule === '') return null;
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
        // Payloads are always checked; the words are in files of older versions.
        return null;
      case 'clearselectors':
        this.#selectors = [];
        return null;
      case 'reset':
        this.#reset();
        return null;
    }
    if (/^[>#<!]/.test(rule)) return this.#password(rule);
    if (rule.startsWith('(') && rule.endsWith(')')) return this.#addSelector(rule.slice(1, -1));
    return this.#root.apply(rule);
  }

  #reset(): void {
    const fresh = new User(this.name, this.#context);
    this.#enabled = this.#nopass = false;
    this.#passwords = fresh.#passwords;
    this.#root = fresh.#root;
    this.#selectors = [];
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

  #addSelector(rules: string): RuleError | null {
    const selector = new Selector(this.#context);
    // A quote that is not closed makes an empty selector, as in Valkey.
    for (const rule of splitWords(rules) ?? []) {
      const error = selector.apply(rule);
      if (error !== null) return error;
    }
    this.#selectors.push(selector);
    return null;
  }

  /** Whether this is one of the user's passwords. False for `nopass`. */
  hasPassword(password: string): boolean {
    return this.#passwords.has(hashPassword(password));
  }

  get enabled(): boolean {
    return this.#enabled;
  }

  get flags(): string[] {
    return [this.#enabled ? 'on' : 'off', ...(this.#nopass ? ['nopass'] : [])];
  }

  get passwords(): string[] {
    return [...this.#passwords];
  }

  get root(): Selector {
    return this.#root;
  }

  /** Those in parentheses. */
  get selectors(): readonly Selector[] {
    return this.#selectors;
  }

  /** The name and the rules that turn a new user into this one, separated by single spaces. */
  describe(): string {
    const passwords = this.passwords.map((hash) => `#${hash}`);
    const selectors = this.#selectors.map(
      (selector) => `(${selector.rules().map(quoteInSelector).join(' ')})`,
    );
    return [this.name, ...this.flags, ...passwords, ...this.#root.rules(), ...selectors].join(' ');
  }

  compile(): CompiledUser {
    return {
      name: this.name,
      enabled: this.#enabled,
      nopass: this.#nopass,
      passwords: this.passwords,
      selectors: [this.#root, ...this.#selectors].map((selector) => selector.compile()),
    };
  }
}
