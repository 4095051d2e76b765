import { bool, bytes, choice, IMMUTABLE, INT64_MAX, int, SENSITIVE, text, VOLATILE } from '../parameter.js';

const pubsubDefaults = ['allchannels', 'resetchannels'] as const;
const protectedActions = ['no', 'yes', 'local'] as const;

export const security = [
  bool('protected-mode', true, {
    description: 'Refuse remote clients while the default user has no password.',
    variable: 'core.settings.protected_mode',
  }),
  bytes('requirepass', null, { description: 'Password of the default user.', flags: SENSITIVE | VOLATILE }),
  text('aclfile', '', {
    description: 'File of users, for start-up, ACL LOAD and ACL SAVE.',
    flags: IMMUTABLE,
  }),
  bool('acl-autosave', true, {
    description:
      'Write each [change of users](../guides/security.md#saving-and-changing-users) to `aclfile` before its reply.',
    origin: 'kvasir',
  }),
  choice('acl-pubsub-default', pubsubDefaults, 'resetchannels', {
    description: 'Channels that a new user may use.',
  }),
  bool('acl-select-database', false, {
    description: 'At login, select the database of a user who may use only one.',
    variable: 'core.settings.acl_select_database',
    origin: 'kvasir',
  }),
  int('acllog-max-len', 0, INT64_MAX, 128, { description: 'Entries kept in ACL LOG.', unsigned: true }),
  choice('enable-debug-command', protectedActions, 'no', { description: 'Allow DEBUG.', flags: IMMUTABLE }),
  choice('enable-module-command', protectedActions, 'no', {
    description: 'Allow MODULE LOAD and UNLOAD, which fail in any case.',
    flags: IMMUTABLE,
  }),
  choice('enable-protected-configs', protectedActions, 'no', {
    description: 'Allow CONFIG SET of protected parameters.',
    flags: IMMUTABLE,
  }),
  bool('hide-user-data-from-log', true, {
    description: 'Keep keys and arguments out of the log.',
    variable: 'core.settings.hide_user_data_from_log',
  }),
] as const;
