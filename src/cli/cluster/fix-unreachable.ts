/** Keeps `kvasir cluster fix` from passing over a node that does not answer and may have the newest keys. */
import { findings } from '../../client/cluster/check.js';
import { type AbsentNode, ClusterView, RESTARTED } from '../../client/cluster/view.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { readSetting } from '../../client/info.js';
import type { Context } from './context.js';
import { until } from './waiting.js';

/** The reasons of a node that has accepted the connection: it is silent, or has replied with an error. */
const ACCEPTS_CONNECTIONS = /^(no answer to |[A-Z]{3,} )/;
const DEFAULT_NODE_TIMEOUT_MS = 15_000;
/** A silent node is suspected one node timeout after a ping, which is sent up to half a timeout after its last answer. The rest is margin. */
const NODE_TIMEOUTS_TO_SUSPECT = 2;

/**
 * The unreachable nodes that may have the keys of an open or uncovered slot: its owner, the target of its
 * migration, their replicas, and replicas whose primary was forgotten.
 */
export function absentHolders({ members, absent }: ClusterView): AbsentNode[] {
  const { uncovered } = findings(members, absent);
  const lines = members.flatMap((member) => member.lines);
  const targets = new Set(members.flatMap(({ migrating }) => [...migrating.values()]));
  const primaries = absent.filter(
    ({ id, replica, slots }) => slots.count > 0 || (!replica && targets.has(id)),
  );
  const replicas = absent.filter(
    ({ replica, primaryId }) =>
      replica &&
      (primaries.some(({ id }) => id === primaryId) ||
        (uncovered.count > 0 && !lines.some(({ id }) => id === primaryId))),
  );
  return [...new Set([...primaries, ...replicas])];
}

/** For a run without --with-unreachable-primaries. @throws ToolError */
export function requireNoAbsentHolder(view: ClusterView): void {
  const holders = absentHolders(view);
  if (holders.length === 0) return;
  const list = holders.map(({ name, reason }) => `${name} (${reason})`).join(', ');
  const problem = holders.some(({ slots }) => slots.count > 0)
    ? `Unreachable primaries own slots: ${list}. Reassigning these slots loses their keys.`
    : `Unreachable nodes may have keys of these slots: ${list}. Fixing the slots without them loses those keys.`;
  throw new ToolError(`${problem} Start the nodes, or use --with-unreachable-primaries to do it anyway.`);
}

/**
 * Refuses to pass over a node that only this tool cannot reach, as behind a load balancer or with another password. A node
 * that has just fallen silent looks the same, so this waits for the others to notice.
 * @returns the view afterwards. @throws ToolError
 */
export async function waitUntilLost(context: Context, view: ClusterView): Promise<ClusterView> {
  if (runningHolder(view) === null) return view;
  context.report.step('Waiting for the nodes to confirm that the unreachable ones are down');
  const setting = await readSetting(view.members[0]!.connection, 'cluster-node-timeout');
  const suspectMs = NODE_TIMEOUTS_TO_SUSPECT * Number(setting ?? DEFAULT_NODE_TIMEOUT_MS);
  const waitMs = Math.min(context.waitMs, suspectMs);
  let now = view;
  await until({ ...context, waitMs }, view, (next) => {
    now = next;
    return runningHolder(now) === null;
  });
  const problem = runningHolder(now);
  if (problem === null) return now;
  throw new ToolError(
    `${problem}, and it may have the newest keys. Nothing was changed. ` +
      'Run this where it answers, or stop it and try again after cluster-node-timeout.',
  );
}

function runningHolder(view: ClusterView): string | null {
  const problems = absentHolders(view).flatMap(({ id, name, reason }) => {
    const peer = view.memberReaching(id);
    if (peer === undefined) return [];
    return `${name} does not answer (${reason}), but ${peer.name} has not found it to be down`;
  });
  return problems.join('; ') || null;
}

/**
 * Asks before a step that loses what only the `passedOver` nodes have. --yes does not cover a replica that may just
 * be stalled. @throws ToolError
 */
export async function confirmLoss(
  { report, yes }: Context,
  passedOver: readonly AbsentNode[],
  question: string,
): Promise<boolean> {
  if (!yes) return report.confirm(question);
  const stalled = passedOver.find(({ replica, reason }) => replica && ACCEPTS_CONNECTIONS.test(reason));
  if (stalled === undefined) return true;
  throw new ToolError(
    `The replica ${stalled.name} may have the newest keys, and still accepts connections (${stalled.reason}). ` +
      'Nothing was changed. Wait for it. To go on without it, stop it or leave out --yes.',
  );
}

/**
 * The operator may have taken long to confirm. A node that has returned or taken over meanwhile may have newer data,
 * and one that has restarted may have less.
 * @param hasChanged a further test of the present state
 * @throws ToolError
 */
export async function requireUnchanged(
  view: ClusterView,
  hasChanged: (now: ClusterView) => Promise<boolean> = async () => false,
): Promise<void> {
  // This fails for a member that has stopped.
  await view.refresh();
  const { address, connection } = view.members[0]!;
  const { uncovered } = findings(view.members, view.absent);
  return ClusterView.use(address, connection.access, async (now) => {
    const restarted = view.members.find(({ id, runId }) =>
      now.members.some((one) => one.id === id && one.runId !== runId),
    );
    if (restarted !== undefined) throw new NodeError(restarted.name, RESTARTED);
    const isOutdated = now.members.some(
      ({ id, replica, slots }) =>
        !view.members.some((before) => before.id === id && (replica || !before.replica)) ||
        [...slots].some((slot) => uncovered.has(slot)),
    );
    if (isOutdated || (await hasChanged(now)))
      throw new ToolError('The cluster has changed meanwhile. Nothing was changed. Run this command again.');
  });
}
