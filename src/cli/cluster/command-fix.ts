/** `kvasir cluster fix`: gives one owner to each slot that is open, unassigned or claimed by several nodes. */

import { counted } from '../../base/counted.js';
import type { Address } from '../../client/address.js';
import type { Findings } from '../../client/cluster/check.js';
import { readController } from '../../client/cluster/controller.js';
import { countKeys } from '../../client/cluster/keys.js';
import { strandedReplicas } from '../../client/cluster/stranded.js';
import { ClusterView, type Member, openMember, withAddresses } from '../../client/cluster/view.js';
import { ToolError } from '../../client/errors.js';
import { showFindings, showStraySlots } from './command-check.js';
import type { Context, MoveOptions } from './context.js';
import { type AddressOutcome, fixAddresses } from './fix-addresses.js';
import { type RecoveryOutcome, recoverController } from './fix-controller.js';
import { promoteReplicas, promotionAdvice } from './fix-promotions.js';
import { describeStep, runStep } from './fix-steps.js';
import {
  absentHolders,
  confirmLoss,
  requireNoAbsentHolder,
  requireUnchanged,
  waitUntilLost,
} from './fix-unreachable.js';
import { KeyMover } from './key-mover.js';
import { type FixStep, slotPlan, spreadPlan } from './plan-fix.js';
import { settledController } from './require-durable.js';
import { waitForAgreement, waitForNoDoubt, waitForService } from './waiting.js';

export interface FixOptions extends MoveOptions {
  /** Replace unreachable primaries by their replicas, or else reassign their slots and lose their keys. */
  readonly withUnreachable: boolean;
  /** Also move keys that are on a primary that does not own their slot. */
  readonly searchMultipleOwners: boolean;
}

/** Returns false if errors remain or the operator declines. */
export async function runFix(
  context: Context,
  addresses: readonly Address[],
  options: FixOptions,
): Promise<boolean> {
  const named: Member[] = [];
  let outcome: AddressOutcome = 'unchanged';
  try {
    if (addresses.length > 1) {
      for (const address of addresses) named.push(await openMember(address, context.access));
      outcome = await fixAddresses(context, named);
    }
  } finally {
    ClusterView.of(named).close();
  }
  if (outcome === 'declined') return false;
  // Stop the dry run here: while the nodes cannot reach each other, their slots wrongly look unassigned.
  if (outcome === 'planned') return true;
  return ClusterView.use(addresses[0]!, withAddresses(context.access, named), async (view) => {
    if (outcome === 'unchanged') return fix(context, view, options);
    // Roles and failure flags take a moment to settle.
    if (view.absent.length === 0 && !(await waitForService(context, view)))
      context.report.warning('Not every node reports cluster_state:ok.');
    return fix(context, await view.refresh(), options);
  });
}

async function fix(context: Context, first: ClusterView, options: FixOptions): Promise<boolean> {
  const { report } = context;
  const controller = await settledController(context, first);
  // Under a controller, only a leader marks nodes as failed.
  const detectsFailures = controller === null || controller.leader !== null;
  const view = options.withUnreachable && detectsFailures ? await waitUntilLost(context, first) : first;
  const found = showFindings(context, view);
  const outcome =
    controller === null
      ? await recoverShards(context, view, options)
      : await recoverController(context, view, controller, options.withUnreachable);
  if (outcome === 'recovered') return fix(context, await view.refresh(), options);
  // A dry run stops here, because the remaining steps depend on the promotions.
  if (outcome !== 'unchanged') return outcome === 'planned';
  // Under a controller, a second claim is only an outdated view. Dropping it would unassign the slot everywhere.
  if (controller !== null && !found.agreed) {
    if (context.dryRun) return true;
    await agree(context, view);
    return fix(context, await view.refresh(), options);
  }
  if (found.inDoubt > 0) {
    // A slot is in doubt after an interrupted migration (src/cluster/gossip/slots/doubtful.ts). Resolving it may need
    // an answer from an unreachable primary. That primary's own slots are not in doubt, so they can be
    // reassigned.
    if (options.withUnreachable && found.uncovered.count > 0)
      return fixSlots(context, view, found, [...found.uncovered], options);
    return (await waitForSlotsInDoubt(context, view)) && fix(context, await view.refresh(), options);
  }
  const strays = options.searchMultipleOwners ? await showStraySlots(context, view) : [];
  const slots = [...new Set([...found.open, ...found.disputed, ...found.uncovered, ...strays])];
  if (slots.length > 0) return fixSlots(context, view, found, slots, options);
  if (!found.agreed) return agree(context, view);
  report.ok('There is nothing to fix.');
  return true;
}

/** Promotes the replicas that gossip has not elected. */
async function recoverShards(
  context: Context,
  view: ClusterView,
  { withUnreachable }: FixOptions,
): Promise<RecoveryOutcome> {
  const stranded = await strandedReplicas(view);
  if (stranded.length === 0) return 'unchanged';
  if (!withUnreachable || stranded.some(({ rivals }) => rivals.length > 0))
    throw new ToolError(promotionAdvice(stranded));
  if (!(await promoteReplicas(context, view, stranded))) return 'declined';
  return context.dryRun ? 'planned' : 'recovered';
}

/**
 * Waits for the nodes to decide who owns each slot in doubt. If this tool assigned such a slot, it could
 * discard writes that the migration's target has accepted.
 */
async function waitForSlotsInDoubt(context: Context, view: ClusterView): Promise<boolean> {
  const { report } = context;
  if (!context.dryRun) {
    report.step('Waiting for the nodes to resolve the slots in doubt');
    if (await waitForNoDoubt(context, view)) {
      await waitForAgreement(context, view);
      return true;
    }
  }
  report.error(
    (await readController(view.members)) !== null
      ? 'The slots wait until the controller has completed or cancelled their handover. Run this command again.'
      : 'Slots stay in doubt until the grant has expired and every primary has answered. ' +
          'Start the unreachable primaries or their replicas. Run CLUSTER FORGET only for a shard that is gone for good.',
  );
  return false;
}

async function fixSlots(
  context: Context,
  view: ClusterView,
  found: Findings,
  slots: readonly number[],
  options: FixOptions,
): Promise<boolean> {
  const { report } = context;
  if (!options.withUnreachable) requireNoAbsentHolder(view);
  for (const { name, replica } of absentHolders(view))
    report.warning(
      `The ${replica ? 'replica' : 'primary'} ${name} does not answer. It may have keys of these slots, which are lost unless you start it first.`,
    );
  const steps = await planSteps(view, found, slots);
  report.step(`Plan for fixing ${counted(slots.length, 'slot')}:`);
  for (const step of steps) report.line(`  ${describeStep(step)}`);
  if (context.dryRun) return true;
  if (!(await confirmLoss(context, absentHolders(view), 'Fix these slots?'))) return false;
  await requireUnchanged(view);
  await runSteps(context, view, steps, options);
  await waitForAgreement(context, view);
  const now = await view.refresh();
  report.step('Checking the result');
  return showFindings(context, now).errors.length === 0;
}

/**
 * Waits until the nodes agree on slot ownership. Their views differ until the cluster bus has spread a
 * change.
 */
async function agree(context: Context, view: ClusterView): Promise<boolean> {
  if (context.dryRun) return true;
  context.report.step('Waiting for the nodes to agree');
  if (!(await waitForAgreement(context, view)))
    throw new ToolError('Timed out waiting for the nodes to agree on slot ownership.');
  return showFindings(context, await view.refresh()).errors.length === 0;
}

async function planSteps(
  { primaries }: ClusterView,
  { uncovered }: Findings,
  slots: readonly number[],
): Promise<FixStep[]> {
  if (primaries.length === 0) throw new ToolError('No reachable primary can take the slots.');
  const counts = await Promise.all(primaries.map(({ connection }) => countKeys(connection, slots)));
  const steps: FixStep[] = [];
  const unused: number[] = [];
  slots.forEach((slot, at) => {
    const holders = primaries.map((node, i) => ({ node, keys: counts[i]![at]! }));
    const untouched = holders.every(
      ({ node, keys }) => keys === 0 && !node.importing.has(slot) && !node.migrating.has(slot),
    );
    if (uncovered.has(slot) && untouched) unused.push(slot);
    else steps.push(...slotPlan(slot, holders));
  });
  return [...spreadPlan(unused, primaries), ...steps];
}

async function runSteps(
  { report }: Context,
  view: ClusterView,
  steps: readonly FixStep[],
  options: MoveOptions,
): Promise<void> {
  const isControlled = (await readController(view.members)) !== null;
  const progress = report.progress(steps.length, 'steps');
  const mover = new KeyMover(view, options);
  try {
    for (const step of steps) {
      progress.note(describeStep(step));
      await runStep(view, mover, step, isControlled);
      progress.advance(1);
    }
  } finally {
    progress.end();
  }
}
