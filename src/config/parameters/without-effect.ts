import { bool, choice, DEBUG, HIDDEN, IMMUTABLE, INT_MAX, int, KB, MB, special, text } from '../parameter.js';
import * as s from '../special.js';

const forklessPolicies = ['require-fork', 'prefer-forkless'] as const;
const replCompressions = ['no', 'yes', 'lz4', 'zstd'] as const;

/** Accepted so that existing configuration files load. Each description says why the parameter has no effect. */
export const withoutEffect = [
  bool('crash-memcheck-enabled', true, {
    description: 'The crash report does not test memory. Use --test-memory.',
  }),
  text('debug-context', '', {
    description: 'The crash report does not list the configuration.',
    flags: DEBUG | HIDDEN,
  }),
  bool('enable-debug-assert', false, {
    description: 'Kvasir has no assertions that can be enabled at run time.',
    flags: IMMUTABLE | HIDDEN,
  }),
  bool('forkless-infrastructure-enabled', false, {
    description: 'Kvasir never forks for a save or a full sync.',
    flags: IMMUTABLE | HIDDEN,
  }),
  choice('forkless-policy', forklessPolicies, 'require-fork', {
    description: 'Kvasir never forks for a save or a full sync.',
    flags: HIDDEN,
  }),
  int('ts-num-threads', 1, 16, 3, {
    description: 'Kvasir does not query time series across shards.',
    origin: 'module',
    flags: IMMUTABLE,
  }),
  text('ignore-warnings', '', {
    description: 'The only warning that it can name is about fork, which Kvasir does not use.',
  }),
  bool('io-uring', true, { description: 'Kvasir always uses epoll.', origin: 'kvasir' }),
  bool('jemalloc-bg-thread', true, { description: 'Kvasir does not use jemalloc.' }),
  int('priority-preemptive-poll-interval-us', 0, INT_MAX, 2000, {
    description: 'Kvasir does not interrupt a loop iteration to serve some connections first.',
  }),
  special('rdma-bind', s.rdmaBind, { description: 'Kvasir does not support RDMA.' }),
  int('rdma-completion-vector', -1, 1024, -1, {
    description: 'Kvasir does not support RDMA.',
    flags: IMMUTABLE,
  }),
  int('rdma-port', 0, 65535, 0, { description: 'Kvasir does not support RDMA.' }),
  int('rdma-rx-size', 64 * KB, 16 * MB, MB, {
    description: 'Kvasir does not support RDMA.',
    flags: IMMUTABLE,
  }),
  choice('repl-compression', replCompressions, 'no', {
    description: 'Kvasir does not offer compression on replication links, so Valkey 9.2 uses none with it.',
    flags: HIDDEN,
  }),
  bool('use-exit-on-panic', false, {
    description: 'A crash always ends the process with a signal.',
    flags: HIDDEN,
  }),
] as const;
