/**
 * The default user for `acl-autosave`. It lacks the password of a CONFIG SET requirepass until CONFIG REWRITE or ACL SAVE, because a
 * restart brings back the `requirepass` of the configuration, and replicas and tools log in with that.
 *
 * The ACL SETUSER commands after that CONFIG SET are stored all or none, since a part of them may lock everyone out.
 */

import { revokesLogin } from './revocation.js';
import type { User } from './user.js';

/** The rules that change passwords or take rights away. */
const GRANTS_NO_RIGHT = /^(?:[-<>#!]|(?:off|reset\w*|nocommands|clearselectors)$)/i;

const hasLogin = (user: User): boolean => user.isOpen || (user.enabled && user.passwords.length > 0);

export class DefaultToStore {
  #user: User;
  /** Before the commands. */
  #base: User;
  /** After the commands. */
  #changed: User;
  #mayGrant = false;
  /** The rules that `user` lacks. */
  #withheld: string[] = [];

  constructor(user: User) {
    this.#user = this.#base = this.#changed = user;
  }

  get user(): User {
    return this.#user;
  }

  /**
   * Follows an ACL SETUSER, which has given `live`. Returns the rules to store, or null if the commands could give new rights to a
   * login that `live` refuses, or would leave no login. `unrestricted` has all rights.
   */
  apply(rules: readonly string[], live: User, unrestricted: User): string[] | null {
    const changed = this.#changed.clone();
    // The removal of a password that only CONFIG SET has given fails here, and is not needed.
    for (const rule of rules) changed.apply(rule);
    this.#changed = changed;
    this.#withheld.push(...rules);
    this.#mayGrant ||= !rules.every((rule) => GRANTS_NO_RIGHT.test(rule));
    if (changed.describe() === live.describe()) [this.#base, this.#mayGrant] = [changed, false];
    const hadAllRights = this.#base.withPassword('').describe() === unrestricted.describe();
    const grantsToReplaced = this.#mayGrant && !hadAllRights && revokesLogin(changed, live);
    const isWithheld = grantsToReplaced || (hasLogin(live) && !hasLogin(changed));
    this.#user = isWithheld ? this.#base : changed;
    return isWithheld ? null : this.#withheld.splice(0);
  }

  /** The rules that turn `user` into `live`. */
  rulesFor(live: User): string[] {
    if (this.#user.describe() === live.describe()) return [];
    const login = live.flags.includes('nopass') ? ['nopass'] : live.passwords.map((hash) => `#${hash}`);
    return [...this.#withheld, 'resetpass', ...login];
  }
}
