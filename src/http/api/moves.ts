/** Plans, starts and cancels slot migrations. The nodes carry them out, so nothing here outlives a request. */

import { findings } from '../../client/cluster/check.js';
import { type Move, slotSet } from '../../client/cluster/node-state.js';
import { isReplica } from '../../client/cluster/nodes-text.js';
import { databaseProblem } from '../../client/cluster/settings.js';
import { type Member, readMember } from '../../client/cluster/view.js';
import type { Argument } from '../../client/connection.js';
import { migratesAtomically, mixesUpDatabases } from '../../client/moves/atomic.js';
import { MoveRoom } from '../../client/moves/move-room.js';
import { rebalancePlan } from '../../client/moves/plan-moves.js';
import { ranges, SlotSet } from '../../cluster/view/slot-set.js';
import { HttpError, toHttpError } from '../errors.js';
import { allOf, type Session } from '../session.js';
import type { MoveFindings, NodeId, SlotMove } from './contract.js';
import type { Endpoint, Input } from './input.js';
import { askWrite } from './writes.js';

type MemberMove = Move & { readonly from: Member; readonly to: Member };

/** @throws HttpError unless the primaries agree on one owner for every slot. */
async function loadPrimaries(session: Session): Promise<Member[]> {
  const lines = (await session.nodes()).filter((line) => !isReplica(line) && !line.flags.has('fail'));
  const primaries = await allOf(lines.map(async ({ id }) => readMember(await session.connect(id))));
  const [problem] = findings(primaries, []).errors;
  if (problem !== undefined) throw new HttpError(409, `Slots cannot be moved now: ${problem}.`);
  return primaries;
}

function findPrimary(primaries: readonly Member[], id: NodeId): Member {
  const primary = primaries.find((candidate) => candidate.id === id);
  if (primary === undefined) throw new HttpError(404, 'The cluster has no working primary with this id.');
  return primary;
}

function describeMove({ from, to, slots }: Move): SlotMove {
  return { from: from.id, to: to.id, slots: ranges(slots) };
}

export const planMove: Endpoint<'plan-move'> = async (session, input) => {
  const wanted = input.slots('slots');
  const primaries = await loadPrimaries(session);
  const to = findPrimary(primaries, input.bytes('to'));
  return primaries
    .map((from) => ({ from, to, slots: slotSet([...from.slots].filter((slot) => wanted.has(slot))) }))
    .filter(({ from, slots }) => from !== to && slots.count > 0)
    .map(describeMove);
};

export const planRebalance: Endpoint<'plan-rebalance'> = async (session, input) => {
  const primaries = await loadPrimaries(session);
  const weights = new Map(
    input
      .objects('weights')
      .map((item) => [findPrimary(primaries, item.bytes('node')).id, item.number('weight')]),
  );
  if (primaries.every(({ id }) => weights.get(id) === 0)) input.invalid('weights', 'at least one above 0');
  return rebalancePlan(primaries, { weights, useEmpty: true, threshold: 0 }).moves.map(describeMove);
};

/** The replicas of `primary` that answer. */
async function replicasOf(session: Session, primary: Member): Promise<Pick<Member, 'name' | 'connection'>[]> {
  const lines = primary.lines.filter((line) => line.primaryId === primary.id && !line.flags.has('fail'));
  const results = await Promise.allSettled(lines.map(({ id }) => session.connect(id)));
  return results.flatMap((result) =>
    result.status === 'fulfilled' ? [{ name: result.value.name, connection: result.value }] : [],
  );
}

async function checkMove(session: Session, from: Member, to: Member, slots: SlotSet): Promise<void> {
  if (![...slots].every((slot) => from.slots.has(slot)))
    throw new HttpError(409, `${from.name} no longer owns all of these slots. Preview the move again.`);
  const problem = await databaseProblem(from, [to, ...(await replicasOf(session, to))]);
  if (problem !== null) throw new HttpError(409, `Nothing was moved: ${problem}.`);
  if (
    (await migratesAtomically(from)) &&
    (await migratesAtomically(to)) &&
    !(await mixesUpDatabases(from, to))
  )
    return;
  throw new HttpError(
    409,
    `Slots must move key by key from ${from.name} to ${to.name}. Use "kvasir cluster reshard".`,
  );
}

async function findingsOf(primaries: readonly Member[], moves: readonly Move[]): Promise<MoveFindings> {
  const { warnings, obstacles, needsSteps } = await MoveRoom.check(moves, (id) => findPrimary(primaries, id));
  if (obstacles.length > 0 || !needsSteps) return { warnings, obstacles };
  const advice = 'Move fewer slots at a time, or use "kvasir cluster reshard", which does.';
  return { warnings: [], obstacles: [...warnings, advice] };
}

function readMoves(input: Input<{ moves: readonly SlotMove[] }>, primaries: readonly Member[]): MemberMove[] {
  const taken = new SlotSet();
  return input.objects('moves').map((move) => ({
    from: findPrimary(primaries, move.bytes('from')),
    to: findPrimary(primaries, move.bytes('to')),
    slots: move.slots('slots', taken),
  }));
}

export const checkMoves: Endpoint<'check-moves'> = async (session, input) => {
  const primaries = await loadPrimaries(session);
  return findingsOf(primaries, readMoves(input, primaries));
};

export const migrate: Endpoint<'migrate'> = async (session, input) => {
  const primaries = await loadPrimaries(session);
  const moves = readMoves(input, primaries);
  const argsBySource = new Map<Member, Argument[]>();
  for (const { from, to, slots } of moves) {
    await checkMove(session, from, to, slots);
    argsBySource.set(from, [
      ...(argsBySource.get(from) ?? []),
      'SLOTSRANGE',
      ...ranges(slots).flat(),
      'NODE',
      to.id,
    ]);
  }
  const { obstacles } = await findingsOf(primaries, moves);
  if (obstacles.length > 0) throw new HttpError(409, `${obstacles.join(' ')} Nothing was moved.`);
  const started: string[] = [];
  for (const [{ name, connection }, args] of argsBySource) {
    try {
      await askWrite(connection, ['CLUSTER', 'MIGRATESLOTS', ...args]);
      started.push(name);
    } catch (error) {
      const { status, message } = toHttpError(error);
      const partial = started.length === 0 ? '' : ` (The moves from ${started.join(', ')} have started.)`;
      throw new HttpError(status, message + partial);
    }
  }
  return null;
};

export const cancelMigrations: Endpoint<'cancel-migrations'> = async (session, input) => {
  const source = await session.connect(input.bytes('node'));
  await askWrite(source, ['CLUSTER', 'CANCELSLOTMIGRATIONS']);
  return null;
};
