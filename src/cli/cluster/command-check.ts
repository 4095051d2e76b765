/** `kvasir cluster check` and `kvasir cluster info`: list the nodes and their problems. */

import { counted } from '../../base/counted.js';
import { hidesDatabases, keyCount, parseInfo } from '../../base/info-text.js';
import { printable } from '../../base/printable.js';
import { productOf } from '../../base/product.js';
import { SLOTS } from '../../base/slots.js';
import type { Address } from '../../client/address.js';
import { checkBackups } from '../../client/cluster/backup-health.js';
import { type Findings, findings } from '../../client/cluster/check.js';
import { compareDefinitions } from '../../client/cluster/differences.js';
import { countKeys, readKeyspace } from '../../client/cluster/keys.js';
import { findFullDatabases } from '../../client/cluster/limits.js';
import { formatSlots, shortId } from '../../client/cluster/node-state.js';
import { compareSettings } from '../../client/cluster/settings.js';
import { ClusterView, type Member } from '../../client/cluster/view.js';
import { ToolError } from '../../client/errors.js';
import { readInfo, reportsFailure } from '../../client/info.js';
import { runningMigrations } from '../../client/moves/atomic.js';
import { findBusMismatches } from './bus-mismatches.js';
import type { Context } from './context.js';
import { warnOfMissingLogins } from './node-settings.js';
import { repairPlacement, showExposures, showPlacement } from './placement.js';
import { showDurable } from './show-durable.js';

export interface CheckOptions {
  readonly searchMultipleOwners?: boolean;
  readonly repairPlacement?: boolean;
}

/** Returns false if there are errors. */
export function runCheck(context: Context, seed: Address, options: CheckOptions): Promise<boolean> {
  return ClusterView.use(seed, context.access, async (view) => {
    await showNodes(context, view);
    const { errors } = showFindings(context, view);
    for (const { name, slots, connection } of errors.length === 0 ? view.primaries : []) {
      if (slots.count > 0 && (await reportsFailure(connection)))
        context.report.warning(`${name} reports cluster_state:fail, as it does for a while after a restart.`);
    }
    for (const text of await findBusMismatches(view)) context.report.warning(text);
    const strays = options.searchMultipleOwners ? await showStraySlots(context, view) : [];
    const settingsMatch = await showSettings(context, view.members);
    await warnOfMissingLogins(
      context,
      view.members.filter(({ replica }) => replica),
    );
    const canWrite = await showWriteErrors(context, view);
    // A durable node that cannot commit holds back the reply to FUNCTION LIST, and a timeout ends the connection.
    const differences = await ClusterView.use(seed, context.access, ({ members }) =>
      compareDefinitions(members),
    );
    for (const text of differences) context.report.warning(printable(text));
    for (const text of await findFullDatabases(view.primaries)) context.report.warning(text);
    const durabilityProblems = await showDurable(context, view);
    for (const text of durabilityProblems) context.report.error(text);
    const backups = await checkBackups(
      view.members.map(({ name, connection, slots }) => ({ name, connection, shouldWrite: slots.count > 0 })),
    );
    for (const text of backups.warnings) context.report.warning(text);
    for (const text of backups.errors) context.report.error(text);
    const isBackedUp = backups.errors.length === 0;
    const moves = await showPlacement(context, view);
    const isSound =
      errors.length === 0 &&
      strays.length === 0 &&
      settingsMatch &&
      canWrite &&
      durabilityProblems.length === 0;
    if (!options.repairPlacement || moves.length === 0)
      return (await showExposures(context, view, moves)) && isSound && isBackedUp;
    if (!isSound || view.absent.length > 0)
      throw new ToolError(
        'No replica was moved. Every node must answer, and the cluster must have no errors.',
      );
    await repairPlacement(context, view, moves);
    return isBackedUp;
  });
}

export function runInfo(context: Context, seed: Address): Promise<boolean> {
  return ClusterView.use(seed, context.access, async (view) => {
    await showNodes(context, view);
    await showVersions(context, view);
    for (const text of await showDurable(context, view)) context.report.warning(text);
    for (const { name, reason } of view.absent) context.report.warning(`${name} does not answer: ${reason}`);
    return true;
  });
}

export async function showNodes({ report }: Context, view: ClusterView): Promise<void> {
  const first = ({ slots }: Member) => slots[Symbol.iterator]().next().value ?? SLOTS;
  const primaries = view.primaries.sort((a, b) => first(a) - first(b));
  const infos = await Promise.all(primaries.map(({ connection }) => readKeyspace(connection)));
  const keys = infos.map(keyCount);
  for (const [i, { id, name, slots }] of primaries.entries()) {
    const replicas = view.replicasOf(id);
    const summary = [
      counted(slots.count, 'slot'),
      counted(keys[i]!, 'key'),
      counted(replicas.length, 'replica'),
    ];
    report.line(`${name} (${shortId(id)}): ${summary.join(', ')}`);
    report.line(`  id: ${id}`);
    if (slots.count > 0) report.line(`  slots: ${formatSlots(slots)}`);
    for (const replica of replicas) report.line(`  replica: ${replica.name} ${replica.id}`);
  }
  const total = keys.reduce((a, b) => a + b, 0);
  const average = (total / SLOTS).toFixed(2);
  report.line(
    `${counted(total, 'key')} in ${counted(primaries.length, 'primary')}; ${average} per slot on average.`,
  );
  if (infos.some(hidesDatabases))
    report.warning('These counts lack the databases that this user may not read.');
}

/**
 * Prints one line per server version. If there are several, as during an upgrade, each line lists its nodes.
 */
async function showVersions({ report }: Context, { members }: ClusterView): Promise<void> {
  const versions = await Promise.all(
    members.map(async ({ connection }) => productOf(await readInfo(connection))),
  );
  for (const version of new Set(versions.toSorted())) {
    const names = members.filter((_, i) => versions[i] === version).map(({ name }) => name);
    const list = names.length < members.length ? `: ${names.join(' ')}` : '.';
    report.line(`${version} on ${counted(names.length, 'node')}${list}`);
  }
}

export function showFindings({ report }: Context, view: ClusterView): Findings {
  const found = findings(view.members, view.absent);
  for (const text of found.warnings) report.warning(text);
  for (const text of found.errors) report.error(text);
  if (found.agreed) report.ok('All nodes agree on slot ownership.');
  if (found.open.count === 0) report.ok('No slot is open.');
  if (found.uncovered.count === 0 && found.inDoubt === 0) report.ok(`All ${SLOTS} slots are covered.`);
  return found;
}

/** Reports and returns the slots that have keys on a primary that does not own them. */
export async function showStraySlots({ report }: Context, view: ClusterView): Promise<number[]> {
  const found: number[] = [];
  // The target of an atomic migration has hidden copies of its keys.
  const moving = (await runningMigrations(view.primaries)).flatMap(({ slotRanges }) =>
    slotRanges.split(' ').map((range) => range.split('-').map(Number)),
  );
  const isMoving = (slot: number): boolean => moving.some(([first, last]) => first! <= slot && slot <= last!);
  for (const { name, slots, connection } of view.primaries) {
    const foreign = [...Array(SLOTS).keys()].filter((slot) => !slots.has(slot) && !isMoving(slot));
    const counts = await countKeys(connection, foreign);
    const strays = foreign.filter((_, i) => counts[i]! > 0);
    if (strays.length > 0)
      report.error(`${name} has keys in slots that it does not own: ${formatSlots(strays)}`);
    found.push(...strays);
  }
  if (found.length === 0) report.ok('No slot has keys on several primaries.');
  return found;
}

/** Refuses to change a cluster that has errors. @throws ToolError */
export function requireHealthy(context: Context, view: Pick<ClusterView, 'members' | 'absent'>): void {
  const { errors } = findings(view.members, view.absent);
  if (errors.length === 0) return;
  for (const text of errors) context.report.error(text);
  throw new ToolError('The cluster has errors. Run "kvasir cluster fix" first.');
}

/** False if a node cannot write its AOF. */
async function showWriteErrors({ report }: Context, { members }: ClusterView): Promise<boolean> {
  const infos = await Promise.all(
    members.map(({ connection }) => connection.request(['INFO', 'persistence'])),
  );
  const failing = members.filter((_, i) => parseInfo(`${infos[i]}`).aof_last_write_status === 'err');
  for (const { name } of failing)
    report.error(`${name} cannot write its AOF. Free space, repair its disk, or try BGREWRITEAOF.`);
  return failing.length === 0;
}

/** False if the nodes differ in a setting that must be equal. */
async function showSettings(
  { report }: Context,
  members: readonly Member[],
  ignored?: readonly string[],
): Promise<boolean> {
  const { errors, warnings } = await compareSettings(members, 'cluster', ignored);
  for (const text of warnings) report.warning(printable(text));
  for (const text of errors) report.error(printable(text));
  return errors.length === 0;
}

/** @throws ToolError */
export async function requireEqualSettings(
  context: Context,
  members: readonly Member[],
  ignored?: readonly string[],
): Promise<void> {
  if (!(await showSettings(context, members, ignored)))
    throw new ToolError('Nothing was changed. Restart the nodes with equal settings first.');
}
