/** Atomic slot migrations under load, with one job, and so one snapshot, per slot. */
import type { RespValue } from '../support/resp-client.js';
import { type Cluster, nodeId, slotOf } from './cluster.js';
import { DATABASES } from './dataset.js';
import { keyless, send } from './operation.js';
import type { Round } from './round.js';
import { type Server, TIMEOUT_MS, toRecord, waitFor } from './server.js';
import { checkSnapshot, paceSnapshots, type SnapshotKind } from './snapshots.js';

export const MIGRATION_FAULTS = ['cancellation', 'FLUSHDB', 'killed source', 'killed target'] as const;

async function jobsOf(node: Server): Promise<Record<string, RespValue>[]> {
  return ((await node.call('CLUSTER', 'GETSLOTMIGRATIONS')) as RespValue[]).map(toRecord);
}

async function jobsEnded(cluster: Cluster): Promise<boolean> {
  const jobs = (await Promise.all(cluster.nodes.map(jobsOf))).flat();
  return jobs.every(({ state }) => ['success', 'failed', 'cancelled'].includes(String(state)));
}

async function startJobs(
  cluster: Cluster,
  source: Server,
  target: Server,
  handoverMs: number,
): Promise<void> {
  for (const node of cluster.nodes) await node.configure({ 'cluster-manual-failover-timeout': handoverMs });
  const id = await nodeId(target);
  const slots = await Promise.all((await cluster.tagsOf(source)).map((tag) => slotOf(source, tag)));
  await source.call(
    'CLUSTER',
    'MIGRATESLOTS',
    ...slots.flatMap((slot) => ['SLOTSRANGE', slot, slot, 'NODE', id]),
  );
}

async function finishJobs(round: Round, cluster: Cluster): Promise<void> {
  await round.writeUntil('the migrations to end', () => jobsEnded(cluster), { batchSize: 100 });
  await cluster.waitForAgreement();
}

/**
 * Moves the first node's slots to a stalling target while another snapshot runs. A migration job may fail
 * only because of a FLUSHSLOT.
 */
export async function migrateDuringSnapshot(
  round: Round,
  cluster: Cluster,
  kind: SnapshotKind,
): Promise<void> {
  const [source, target] = cluster.nodes;
  // Hold the migrations back until the snapshot is checked, so that its expected content is known.
  await source.call('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
  await checkSnapshot(round, source, kind, async () => {
    await source.configure({ 'rdb-key-save-delay': 1500 });
    await startJobs(cluster, source, target, TIMEOUT_MS);
    await waitFor('the exports to start', async () =>
      (await jobsOf(source)).every(({ state }) => !/connect|auth|establish/.test(String(state))),
    );
    target.stall(round.random.int(50, 500));
  });
  await round.write(4);
  // Stop tracking the memory limit: `MemoryLimit` can observe evictions on only one node.
  round.limit = undefined;
  cluster.followRedirections();
  await source.call('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 0);
  await finishJobs(round, cluster);
  const failed = (await jobsOf(source)).filter(({ state }) => state !== 'success');
  for (const { slot_ranges: slot, message } of failed) {
    const flushed = round.shadow
      .history([])
      .some((line) => line.includes(`FLUSHSLOT ${Number.parseInt(String(slot), 10)} `));
    if (!flushed) throw new Error(`the migration of slots ${slot} failed: ${message}`);
  }
  const left = await cluster.tagsOf(source);
  if (left.length !== failed.length)
    throw new Error(`${failed.length} jobs failed, but the source kept ${left.length} slots`);
}

/** Injects a fault during migrations. The jobs may succeed or fail, but no write may be lost. */
export async function migrateWithFault(
  round: Round,
  cluster: Cluster,
  fault: (typeof MIGRATION_FAULTS)[number],
): Promise<void> {
  const { random } = round;
  const [source, target] = await cluster.sourceAndTarget();
  await paceSnapshots(round, source);
  await startJobs(cluster, source, target, 5000);
  await round.write(random.int(1, 8), { batchSize: 30 });
  if (fault === 'cancellation') {
    // The reply is an error if all jobs have ended.
    await source.control.send('CLUSTER', 'CANCELSLOTMIGRATIONS');
  } else if (fault === 'FLUSHDB') {
    // Flush the source first, so that no slot can move from an unflushed node to a flushed one.
    const flush = { db: random.pick(DATABASES), tag: '', calls: [keyless('FLUSHDB')] };
    for (const server of [source, target, round.shadow.server]) await send(server.data, flush);
  } else {
    const victim = fault === 'killed source' ? source : target;
    await victim.kill();
    await victim.start();
    // The source has allowed the target to take the slots (a grant). If the target never answers, the slots
    // are unavailable for a while (docs/reference/cluster-operations.md, "Slots in doubt").
    await waitFor('open grants to end', async () =>
      (await jobsOf(source)).every(({ state }) => state !== 'failover-granted'),
    );
    await cluster.waitForAgreement();
  }
  await finishJobs(round, cluster);
}
