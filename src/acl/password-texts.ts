/** What the log and a refused start say about the default user's password. */

import type { PasswordDecision } from './default-password.js';

const NO_EFFECT =
  "WARNING: requirepass has no effect, because a 'user default' line overrides it. Remove that line, or put the password into it.";

export const PASSWORD_LOG: Partial<
  Record<PasswordDecision['name'], readonly ['notice' | 'warning', string]>
> = {
  'removed-requirepass': [
    'warning',
    'WARNING: requirepass was removed, but the ACL file keeps the password. To have none, send ACL SETUSER default nopass.',
  ],
  'edited-requirepass': [
    'notice',
    "requirepass has changed, and replaces the passwords of the 'user default' line.",
  ],
  container: ['notice', "The container's password replaces those of the 'user default' line."],
  'nopass-in-acl-file': [
    'warning',
    "WARNING: requirepass replaces the nopass of the ACL file's 'user default' line.",
  ],
  'outdated-argument': [
    'warning',
    'WARNING: The requirepass argument has no effect, because CONFIG REWRITE has stored another password. Update the argument.',
  ],
  'two-passwords-in-configuration': ['warning', NO_EFFECT],
  'overridden-requirepass': ['warning', NO_EFFECT],
};

export const NOPASS_CONFLICT =
  "A 'user default' line has nopass, so requirepass would have no effect. Remove that line, or replace its nopass with the password.";

export const passwordConflict = (file: string) =>
  `requirepass would have no effect, because the 'user default' line in ${file} has other passwords. ` +
  'Remove requirepass if those are valid. Otherwise replace them with its password, or remove the line.';

export const DEFAULT_NOT_STORED =
  'acl-autosave does not store this change of the default user, or any other since CONFIG SET requirepass, because they do not fit the login that a restart would bring back. Run CONFIG REWRITE to keep them and the password.';
