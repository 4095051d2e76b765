/**
 * Parameters that are accepted so that Valkey's configuration files load, with the reason why each has no effect.
 * The log notice, docs/reference/compatibility.md and test/unit/config/parameters-read.test.ts derive from this list.
 */
import type { ParameterName } from './parameters.js';

export const NOT_APPLICABLE_PARAMETERS: readonly { names: readonly ParameterName[]; reason: string }[] = [
  { names: ['crash-memcheck-enabled'], reason: 'The crash report does not test memory. Use --test-memory.' },
  { names: ['debug-context'], reason: 'The crash report does not list the configuration.' },
  { names: ['enable-debug-assert'], reason: 'Kvasir has no assertions that can be enabled at run time.' },
  {
    names: ['forkless-infrastructure-enabled', 'forkless-policy'],
    reason: 'Kvasir never forks for a save or a full sync.',
  },
  {
    names: ['ignore-warnings'],
    reason: 'The only warning that it can name is about fork, which Kvasir does not use.',
  },
  { names: ['io-uring'], reason: 'Kvasir always uses epoll.' },
  { names: ['jemalloc-bg-thread'], reason: 'Kvasir does not use jemalloc.' },
  {
    names: ['priority-preemptive-poll-interval-us'],
    reason: 'Kvasir does not interrupt a loop iteration to serve some connections first.',
  },
  {
    names: ['rdma-bind', 'rdma-completion-vector', 'rdma-port', 'rdma-rx-size'],
    reason: 'Kvasir does not support RDMA.',
  },
  {
    names: ['repl-compression'],
    reason: 'Kvasir does not offer compression on replication links, so Valkey 9.2 uses none with it.',
  },
  { names: ['use-exit-on-panic'], reason: 'A crash always ends the process with a signal.' },
];

const NAMES = new Set<string>(NOT_APPLICABLE_PARAMETERS.flatMap(({ names }) => names));

/** Returns a log line for each of the named parameters that has no effect. */
export function notApplicableNotices(given: readonly string[]): string[] {
  if (!given.some((name) => NAMES.has(name))) return [];
  return NOT_APPLICABLE_PARAMETERS.flatMap(({ names, reason }) =>
    names
      .filter((name) => given.includes(name))
      .map((name) => `The parameter '${name}' has no effect. ${reason}`),
  );
}
