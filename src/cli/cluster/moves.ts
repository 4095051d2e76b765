/** Runs slot moves, atomically where both nodes support it. */

import { counted } from '../../base/counted.js';
import { formatSlots, type Move } from '../../client/cluster/node-state.js';
import type { ClusterView, Member } from '../../client/cluster/view.js';
import { ToolError } from '../../client/errors.js';
import { migratesAtomically, mixesUpDatabases, moveAtomically } from '../../client/moves/atomic.js';
import type { MoveRoom } from '../../client/moves/move-room.js';
import type { Progress } from '../report.js';
import type { Context, MoveOptions } from './context.js';
import { KeyMover } from './key-mover.js';
import { requireMajority } from './require-durable.js';
import { waitForAgreement } from './waiting.js';

export function describeMove({ from, to, slots }: Move): string {
  return `${counted(slots.count, 'slot')} from ${from.name} to ${to.name}: ${formatSlots(slots)}`;
}

export function totalSlots(moves: readonly Move[]): number {
  return moves.reduce((sum, { slots }) => sum + slots.count, 0);
}

/** @throws ToolError; the moves before the one that failed have been made. */
export async function runMoves(
  context: Context,
  view: ClusterView,
  moves: readonly Move[],
  room: MoveRoom,
  options: MoveOptions,
): Promise<void> {
  const { report } = context;
  const isControlled = await requireMajority(context, view);
  const legacy = await keyByKey(context, view, moves, options);
  if (isControlled && legacy.size > 0)
    report.warning(
      'durable-replication does not cover keys that are moved one by one. A failover meanwhile can lose them.',
    );
  const progress = report.progress(totalSlots(moves), 'slots');
  try {
    for (const move of moves) {
      progress.line(`Moving ${describeMove(move)}`);
      if (legacy.has(move)) await moveByKeys(view, move, options, progress);
      else for (const step of room.steps(move)) await runAtomicMove(view, step, progress);
    }
  } finally {
    progress.end();
  }
  if (!(await waitForAgreement(context, view))) {
    throw new ToolError(
      'The slots were moved, but the change has not reached every node. Run "kvasir cluster check".',
    );
  }
  report.ok(`${counted(totalSlots(moves), 'slot')} moved.`);
}

/** Returns the moves that must go key by key, with a warning unless --legacy was given. */
async function keyByKey(
  { report }: Context,
  view: ClusterView,
  moves: readonly Move[],
  { legacy }: MoveOptions,
): Promise<Set<Move>> {
  if (legacy) return new Set(moves);
  const involved = new Set(moves.flatMap(({ from, to }) => [from.id, to.id]));
  const withoutAtomicSupport: Member[] = [];
  for (const id of involved) {
    const member = view.member(id);
    if (!(await migratesAtomically(member))) withoutAtomicSupport.push(member);
  }
  if (withoutAtomicSupport.length > 0) {
    const names = withoutAtomicSupport.map(({ name }) => name).join(' ');
    report.warning(
      `No CLUSTER MIGRATESLOTS on ${names}: slots from and to these nodes are moved key by key.`,
    );
  }
  const ids = withoutAtomicSupport.map(({ id }) => id);
  const byKeys = new Set<Move>();
  for (const move of moves) {
    const { from, to } = move;
    if (ids.includes(from.id) || ids.includes(to.id)) {
      byKeys.add(move);
    } else if (await mixesUpDatabases(view.member(from.id), view.member(to.id))) {
      report.warning(
        `Moving slots from ${from.name} to ${to.name} key by key: with several databases, ` +
          'atomic migration with this version of Valkey can put writes into the wrong database.',
      );
      byKeys.add(move);
    }
  }
  return byKeys;
}

async function runAtomicMove(
  view: ClusterView,
  { from, to, slots }: Move,
  progress: Progress,
): Promise<void> {
  await moveAtomically(view.member(from.id), view.member(to.id), slots, (state) => progress.note(state));
  progress.note('');
  progress.advance(slots.count);
}

async function moveByKeys(
  view: ClusterView,
  { from, to, slots }: Move,
  options: MoveOptions,
  progress: Progress,
): Promise<void> {
  let keys = 0;
  const mover = new KeyMover(view, options, (count) => {
    keys += count;
    progress.note(counted(keys, 'key'));
  });
  for (const slot of slots) {
    try {
      await mover.moveSlot(slot, view.member(from.id), view.member(to.id));
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      throw new ToolError(
        `${error.message} (slot ${slot} may be left open; continuing or "kvasir cluster fix" closes it)`,
      );
    }
    progress.advance(1);
  }
}
