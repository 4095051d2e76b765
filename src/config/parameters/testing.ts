import { bool, HIDDEN, IMMUTABLE, INT_MAX, INT_MIN, INT64_MAX, int, MB } from '../parameter.js';

export const testing = [
  bool('aof-disable-auto-gc', false, { description: 'Keep superseded AOF files.', flags: HIDDEN }),
  // Valkey has client-default-resp only where it is built to log requests (LOG_REQ_RES); its test suite sets
  // it for --force-resp3.
  int('client-default-resp', 2, 3, 2, {
    description: 'Protocol of new connections.',
    flags: IMMUTABLE | HIDDEN,
    unsigned: true,
    variable: 'core.settings.client_default_resp',
  }),
  int('cluster-message-gossip-perc', 1, 100, 10, {
    description: 'Percentage of nodes that a ping mentions at random.',
    flags: HIDDEN,
  }),
  int('cluster-ping-interval', 0, INT64_MAX, 0, {
    description: 'Milliseconds between pings; 0 for half the node timeout.',
    flags: HIDDEN,
  }),
  bool('io-threads-always-active', false, {
    description: 'Use I/O threads even under light load.',
    flags: HIDDEN,
    variable: 'core.settings.io_threads_always_active',
  }),
  int('key-load-delay', INT_MIN, INT_MAX, 0, {
    description: 'Microseconds of delay per key loaded.',
    flags: HIDDEN,
    variable: 'core.settings.load_pace.key_delay_us',
  }),
  bool('debug-force-defrag', false, {
    description: 'Defragment continuously, and move data out of dense slabs too.',
    origin: 'kvasir',
    variable: 'engine.defrag.scan.relocator.force',
  }),
  int('rdb-key-save-delay', INT_MIN, INT_MAX, 0, {
    description: 'Microseconds of delay per key saved.',
    flags: HIDDEN,
    variable: 'core.settings.rdb_key_save_delay_us',
  }),
  int('loading-process-events-interval-bytes', 1024, INT_MAX, 2 * MB, {
    description: 'Bytes loaded between chances to answer clients.',
    flags: HIDDEN,
    variable: 'core.settings.load_pace.event_bytes',
  }),
] as const;
