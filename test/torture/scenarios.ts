/** The scenarios of scripted rounds (round.ts). A run takes the scenarios in turn. */
import { Cluster } from './cluster.js';
import { fitCompressedCopies } from './compressed-copies.js';
import { DATABASES } from './dataset.js';
import { MemoryLimit, POLICIES } from './eviction.js';
import { findUngenerated, type Profile } from './generator.js';
import { migrateKeyByKey } from './key-migration.js';
import { fitReloadedData } from './reloaded-memory.js';
import { assertReplicaEqual } from './replica.js';
import { retryThroughDelays } from './retries.js';
import type { Round } from './round.js';
import type { Server } from './server.js';
import { MIGRATION_FAULTS, migrateDuringSnapshot, migrateWithFault } from './slot-migration.js';
import { checkSnapshot, FILE_KINDS, SNAPSHOT_KINDS } from './snapshots.js';
import { SYNC_KINDS } from './sync-capture.js';

export interface Scenario extends Profile {
  readonly name: string;
  /** May return statistics for the report, which replace those of the shadow's workload. */
  run(round: Round): Promise<string[]> | Promise<void>;
}

/** Round 0 of every run. */
export const COVERAGE: Scenario = {
  name: 'coverage',
  async run(round) {
    const writeCommands = (await round.shadow.server.call('ACL', 'CAT', 'write')) as string[];
    const missing = findUngenerated(writeCommands, round.generator, round.random);
    if (missing.length > 0)
      throw new Error(`no generator for ${missing.join(', ')}: extend test/torture/grammar.ts`);
    return [];
  },
};

async function stepWithLimit(
  round: Round,
  subject: Server,
  name: string,
  disturb: () => Promise<void>,
): Promise<void> {
  const policy = round.random.pick(POLICIES);
  // noeviction does not wait for background freeing, so its OOM errors would depend on the scheduler.
  const lazy = policy !== 'noeviction' && round.random.chance(0.5);
  const canProtect = (await subject.parameter('noeviction-databases')) !== undefined;
  const protectedDatabases = round.random
    .shuffle([...DATABASES])
    .slice(0, canProtect ? round.random.int(0, 2) : 0);
  const details = [
    policy,
    ...(lazy ? ['lazy freeing'] : []),
    ...protectedDatabases.map((db) => `db ${db} protected`),
  ];
  return round.step(`${name}, ${details.join(', ')}`, async () => {
    round.limit = await MemoryLimit.measure(subject, round.shadow, {
      policy,
      lazy,
      canProtect,
      protectedDatabases,
    });
    await disturb();
  });
}

export const SCENARIOS: readonly Scenario[] = [
  {
    name: 'persistence',
    async run(round) {
      const subject = await round.startSubject(['--appendonly', 'yes']);
      for (const kind of round.random.shuffle([...FILE_KINDS]))
        await round.step(kind, () => checkSnapshot(round, subject, kind));
    },
  },
  {
    name: 'cache',
    cache: true,
    async run(round) {
      const subject = await round.startSubject(['--appendonly', round.random.pick(['yes', 'no'])]);
      for (const kind of [round.random.pick(FILE_KINDS), round.random.pick(SYNC_KINDS)]) {
        await stepWithLimit(round, subject, kind, () => checkSnapshot(round, subject, kind));
      }
    },
  },
  {
    name: 'key-migration',
    cluster: true,
    async run(round) {
      const cluster = await Cluster.start(round);
      await cluster.watchIndexes();
      for (const name of ['MIGRATE', 'MIGRATE back'])
        await round.step(name, () => migrateKeyByKey(round, cluster));
    },
  },
  { name: 'retries', run: retryThroughDelays },
  { name: 'compressed-copies', run: fitCompressedCopies },
  { name: 'reloaded-memory', run: fitReloadedData },
  {
    name: 'replication',
    async run(round) {
      const subject = await round.startSubject();
      for (const kind of round.random.shuffle([...SYNC_KINDS]))
        await round.step(kind, () => checkSnapshot(round, subject, kind));
    },
  },
  {
    name: 'slot-migration',
    cluster: true,
    async run(round) {
      const cluster = await Cluster.start(round);
      await cluster.watchIndexes();
      round.slotFlushes = await cluster.slotFlushes();
      const primary = round.random.pick(cluster.nodes);
      const replica = await cluster.addReplica(primary);
      const step = (name: string, migrate: () => Promise<void>): Promise<void> =>
        round.step(name, async () => {
          await migrate();
          await cluster.waitForAgreement(replica);
          await assertReplicaEqual(primary, replica);
        });
      const kind = round.random.pick(SNAPSHOT_KINDS);
      await step(`exports and ${kind}`, () => migrateDuringSnapshot(round, cluster, kind));
      for (const fault of round.random.shuffle([...MIGRATION_FAULTS]).slice(0, 2)) {
        await step(fault, () => migrateWithFault(round, cluster, fault));
      }
    },
  },
  {
    name: 'cache-migration',
    cluster: true,
    cache: true,
    async run(round) {
      const cluster = await Cluster.start(round);
      const kind = round.random.pick(SNAPSHOT_KINDS);
      await stepWithLimit(round, cluster.nodes[0], `exports and ${kind}`, () =>
        migrateDuringSnapshot(round, cluster, kind),
      );
    },
  },
];
