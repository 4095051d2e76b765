import { INT_MAX, INT64_MAX, int, PROTECTED, SENSITIVE, text } from '../parameter.js';
import { backupDestination } from '../validate.js';

export const backup = [
  // Sensitive, so that a URL that is refused for its credentials is not logged.
  text('backup-to', null, {
    description: 'Directory or `s3://bucket/prefix` for the [backup](../guides/backup.md).',
    origin: 'kvasir',
    flags: PROTECTED | SENSITIVE,
    valid: backupDestination,
  }),
  int('backup-retention', 0, INT_MAX, 604_800, {
    description: 'Seconds for which a time stays restorable; 0 deletes nothing.',
    origin: 'kvasir',
    flags: PROTECTED,
  }),
  int('backup-upload-interval-ms', 100, 3_600_000, 4000, {
    description: 'With an AOF: time between uploads of new writes.',
    origin: 'kvasir',
  }),
  int('backup-base-interval', 1, INT_MAX, 86_400, {
    description: 'With an AOF: longest time between full copies, in seconds.',
    origin: 'kvasir',
  }),
  int('backup-snapshot-interval', 1, INT_MAX, 3600, {
    description: 'Without an AOF: seconds between snapshots.',
    origin: 'kvasir',
  }),
  int('backup-disk-limit', 0, INT64_MAX, 0, {
    description:
      'Size of replaced AOF files that may wait for the store; 0 for four times the rewritten AOF, and at least 1 GB.',
    origin: 'kvasir',
    unit: 'memory',
  }),
] as const;
