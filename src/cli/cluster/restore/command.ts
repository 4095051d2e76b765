/** `kvasir cluster restore`: writes the keys and functions of a backup to whichever primaries own their slots now. */
import type { Address } from '../../../client/address.js';
import { runningMigrations } from '../../../client/atomic.js';
import { ToolError } from '../../../client/errors.js';
import { counted } from '../../../client/node-state.js';
import { ClusterView } from '../../../client/view.js';
import type { DataRecord } from '../../../native/import.js';
import { Deployment } from '../../import/deployment.js';
import { Findings } from '../../import/findings.js';
import { IndexCopier } from '../../import/indexes.js';
import { compareStates, describeKey, hasExpired, readKey } from '../../import/key-state.js';
import { copyLibrary } from '../../import/library.js';
import { Writer } from '../../import/writer.js';
import { requireEqualSettings, requireHealthy } from '../command-check.js';
import type { Context } from '../context.js';
import { Backup } from './backup.js';
import { EvictionGuard } from './memory.js';
import { type RestoreOptions, Survey } from './survey.js';

export function runRestore(
  context: Context,
  seed: Address,
  directory: string,
  options: RestoreOptions,
): Promise<boolean> {
  return Backup.use(directory, (backup) => restore(context, seed, backup, options));
}

function restore(context: Context, seed: Address, backup: Backup, options: RestoreOptions): Promise<boolean> {
  const { report, access } = context;
  return ClusterView.use(seed, access, async (view) => {
    requireHealthy(context, view);
    const [absent] = view.absentPrimaries;
    if (absent !== undefined)
      throw new ToolError(`The primary ${absent.name} does not answer: ${absent.reason}`);
    await requireEqualSettings(context, view.members);
    if ((await runningMigrations(view.primaries)).length > 0)
      throw new ToolError('Slots are being migrated. Restore when that has ended.');
    return Deployment.use({ address: seed, access }, async (target) => {
      const survey = new Survey(context, target, options);
      await survey.run(backup, view);
      const total = `${counted(survey.keys - survey.expired, 'key')} and ${counted(survey.libraries.size, 'function library')}`;
      report.step(`Plan for restoring ${total}:`);
      for (const [{ name }, { keys }] of survey.demands) report.line(`  ${counted(keys, 'key')} to ${name}`);
      if (survey.expired > 0) report.line(`  Expired since the backup: ${counted(survey.expired, 'key')}`);
      if (context.dryRun) return true;
      try {
        // Primaries without slots get the libraries too, because a slot migration does not copy them.
        for (const { connection } of view.primaries)
          for (const source of survey.libraries.values())
            await copyLibrary(connection, Buffer.from(source, 'latin1'));
        await writeKeys(context, backup, survey.keys, target, options);
        await verifyKeys(context, backup, survey.keys, target);
        const indexes = new IndexCopier(target, (text) => report.warning(text));
        for (const { db, data } of survey.indexes) await indexes.copy(db, data);
      } catch (error) {
        if (!(error instanceof ToolError)) throw error;
        throw new ToolError(`${error.message}\nThe restore is incomplete. Run it again to continue.`);
      }
      await waitForReplicas(context, view, target);
      report.ok(`${total} restored and verified.`);
      return true;
    });
  });
}

/** One pass over the backup's unexpired keys, with a progress bar. */
async function eachBatch(
  { report }: Context,
  backup: Backup,
  total: number,
  target: Deployment,
  work: (keys: readonly DataRecord[]) => Promise<unknown>,
): Promise<void> {
  const progress = report.progress(total, 'keys');
  try {
    for await (const records of backup.records()) {
      const keys = records.filter(({ kind }) => kind === 'key');
      if (keys.length === 0) continue;
      await work(keys.filter(({ deadline }) => !hasExpired(deadline, target.now())));
      progress.advance(keys.length);
    }
  } finally {
    progress.end();
  }
}

async function writeKeys(
  context: Context,
  backup: Backup,
  total: number,
  target: Deployment,
  options: RestoreOptions,
): Promise<void> {
  context.report.step('Restoring');
  const writer = new Writer(target, options, false, new Findings((line) => context.report.warning(line)));
  const guards = (await target.each(EvictionGuard.of)).filter((guard) => guard !== null);
  await eachBatch(context, backup, total, target, async (keys) => {
    for (const guard of guards)
      await guard.check(keys.filter(({ key }) => target.shardOf(key) === guard.shard));
    await writer.write(keys);
  });
  for (const guard of guards) await guard.check([]);
}

async function verifyKeys(
  context: Context,
  backup: Backup,
  total: number,
  target: Deployment,
): Promise<void> {
  context.report.step('Verifying');
  const lines: string[] = [];
  const differences = new Findings((line) => lines.push(line));
  const verify = async (record: DataRecord): Promise<void> => {
    const difference = compareStates(record, await readKey(target, record), target.now());
    if (difference !== null) differences.add(`Key ${describeKey(record)} ${difference}.`);
  };
  await eachBatch(context, backup, total, target, (keys) => Promise.all(keys.map(verify)));
  if (differences.count > 0)
    throw new ToolError(
      [...lines, `Keys that differ from the backup: ${differences.count}. Are clients writing to them?`].join(
        '\n',
      ),
    );
}

async function waitForReplicas(
  { report, access, waitMs }: Context,
  view: ClusterView,
  target: Deployment,
): Promise<void> {
  await target.each(async (shard) => {
    const id = String(await shard.ask(['CLUSTER', 'MYID']));
    const replicas = view.replicasOf(id).length;
    if (replicas === 0) return;
    // Use short WAIT timeouts, because a keepalive PING on this connection is queued behind the WAIT.
    const stepMs = Math.ceil(Math.min(1000, access.timeoutMs / 2));
    for (let waitedMs = 0; waitedMs < waitMs; waitedMs += stepMs)
      if (Number(await shard.ask(['WAIT', replicas, stepMs])) >= replicas) return;
    report.warning(`Not every replica of ${shard.name} has the restored keys yet.`);
  });
}
