/** Polls the nodes until a change has spread over the cluster bus. */

import { Deadline } from '../../base/deadline.js';
import { sleep } from '../../base/timers.js';
import { agreed, joined } from '../../client/cluster/check.js';
import { readController } from '../../client/cluster/controller.js';
import { awaitedDurability, awaitedVoters, readDurableNodes } from '../../client/cluster/durable.js';
import type { ClusterView } from '../../client/cluster/view.js';
import type { Requester } from '../../client/connection.js';
import { readInfo, servesClients } from '../../client/info.js';
import { runningMigrations } from '../../client/moves/atomic.js';
import { findBusMismatches } from './bus-mismatches.js';
import type { Context } from './context.js';
import { findUserMismatch } from './user-mismatches.js';

const PERIOD_MS = 100;
const USUAL_JOIN_MS = 5000;

/** Returns false on timeout. */
export async function until(
  { waitMs }: Context,
  view: ClusterView,
  good: (view: ClusterView) => boolean | Promise<boolean>,
) {
  const deadline = new Deadline(waitMs);
  for (;;) {
    const now = await view.refresh();
    if (await good(now)) return true;
    if (deadline.hasPassed) return false;
    await sleep(PERIOD_MS);
  }
}

/** Waits until all nodes know each other and agree on slot ownership. */
export function waitForJoin(context: Context, view: ClusterView): Promise<boolean> {
  let hasWarned = false;
  // A new node has its own users until it has joined.
  const usersDue = new Deadline(USUAL_JOIN_MS);
  return until(context, view, async (now) => {
    if (joined(now.members)) return true;
    if (hasWarned) return false;
    const users = usersDue.hasPassed ? await findUserMismatch(now) : null;
    for (const text of users === null ? await findBusMismatches(now) : [users]) {
      context.report.warning(text);
      hasWarned = true;
    }
    return false;
  });
}

/** Waits until all nodes agree on slot ownership. */
export function waitForAgreement(context: Context, view: ClusterView): Promise<boolean> {
  return until(context, view, ({ members }) => agreed(members));
}

/** Waits until no node has slots whose owner is unknown after an interrupted migration ("slots in doubt"). */
export function waitForNoDoubt(context: Context, view: ClusterView): Promise<boolean> {
  return until(context, view, ({ members }) => members.every(({ slotsInDoubt }) => !slotsInDoubt));
}

/** Waits until no atomic migration is running. */
export function waitForMigrations(context: Context, view: ClusterView): Promise<boolean> {
  return until(context, view, async ({ primaries }) => (await runningMigrations(primaries)).length === 0);
}

/** Waits until every node lists each replica under its primary. */
export function waitForReplicas(
  context: Context,
  view: ClusterView,
  pairs: readonly { readonly replica: string; readonly primary: string }[],
): Promise<boolean> {
  return until(context, view, ({ members }) =>
    members.every(({ lines }) =>
      pairs.every(({ replica, primary }) => lines.find(({ id }) => id === replica)?.primaryId === primary),
    ),
  );
}

/** Waits until every node reports cluster_state:ok. */
export function waitForService(context: Context, view: ClusterView): Promise<boolean> {
  return untilAll(context, view, servesClients);
}

/** Waits until every replica has finished its initial sync. */
export function waitForSync(context: Context, view: ClusterView): Promise<boolean> {
  return untilAll(context, view, async (connection) => {
    const { role, master_link_status } = await readInfo(connection, 'replication');
    return role === 'master' || master_link_status === 'up';
  });
}

/** If every node has `durable-replication` on, waits until it is in force and every replica is in sync. */
export function waitForDurability(context: Context, view: ClusterView): Promise<boolean> {
  return until(
    context,
    view,
    async ({ members }) => awaitedDurability(await readDurableNodes(members)) === null,
  );
}

/** Waits until the controller, if there is one, has a leader. */
export function waitForLeader(context: Context, view: ClusterView): Promise<boolean> {
  return until(context, view, async ({ members }) => (await readController(members))?.leader !== null);
}

/** Waits until the controller, if there is one, has all its voters. Until then the loss of one node may stop it. */
export async function waitForVoters(context: Context, view: ClusterView): Promise<void> {
  let problem: string | null = null;
  const hasVoters = async ({ members }: ClusterView): Promise<boolean> => {
    problem = awaitedVoters(await readDurableNodes(members));
    return problem === null;
  };
  if ((await readController(view.members)) !== null && !(await until(context, view, hasVoters)))
    context.report.warning(`Timed out waiting for the voters: ${problem}.`);
}

async function untilAll(
  { waitMs }: Context,
  { members }: ClusterView,
  holds: (connection: Requester) => Promise<boolean>,
): Promise<boolean> {
  const deadline = new Deadline(waitMs);
  for (;;) {
    const results = await Promise.all(members.map(({ connection }) => holds(connection)));
    if (results.every(Boolean)) return true;
    if (deadline.hasPassed) return false;
    await sleep(PERIOD_MS);
  }
}
