import { bool, choice, HIDDEN, IMMUTABLE, INT_MAX, INT64_MAX, int, MB, special, text } from '../parameter.js';
import * as s from '../special.js';

const syslogFacilities = [
  'user',
  'local0',
  'local1',
  'local2',
  'local3',
  'local4',
  'local5',
  'local6',
  'local7',
] as const;
const logLevels = ['debug', 'verbose', 'notice', 'warning', 'nothing'] as const;
const logFormats = ['legacy', 'logfmt', 'json'] as const;
const logTimestamps = ['legacy', 'iso8601', 'milliseconds'] as const;

export const monitoring = [
  text('logfile', '', { description: 'Log file; empty for standard output.', flags: IMMUTABLE }),
  choice('loglevel', logLevels, 'notice', { description: 'Least severe level logged.' }),
  choice('log-format', logFormats, 'legacy', { description: 'Layout of log lines.' }),
  choice('log-timestamp-format', logTimestamps, 'legacy', { description: 'Layout of their times.' }),
  bool('syslog-enabled', false, { description: 'Also log to syslog.', flags: IMMUTABLE }),
  text('syslog-ident', 'valkey', { description: 'Program name in syslog.', flags: IMMUTABLE }),
  choice('syslog-facility', syslogFacilities, 'local0', {
    description: 'Facility in syslog.',
    flags: IMMUTABLE,
  }),
  bool('always-show-logo', false, {
    description: 'Print the banner even without a terminal.',
    flags: IMMUTABLE,
  }),
  bool('crash-log-enabled', true, { description: 'Log a report on a crash.' }),
  int('watchdog-period', 0, INT_MAX, 0, {
    description: 'Milliseconds of stall that log a stack trace; 0 for none.',
    flags: HIDDEN,
  }),
  int('commandlog-execution-slower-than', -1, INT64_MAX, 10000, {
    description: 'Microseconds from which a command is logged; -1 for none.',
    alias: 'slowlog-log-slower-than',
    variable: 'core.settings.commandlog_execution_slower_than_us',
  }),
  int('commandlog-request-larger-than', -1, INT64_MAX, MB, {
    description: 'Bytes from which a request is logged; -1 for none.',
    unit: 'memory-or-negative',
    variable: 'core.settings.commandlog_request_larger_than',
  }),
  int('commandlog-reply-larger-than', -1, INT64_MAX, MB, {
    description: 'Bytes from which a reply is logged; -1 for none.',
    unit: 'memory-or-negative',
    variable: 'core.settings.commandlog_reply_larger_than',
  }),
  int('commandlog-slow-execution-max-len', 0, INT64_MAX, 128, {
    description: 'Slow commands kept.',
    alias: 'slowlog-max-len',
    unsigned: true,
    variable: 'core.settings.commandlog_slow_max_len',
  }),
  int('commandlog-large-request-max-len', 0, INT64_MAX, 128, {
    description: 'Large requests kept.',
    unsigned: true,
    variable: 'core.settings.commandlog_large_request_max_len',
  }),
  int('commandlog-large-reply-max-len', 0, INT64_MAX, 128, {
    description: 'Large replies kept.',
    unsigned: true,
    variable: 'core.settings.commandlog_large_reply_max_len',
  }),
  int('hotkeys-top-k', 0, 1000, 0, {
    description: 'Keys that [hot key detection](tuning.md#hot-keys) tracks; 0 turns it off.',
  }),
  int('hotkeys-sampling-percentage', 1, 100, 1, { description: 'Share of commands whose keys it counts.' }),
  int('hotkeys-window-seconds', 1, 300, 1, { description: 'Length of the window that it reports.' }),
  int('latency-monitor-threshold', 0, INT64_MAX, 0, {
    description: 'Milliseconds from which LATENCY records a spike; 0 for none.',
  }),
  bool('latency-tracking', true, {
    description: 'Keep a latency histogram per command.',
    variable: 'core.settings.latency_tracking',
  }),
  special('latency-tracking-info-percentiles', s.percentiles, { description: 'Percentiles shown by INFO.' }),
  special('notify-keyspace-events', s.keyspaceEvents, {
    description:
      'Classes of key events to publish, such as `KEA`. `S`, `T`, `I` and `V` name the fields of hashes.',
  }),
] as const;
