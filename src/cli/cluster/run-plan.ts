/**
 * The steps that reshard and rebalance share: checking the cluster, showing and saving a plan, and continuing
 * an unfinished one.
 */

import { counted } from '../../base/counted.js';
import { errorCode } from '../../base/errno.js';
import type { Address } from '../../client/address.js';
import { formatSlots, type Move } from '../../client/cluster/node-state.js';
import { compareSettings, databaseProblem } from '../../client/cluster/settings.js';
import { ClusterView } from '../../client/cluster/view.js';
import { databasesIn, readWholeLayout } from '../../client/cluster/whole-databases.js';
import { ToolError } from '../../client/errors.js';
import { runningMigrations } from '../../client/moves/atomic.js';
import { MoveRoom } from '../../client/moves/move-room.js';
import { requireHealthy } from './command-check.js';
import type { Context, MoveOptions } from './context.js';
import { KeyMover } from './key-mover.js';
import { describeMove, runMoves, totalSlots } from './moves.js';
import { SavedPlan } from './saved-plan.js';
import { waitForAgreement, waitForMigrations } from './waiting.js';

export interface PlanOptions extends MoveOptions {
  /** Continue the unfinished plan, even if it was made for another request. */
  readonly resume: boolean;
  readonly planFile: string | undefined;
  /** Ask before moving, unless --yes was given. */
  readonly confirm: boolean;
}

export interface MoveRequest {
  /** The command and the options that decide its plan, with nodes as IDs. */
  readonly words: readonly string[];
  plan(): Promise<readonly Move[]>;
}

/** Continues the unfinished plan if it was made for the same request. Otherwise makes a new one. */
export function runPlan(
  context: Context,
  seed: Address,
  options: PlanOptions,
  readRequest: (view: ClusterView) => Promise<MoveRequest>,
): Promise<boolean> {
  const { report } = context;
  return ClusterView.use(seed, context.access, async (first) => {
    const saved = SavedPlan.find(options.planFile, first);
    if (saved === null && options.resume)
      throw new ToolError(
        'There is no unfinished plan for this cluster. For one kept elsewhere, give --plan-file.',
      );
    const view = saved === null ? first : await settle(context, first);
    requireHealthy(context, saved === null ? view : withoutOpenSlots(view, saved.moves(view)));
    const request = options.resume ? null : await readRequest(view);
    if (saved !== null && (request === null || saved.answers(request.words, view)))
      return continuePlan(context, view, saved, options);

    requireHealthy(context, view);
    if (saved !== null) report.warning(`This replaces the unfinished "${saved.description}".`);
    const moves = await request!.plan();
    const room = await MoveRoom.check(moves, (id) => view.member(id));
    if (moves.length > 0 && !(await approve(context, view, moves, room, options))) return false;
    if (context.dryRun) return true;
    saved?.remove();
    if (moves.length === 0) return true;
    const plan = await SavedPlan.save(options.planFile, request!.words, options.legacy, moves).catch(
      (error: Error) => {
        if (options.planFile !== undefined || errorCode(error) === undefined) throw error;
        report.warning(
          `The plan is not saved, so it cannot be continued (${error.message}). See --plan-file.`,
        );
        return null;
      },
    );
    return complete(plan, () => runMoves(context, view, moves, room, options));
  });
}

/**
 * Waits for running migrations, which continue after the tool that started them has exited. Their outcome
 * decides which moves remain.
 */
async function settle(context: Context, view: ClusterView): Promise<ClusterView> {
  if ((await runningMigrations(view.primaries)).length > 0) {
    context.report.step('Waiting for a running migration');
    if (!(await waitForMigrations(context, view)))
      throw new ToolError('A migration is still running. Try again later, or raise --wait.');
  }
  await waitForAgreement(context, view);
  return view.refresh();
}

/** The slots that an interrupted key-by-key move has left open. */
function openSlots(view: ClusterView, moves: readonly Move[]) {
  return moves.flatMap((move) => {
    const [from, to] = [view.member(move.from.id), view.member(move.to.id)];
    return [...move.slots]
      .filter((slot) => from.migrating.get(slot) === to.id || to.importing.get(slot) === from.id)
      .map((slot) => ({ slot, from, to }));
  });
}

function withoutOpenSlots(
  view: ClusterView,
  moves: readonly Move[],
): Pick<ClusterView, 'members' | 'absent'> {
  const ours = new Set(openSlots(view, moves).map(({ slot }) => slot));
  const others = (open: ReadonlyMap<number, string>) =>
    new Map([...open].filter(([slot]) => !ours.has(slot)));
  return {
    members: view.members.map((one) => ({
      ...one,
      migrating: others(one.migrating),
      importing: others(one.importing),
    })),
    absent: view.absent,
  };
}

async function continuePlan(
  context: Context,
  view: ClusterView,
  saved: SavedPlan,
  given: PlanOptions,
): Promise<boolean> {
  const { report } = context;
  const options = { ...given, legacy: given.legacy || saved.legacy };
  const moves = saved.remaining(view);
  report.step(
    `Continuing "${saved.description}" from ${saved.file}: ${counted(totalSlots(moves), 'slot')} left`,
  );
  const room = await MoveRoom.check(moves, (id) => view.member(id));
  if (moves.length > 0 && !(await approve(context, view, moves, room, options))) return false;
  if (context.dryRun) return true;
  return complete(saved, async () => {
    const mover = new KeyMover(view, options);
    for (const { slot, from, to } of openSlots(view, saved.moves(view))) {
      report.line(`Finishing the open slot ${slot}`);
      await (to.slots.has(slot) ? mover.finishSlot(slot, from, to) : mover.moveSlot(slot, from, to));
    }
    await waitForAgreement(context, view);
    const now = await view.refresh();
    const left = saved.remaining(now);
    if (left.length > 0) await runMoves(context, now, left, room, options);
    else report.ok('The plan is complete.');
  });
}

/** Shows the moves and checks the settings and the room. False if the operator declines. @throws ToolError */
async function approve(
  context: Context,
  view: ClusterView,
  moves: readonly Move[],
  room: MoveRoom,
  { confirm, legacy }: PlanOptions,
): Promise<boolean> {
  const { report } = context;
  report.step(`Plan for moving ${counted(totalSlots(moves), 'slot')}:`);
  const layout = await readWholeLayout(view.members);
  for (const move of moves) {
    report.line(`  ${describeMove(move)}`);
    const databases = databasesIn(layout, move);
    if (databases.length === 0) continue;
    report.line(`    with the whole database${databases.length > 1 ? 's' : ''} ${formatSlots(databases)}`);
    if (legacy)
      throw new ToolError('Nothing was moved: a whole database cannot move key by key. Leave out --legacy.');
  }
  for (const text of room.notes) report.line(`  ${text}`);
  const { errors, warnings } = await compareSettings(view.members);
  for (const text of [...errors, ...warnings, ...room.warnings]) report.warning(text);
  for (const move of moves) await requireDatabases(view, move);
  if (room.obstacles.length > 0) throw new ToolError([...room.obstacles, 'Nothing was moved.'].join('\n'));
  return context.dryRun || !confirm || context.yes || report.confirm('Move these slots?');
}

async function requireDatabases(view: ClusterView, { from, to }: Move): Promise<void> {
  const problem = await databaseProblem(view.member(from.id), [
    view.member(to.id),
    ...view.replicasOf(to.id),
  ]);
  if (problem !== null) throw new ToolError(`Nothing was moved: ${problem}.`);
}

async function complete(plan: SavedPlan | null, move: () => Promise<void>): Promise<boolean> {
  try {
    await move();
  } catch (error) {
    if (plan === null || !(error instanceof ToolError)) throw error;
    throw new ToolError(
      `${error.message}\nRun the same command again to continue. The plan is in ${plan.file}.`,
    );
  }
  plan?.remove();
  return true;
}
