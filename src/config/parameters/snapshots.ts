import {
  bool,
  choice,
  DENY_LOADING,
  IMMUTABLE,
  INT64_MAX,
  int,
  MB,
  PROTECTED,
  special,
  text,
} from '../parameter.js';
import * as s from '../special.js';
import { fileName } from '../validate.js';

const rdbCompressions = ['no', 'yes', 'lzf', 'lz4', 'zstd'] as const;
const rdbVersionChecks = ['strict', 'relaxed'] as const;

export const snapshots = [
  special('save', s.save, {
    description: 'Pairs of seconds and changes; a snapshot starts when both are reached. Empty for none.',
  }),
  bool('journal', true, {
    description:
      'With save points and without an AOF, keep a journal of the writes since the last snapshot, so that a crash loses none.',
    origin: 'kvasir',
    flags: DENY_LOADING,
  }),
  text('dbfilename', 'dump.rdb', {
    description: 'Name of the RDB file.',
    flags: PROTECTED,
    valid: fileName('dbfilename', 'filename'),
  }),
  int('snapshot-memory-limit', MB, INT64_MAX, 32 * MB, {
    description: 'Memory that all running snapshots may hold before they spill to `dir`.',
    origin: 'kvasir',
    unit: 'memory',
  }),
  choice('rdbcompression', rdbCompressions, 'yes', {
    description:
      'Compress strings with LZF. `lzf`, `lz4` and `zstd` act as `yes`, so that Valkey 9.1 can read the files.',
  }),
  bool('rdbchecksum', true, {
    description: 'Write and verify a CRC-64.',
    flags: IMMUTABLE,
    variable: 'core.settings.rdb_checksum',
  }),
  choice('rdb-version-check', rdbVersionChecks, 'strict', {
    description: 'With `relaxed`, try to load unknown RDB versions.',
  }),
  bool('rdb-save-incremental-fsync', true, { description: 'Sync the file while it is being written.' }),
  bool('rdb-del-sync-files', false, { description: 'Delete the files of full syncs if persistence is off.' }),
  bool('stop-writes-on-bgsave-error', true, { description: 'Refuse writes after a failed save.' }),
] as const;
