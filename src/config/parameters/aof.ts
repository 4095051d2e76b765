import { bool, choice, DENY_LOADING, IMMUTABLE, INT_MAX, INT64_MAX, int, MB, text } from '../parameter.js';
import { fileName } from '../validate.js';

const fsyncPolicies = ['everysec', 'always', 'no'] as const;

export const aof = [
  bool('appendonly', false, {
    description:
      'Log every write to the AOF, in place of the journal. Unless it is given, a server with save points has an AOF in a group, in durable mode, and with `backup-to` or `appendfsync always`.',
    flags: DENY_LOADING,
  }),
  choice('appendfsync', fsyncPolicies, 'everysec', { description: 'When the log is synced to disk.' }),
  text('appenddirname', 'appendonlydir', {
    description: 'Folder of the AOF, within `dir`.',
    flags: IMMUTABLE,
    valid: fileName('appenddirname', 'dirname'),
  }),
  text('appendfilename', 'appendonly.aof', {
    description:
      'Prefix of its files. An AOF that was not asked for is named after `dbfilename`, unless that is `dump.rdb`.',
    flags: IMMUTABLE,
    valid: fileName('appendfilename', 'filename'),
  }),
  int('auto-aof-rewrite-percentage', 0, INT_MAX, 100, {
    description: 'Growth that starts a rewrite; 0 for never.',
  }),
  int('auto-aof-rewrite-min-size', 0, INT64_MAX, 64 * MB, {
    description: 'Smallest AOF that is rewritten automatically.',
    unit: 'memory',
  }),
  bool('aof-use-rdb-preamble', true, { description: 'Write the base file as RDB instead of commands.' }),
  bool('aof-load-truncated', true, {
    description: 'Start even if the last command is incomplete, or the AOF ends in zeros.',
  }),
  bool('aof-timestamp-enabled', false, {
    description: 'Write timestamps, for `check-aof --truncate-to-timestamp`.',
  }),
  bool('aof-rewrite-incremental-fsync', true, {
    description: 'Sync the base file while it is being written.',
  }),
  bool('no-appendfsync-on-rewrite', false, {
    description: 'Skip syncs during a save or rewrite.',
    variable: 'engine.aof.no_appendfsync_on_rewrite',
  }),
] as const;
