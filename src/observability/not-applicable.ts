/**
 * Fields that keep Valkey's name although Kvasir has nothing to measure for them.
 * docs/reference/compatibility.md and test/interop/moving-statistics.test.ts derive from this list.
 */
import type { InfoField } from '../base/info-field.js';

const NO_REPLY_BUFFER = 'Clients share one reply buffer. See `obl` and `omem` for unsent replies.';
const NO_MUZZY_PAGES = 'This page state exists only in jemalloc.';

export const NOT_APPLICABLE_FIELDS = [
  { reply: 'INFO', names: ['allocator_muzzy'], reason: NO_MUZZY_PAGES },
  { reply: 'INFO', names: ['current_cow_size_age'], reason: '`current_cow_size` is always up to date.' },
  {
    reply: 'INFO',
    names: ['io_threaded_accept_processed', 'io_threaded_freed_objects'],
    reason: 'I/O threads do not do this work.',
  },
  {
    reply: 'INFO',
    names: ['io_threaded_poll_processed', 'io_threaded_reads_pending', 'io_threaded_writes_pending'],
    reason: 'I/O threads wait for their own sockets instead of taking these jobs from a shared queue.',
  },
  {
    reply: 'INFO',
    names: ['module_fork_in_progress', 'module_fork_last_cow_size'],
    reason: 'There are no modules.',
  },
  { reply: 'INFO', names: ['reply_buffer_expands', 'reply_buffer_shrinks'], reason: NO_REPLY_BUFFER },
  {
    reply: 'INFO',
    names: ['used_cpu_sys_children', 'used_cpu_user_children'],
    reason: 'Snapshots run in the server process, and count in `used_cpu_sys` and `used_cpu_user`.',
  },
  { reply: 'MEMORY STATS', names: ['allocator.muzzy'], reason: NO_MUZZY_PAGES },
  { reply: 'CLIENT LIST', names: ['rbp', 'rbs'], reason: NO_REPLY_BUFFER },
  { reply: 'DEBUG OBJECT', names: ['refcount'], reason: 'It is always 1.' },
] as const;

/** A field that is always 0. It compiles only for a listed name. */
export function notApplicable(name: (typeof NOT_APPLICABLE_FIELDS)[number]['names'][number]): InfoField {
  return [name, 0];
}
