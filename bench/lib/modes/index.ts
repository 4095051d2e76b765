/** The benchmark modes, which run instead of the scenarios. Each has its own results page. */

import { wholeSeconds } from '../load/valkey-benchmark.js';
import type { Flags, ModeSettings, Settings } from '../options.js';
import { allowedCores } from '../servers/host.js';
import { requireBenchmark, secondPeer } from '../servers/programs.js';
import { accessBench } from './access.js';
import { backupBench } from './backup.js';
import { cliffsBench } from './cliffs/main.js';
import { THRESHOLDS } from './cliffs/thresholds.js';
import { clusterBench } from './cluster.js';
import { compressionBench } from './compression/main.js';
import { costsBench } from './costs/main.js';
import { sweepBench } from './costs/sweep.js';
import { databasePortsBench } from './database-ports/main.js';
import { deletionBench } from './deletion.js';
import { embeddedBench } from './embedded/main.js';
import { ROWS as EMBEDDED_ROWS } from './embedded/rows.js';
import { featuresBench } from './features/main.js';
import { failoverBench } from './group/failover.js';
import { groupBench } from './group/main.js';
import { jsonBench } from './json.js';
import { memoryBench } from './memory.js';
import { handoverBench, migrationBench } from './migration/main.js';
import { missesBench } from './misses/main.js';
import { DISTURBANCES, pressureBench } from './pressure/main.js';
import { SMALL_HOST_ROWS } from './pressure/small-host/rows.js';
import { restBench } from './rest.js';
import { durableScaleBench } from './scale/durable-cluster.js';
import { gossipBench } from './scale/gossip.js';
import { peersBench } from './scale/peers.js';
import { processesBench } from './scale/real-cluster.js';
import { searchBench } from './search/main.js';
import { stallsBench } from './stalls.js';
import { startBench } from './start.js';
import { FLOODS, tenantsBench } from './tenants.js';
import { testKitBench } from './test-kit/main.js';
import { threadsBench } from './threads.js';
import { planCores } from './threads-curve.js';
import { tierBench } from './tier/main.js';
import { toolsBench } from './tools.js';
import { transferBench } from './transfer.js';
import { TYPE_WORKLOADS, typesBench } from './types/main.js';

export interface Mode {
  /** For --help. */
  readonly measures: string;
  /** Its own defaults of --rounds, --seconds and --warmup. */
  readonly times?: { readonly rounds: number; readonly seconds: number; readonly warmup?: number };
  run(settings: ModeSettings, flags: Flags): Promise<void>;
  /** The estimated time to measure all rows against one peer, including the set-up. */
  seconds(settings: Settings): number;
}

/** The flags and the help derive from these rows. */
export const MODES = {
  features: {
    measures: 'prefetch, zero-copy replies, SIMD and Multipath TCP on and off',
    run: featuresBench,
    seconds: (s) => 32 + s.rounds * (66 + 30 * (s.seconds + s.warmup)),
  },
  threads: {
    measures: "requests a second and the main thread's busy time by io-threads, on all cores",
    run: threadsBench,
    seconds: (s) =>
      planCores(s.loadCore, [...allowedCores()].slice(2)).counts.length *
      (8 + s.rounds * 4 * (s.seconds + s.warmup)),
  },
  migration: {
    measures: 'slot migration under load',
    run: migrationBench,
    seconds: (s) => 100 + s.rounds * 130 + s.tries * 43 + Math.min(s.tries, 5) * 60,
  },
  handover: {
    measures: "the writers' longest pause while a million keys move",
    run: handoverBench,
    seconds: (s) => 10 + s.tries * 12,
  },
  cluster: {
    measures: 'cluster mode',
    run: (s) => clusterBench(s, requireBenchmark(s)),
    seconds: (s) => 50 + s.rounds * 34 * wholeSeconds(s.seconds),
  },
  peers: {
    measures: 'elections for one real node among 1,999 mock peers',
    run: peersBench,
    seconds: (s) => s.rounds * 15,
  },
  gossip: {
    measures: "the bus's CPU time among twelve nodes; --only idle,reshard,publish,primaries",
    times: { rounds: 3, seconds: 15 },
    run: gossipBench,
    seconds: (s) => s.rounds * 2 * (70 + 3 * s.seconds),
  },
  scale: {
    measures: 'durable clusters of 100, 500 and --nodes embedded servers; --only picks sizes',
    run: durableScaleBench,
    seconds: (s) => 120 + 0.35 * s.nodes,
  },
  processes: {
    measures: 'a cluster of processes in both modes beside Valkey; --only kvasir,durable leaves Valkey out',
    times: { rounds: 3, seconds: 1 },
    run: processesBench,
    seconds: (s) => s.rounds * (230 + 3 * s.nodes),
  },
  group: {
    measures: 'faults, GET and SET of a group beside Valkey with Sentinel and etcd; needs root',
    run: groupBench,
    seconds: (s) => 120 + s.rounds * (180 + 33 * (s.seconds + s.warmup)),
  },
  failover: {
    measures: 'the pause and the lost writes of a failover, beside Valkey with Sentinel; needs root',
    run: failoverBench,
    seconds: (s) => s.rounds * 100,
  },
  access: {
    measures: 'TLS, new connections, ACL rules and functions',
    run: (s) => accessBench(s, requireBenchmark(s)),
    seconds: (s) => 5 + s.rounds * (12 + 16 * wholeSeconds(s.seconds)),
  },
  rest: {
    measures: 'rest-port beside a plain node:http server',
    run: restBench,
    seconds: (s) => 20 + s.rounds * 8 * s.seconds,
  },
  memory: {
    measures: 'the memory of sessions, counters, hashes and sorted sets beside Valkey and Redis',
    run: (s, flags) => memoryBench(s, secondPeer(flags['redis-server'])),
    seconds: () => 90,
  },
  misses: {
    measures: 'the miss ratios of eviction policies; a cache takes --seconds to turn over',
    times: { rounds: 1, seconds: 4 },
    run: (s, flags) => missesBench(s, secondPeer(flags['redis-server']), flags.trace ?? []),
    seconds: (s) => 60 + 193 * s.seconds,
  },
  compression: {
    measures: 'value-compression',
    times: { rounds: 3, seconds: 1 },
    run: (s, flags) => compressionBench(s, flags.values ?? []),
    seconds: (s) => 90 + 40 * s.rounds * s.seconds,
  },
  tier: {
    measures: 'a tier beside Kvrocks, on --keys values of 1024 bytes; --only picks parts',
    times: { rounds: 3, seconds: 2 },
    run: tierBench,
    seconds: (s) => 0.0006 * s.keys + 45 * s.rounds * (s.seconds + s.warmup),
  },
  start: {
    measures: 'the time to the first reply and the memory after --seconds of idling',
    run: startBench,
    seconds: (s) => 1 + s.rounds * 4 * (0.1 + s.seconds),
  },
  deletion: {
    measures: 'kvasir cli --delete beside valkey-cli --scan with xargs',
    run: deletionBench,
    seconds: (s) => s.rounds * (2 + s.keys / 60_000),
  },
  tools: {
    measures: "check-aof and a large reply in kvasir cli beside Valkey's programs; needs GNU time",
    run: toolsBench,
    seconds: (s) => 2 + s.rounds * (0.2 + s.keys / 200_000),
  },
  json: {
    measures: 'JSON documents beside valkey-json',
    run(settings, flags) {
      if (flags['json-module'] === undefined) throw new Error('--json needs --json-module');
      return jsonBench(settings, flags['json-module']);
    },
    seconds: (s) => 5 + s.rounds * 8 * (s.seconds + s.warmup),
  },
  types: {
    measures: 'sketches and time series beside Redis; --only picks rows',
    times: { rounds: 3, seconds: 0.5, warmup: 0.1 },
    run(settings, flags) {
      const { 'bloom-module': bloom, 'time-series-module': series } = flags;
      if (!bloom || !series) throw new Error('--types needs --bloom-module and --time-series-module');
      const redis = secondPeer(flags['redis-server']);
      if (redis === null) throw new Error('--types needs a Redis server');
      return typesBench(settings, redis, [bloom, series]);
    },
    seconds: (s) => 20 + s.rounds * 2 * TYPE_WORKLOADS.length * (s.seconds + s.warmup),
  },
  search: {
    measures: 'search, on up to --keys vectors; --only fashion-mnist,generated',
    run: (s, flags) => searchBench(s, () => secondPeer(flags['redis-server'])),
    seconds: (s) => s.rounds * 30 + 0.005 * s.keys + 0.008 * Math.min(s.keys, 60_000),
  },
  stalls: {
    measures: 'how long heavy commands make other clients wait',
    run: stallsBench,
    seconds: (s) => 20 + s.rounds * 25,
  },
  tenants: {
    measures: "a database beside another's flood, with and without limits; --only get,set,copied,fill",
    times: { rounds: 3, seconds: 2 },
    run: (s) => tenantsBench(s, requireBenchmark(s)),
    seconds: (s) => FLOODS.length * 3 * (1 + s.rounds * (0.5 + wholeSeconds(s.seconds))),
  },
  'database-ports': {
    measures: "databases' ports beside Valkey behind HAProxy, and a move; --only relay,connections,many,move",
    times: { rounds: 3, seconds: 1.5 },
    run: databasePortsBench,
    seconds: (s) => 40 + s.rounds * (20 + 27 * (s.seconds + s.warmup)),
  },
  pressure: {
    measures:
      'retrying clients through disturbances of --seconds, and snapshots on a small host (small-*); --only picks some',
    times: { rounds: 3, seconds: 2 },
    run: pressureBench,
    seconds: (s) =>
      s.rounds * 2 * DISTURBANCES.length * (2.5 + s.seconds + s.warmup) + 45 * SMALL_HOST_ROWS.length,
  },
  cliffs: {
    measures: "both sides of the core's thresholds for --seconds; --only picks some",
    times: { rounds: 3, seconds: 0.25, warmup: 0.05 },
    run: cliffsBench,
    seconds: (s) => s.rounds * 4 * THRESHOLDS.length * (0.1 + s.seconds + s.warmup),
  },
  backup: {
    measures: 'the cost of backup-to, and a restore',
    run: backupBench,
    seconds: (s) => 60 + s.rounds * 70,
  },
  transfer: {
    measures: 'imports and restores beside a full sync; --only strings,hashes,large,zsets,tenfold,follow',
    times: { rounds: 3, seconds: 1 },
    run: transferBench,
    seconds: (s) => 30 + s.keys * (0.0006 + 0.0002 * s.rounds),
  },
  costs: {
    measures: 'INFO, cluster commands, the bus and Lua',
    run: costsBench,
    seconds: (s) => 60 + (3 + s.rounds) * 40 * s.seconds,
  },
  embedded: {
    measures: 'calls into an embedded server beside lmdb-js, better-sqlite3 and ioredis; --only picks rows',
    times: { rounds: 5, seconds: 0.3, warmup: 0.5 },
    run: embeddedBench,
    seconds: (s) => 2 * EMBEDDED_ROWS.length * (1 + s.warmup + s.rounds * s.seconds),
  },
  'test-kit': {
    measures: 'a test suite on an embedded server beside ioredis-mock and a spawned Valkey',
    run: testKitBench,
    seconds: (s) => 10 + s.rounds * 5,
  },
  sweep: {
    measures: 'the time inside each command',
    run: sweepBench,
    seconds: (s) => 10 + s.rounds * 20 * s.seconds,
  },
} satisfies Record<string, Mode>;

export type ModeName = keyof typeof MODES;
