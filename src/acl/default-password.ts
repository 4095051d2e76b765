/** The default user's password has two sources: `requirepass`, and a `user default` line. This table decides between them. */

import type { User } from './user.js';

export interface PasswordSources {
  /** Where `requirepass` comes from. `container`: KVASIR_PASSWORD or a container's argument. `none`: it is empty. */
  readonly requirepass: 'none' | 'config-file' | 'argument' | 'container';
  /** Where the line is. `argument` is also an embedded server's option. */
  readonly line: 'config-file' | 'argument' | 'acl-file';
  /** How the line lets the user log in. `closed`: it is `off` or has no password, and does not list `requirepass`. */
  readonly login: 'nopass' | 'requirepass' | 'other-passwords' | 'closed';
  /** The line lists the `requirepass` of the configuration file, which an argument has replaced. */
  readonly listsFilePassword: boolean;
  /** The line's stamp is that of another `requirepass` (stamp.ts). */
  readonly isStampOutdated: boolean;
}

export function loginOf(user: User, requirepass: string): PasswordSources['login'] {
  if (user.isOpen) return 'nopass';
  if (user.hasPassword(requirepass)) return 'requirepass';
  return user.enabled && user.passwords.length > 0 ? 'other-passwords' : 'closed';
}

interface PasswordRule {
  readonly name: string;
  readonly when: (sources: PasswordSources) => boolean;
  /**
   * `line`: the user stays as the line has it. `requirepass`: that replaces the line's passwords. `file-requirepass`: the
   * user stays, and `requirepass` gets the value that it has in the configuration file. `refusal`: the server does not start.
   * `shared-users`: the server starts only if it has shared users, which replace both sources.
   */
  readonly winner: 'line' | 'requirepass' | 'file-requirepass' | 'refusal' | 'shared-users';
}

/** The first rule that applies decides. */
const RULES = [
  {
    name: 'removed-requirepass',
    when: ({ requirepass, login, isStampOutdated }) =>
      requirepass === 'none' && isStampOutdated && login === 'other-passwords',
    winner: 'line',
  },
  { name: 'no-requirepass', when: ({ requirepass }) => requirepass === 'none', winner: 'line' },
  { name: 'edited-requirepass', when: ({ isStampOutdated }) => isStampOutdated, winner: 'requirepass' },
  { name: 'listed-requirepass', when: ({ login }) => login === 'requirepass', winner: 'line' },
  { name: 'container', when: ({ requirepass }) => requirepass === 'container', winner: 'requirepass' },
  {
    name: 'nopass-in-acl-file',
    when: ({ line, login }) => login === 'nopass' && line === 'acl-file',
    winner: 'requirepass',
  },
  // Valkey's CONFIG REWRITE writes such a line on a server without a password.
  { name: 'nopass-in-configuration', when: ({ login }) => login === 'nopass', winner: 'refusal' },
  // An edit of `requirepass` must not leave the former password valid. An argument may just be older than the file.
  {
    name: 'two-passwords-in-configuration',
    when: ({ requirepass, line, login }) =>
      requirepass === 'config-file' && line === 'config-file' && login === 'other-passwords',
    winner: 'shared-users',
  },
  // CONFIG REWRITE cannot change an argument. Replicas and the bus need the new password, of which the line has only the hash.
  {
    name: 'outdated-argument',
    when: ({ listsFilePassword }) => listsFilePassword,
    winner: 'file-requirepass',
  },
  { name: 'overridden-requirepass', when: () => true, winner: 'line' },
] as const satisfies readonly PasswordRule[];

export type PasswordDecision = (typeof RULES)[number];

export function resolveDefaultPassword(sources: PasswordSources): PasswordDecision {
  return RULES.find(({ when }) => when(sources))!;
}
