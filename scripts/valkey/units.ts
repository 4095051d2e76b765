/** Selects the files (units) of Valkey's suite to run. */
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';

export interface Unit {
  name: string;
  tls: boolean;
}

/** The harness's default set. The other folders test C modules and Sentinel. */
const FOLDERS = ['integration', 'unit/cluster', 'unit', 'unit/type'];

/** Valkey's fuzzers and its collection of crashing payloads are never run. The fuzzers in native/test cover the decoders. */
const EXCLUDED_UNITS = ['integration/corrupt-dump', 'integration/corrupt-dump-fuzzer', 'unit/fuzzer'];

/** A complete run repeats these over TLS. */
const TLS_UNITS = [
  'unit/tls',
  'unit/protocol',
  'unit/querybuf',
  'unit/networking',
  'integration/replica-redirect',
  'integration/replication-2',
  'unit/cluster/announce-client-ports',
  'unit/cluster/slot-migration-response',
];

/** The suite marks these `run_solo`. Their large clusters need the whole machine. */
const SOLO_UNITS = [
  'unit/cluster/failover2',
  'unit/cluster/replica-migration-slow',
  'unit/cluster/resharding',
];

export const runsAlone = ({ name }: Unit): boolean => SOLO_UNITS.includes(name);

/** The subset that .ci/run uses: the units with the most cases relative to their running time. */
const QUICK_UNITS = [
  'integration/aof',
  'integration/aof-multi-part',
  'integration/convert-ziplist-hash-on-load',
  'integration/convert-ziplist-zset-on-load',
  'integration/convert-zipmap-hash-on-load',
  'integration/failover',
  'integration/logging',
  'integration/rdb',
  'integration/replica-redirect',
  'integration/replication-2',
  'integration/scan-family-consistency',
  'integration/skip-rdb-checksum',
  'integration/valkey-check-rdb',
  'unit/acl',
  'unit/acl-v2',
  'unit/auth',
  'unit/bitfield',
  'unit/bitops',
  'unit/client-eviction',
  'unit/cluster/acl',
  'unit/cluster/announce-client-ports',
  'unit/cluster/availability-zone',
  'unit/cluster/base',
  'unit/cluster/cluster-aux-field-validation',
  'unit/cluster/cluster-nodes-slots',
  'unit/cluster/half-migrated-slot',
  'unit/cluster/multi-slot-operations',
  'unit/cluster/replica-redirect',
  'unit/cluster/scripting',
  'unit/cluster/slot-migration-response',
  'unit/commandlog',
  'unit/dump',
  'unit/expire',
  'unit/functions',
  'unit/geo',
  'unit/info',
  'unit/info-command',
  'unit/introspection',
  'unit/keyspace',
  'unit/lazyfree',
  'unit/limits',
  'unit/mptcp',
  'unit/multi',
  'unit/networking',
  'unit/oom-score-adj',
  'unit/other',
  'unit/pause',
  'unit/protocol',
  'unit/pubsub',
  'unit/pubsubshard',
  'unit/quit',
  'unit/scan',
  'unit/scripting',
  'unit/shutdown',
  'unit/slowlog',
  'unit/sort',
  'unit/tracking',
  'unit/type/hash',
  'unit/type/incr',
  'unit/type/list',
  'unit/type/set',
  'unit/type/stream',
  'unit/type/stream-cgroups',
  'unit/type/string',
  'unit/type/zset',
  'unit/violations',
];

function listUnits(tests: string): string[] {
  return FOLDERS.flatMap((folder) =>
    readdirSync(join(tests, folder))
      .filter((file) => file.endsWith('.tcl'))
      .map((file) => `${folder}/${basename(file, '.tcl')}`),
  ).filter((unit) => !EXCLUDED_UNITS.includes(unit));
}

/** `names` are units or folders below the directory `tests`. None means all. */
export function selectUnits(
  tests: string,
  names: readonly string[],
  { quick = false, tls = false }: { quick?: boolean; tls?: boolean },
): Unit[] {
  const known = quick ? QUICK_UNITS : listUnits(tests);
  const named = names.flatMap((name) => {
    const matches = known.filter((unit) => unit === name || unit.startsWith(`${name}/`));
    if (matches.length === 0)
      throw new Error(`No unit or folder "${name}" in ${quick ? 'the quick set' : tests}.`);
    return matches;
  });
  if (names.length > 0) return [...new Set(named)].map((name) => ({ name, tls }));
  const units = known.map((name) => ({ name, tls }));
  if (tls) return units;
  return [...(quick ? ['unit/tls'] : TLS_UNITS).map((name) => ({ name, tls: true })), ...units];
}
