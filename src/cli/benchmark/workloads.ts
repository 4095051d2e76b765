/**
 * The requests of each load. None adds to the data, or creates a key without a TTL. Each is answered with nil only if a key has
 * disappeared. The placeholders are those of native/addon/load/request.h.
 */
import { hash } from 'node:crypto';
import type { LoadRequest } from '../../native/benchmark.js';
import { COUNTERS, type Dataset, JOBS, LIMITER_SCRIPT, SCORES, SESSIONS, STRINGS } from './datasets.js';
import { type Load, type LoadCommand, loadsOf, nameOf, type Plan, type WorkloadName } from './options.js';

export interface Names {
  /** A random key of the dataset, and the same one again. */
  readonly key: string;
  readonly sameKey: string;
  readonly perKey: number;
  readonly ttl: string;
  /** PUBLISH or SPUBLISH, and its channel. */
  readonly publish: readonly string[];
}

interface Workload {
  readonly dataset: Dataset | null;
  /** On the channel of each thread. */
  readonly subscribers: number;
  readonly mix: (names: Names) => LoadRequest[];
}

const VALUE = '__data__';

const request = (weight: number, ...commands: string[][]): LoadRequest => ({ weight, commands });
const on = (dataset: Dataset, mix: Workload['mix']): Workload => ({ dataset, subscribers: 0, mix });
const set = ({ key, ttl }: Names): string[] => ['SET', key, VALUE, 'EX', ttl];

const WORKLOADS: Readonly<Record<LoadCommand | WorkloadName, Workload>> = {
  GET: on(STRINGS, ({ key }) => [request(1, ['GET', key])]),
  SET: on(STRINGS, (names) => [request(1, set(names))]),
  cache: on(STRINGS, (names) => [request(90, ['GET', names.key]), request(10, set(names))]),
  sessions: on(SESSIONS, ({ key, ttl }) => [
    request(80, ['HGETEX', key, 'EX', ttl, 'FIELDS', '2', 'user', 'data']),
    request(20, ['HSETEX', key, 'EX', ttl, 'FIELDS', '1', 'data', VALUE]),
  ]),
  queue: on(JOBS, ({ key, sameKey }) => [request(1, ['LPUSHX', key, VALUE], ['RPOP', sameKey])]),
  'rate-limiter': on(COUNTERS, ({ key, ttl }) => [
    request(1, ['EVALSHA', hash('sha1', LIMITER_SCRIPT), '1', key, ttl]),
  ]),
  leaderboard: on(SCORES, ({ key, perKey }) => {
    const player = `player:__rand:0-${perKey - 1}__`;
    return [
      request(50, ['ZADD', key, 'XX', 'INCR', '__rand:10-99__', player]),
      request(25, ['ZREVRANK', key, player]),
      request(25, ['ZREVRANGE', key, '0', '9', 'WITHSCORES']),
    ];
  }),
  pubsub: { dataset: null, subscribers: 4, mix: ({ publish }) => [request(1, [...publish, VALUE])] },
};

export const workloadOf = (load: Load): Workload => WORKLOADS[nameOf(load)];

export const datasetsOf = (plan: Plan): Dataset[] => [
  ...new Set(loadsOf(plan).flatMap((load) => workloadOf(load).dataset ?? [])),
];

/** The most that one thread has in any load. */
export const subscribersOf = (plan: Plan): number =>
  Math.max(...loadsOf(plan).map((load) => workloadOf(load).subscribers));
