/**
 * `kvasir cluster hand-over`: has a replica take a node's slots, so that the node can stop. Unlike `restart`, it does not
 * need a healthy cluster, because the node stops in any case.
 */
import { Deadline } from '../../../base/deadline.js';
import type { Address } from '../../../client/address.js';
import { ClusterView, type Member } from '../../../client/cluster/view.js';
import { NodeError, ToolError } from '../../../client/errors.js';
import { readInfo } from '../../../client/info.js';
import type { Context } from '../context.js';
import { attemptFailover, FAILOVER_ATTEMPTS } from './failover.js';
import { ClusterWatcher } from './watcher.js';

/**
 * How long to wait if no replica is connected, or the controller has no majority. It is short, because neither
 * will change while the whole cluster is stopping.
 */
const CONNECT_MS = 10_000;

/**
 * All waits share one deadline, because the caller has a grace period. Only a failover that has begun runs past it.
 * @throws ToolError if the node still has slots
 */
export async function runHandOver(context: Context, address: Address): Promise<boolean> {
  const { report, waitMs } = context;
  const deadline = new Deadline(waitMs);
  const watcher = new ClusterWatcher(context, await ClusterView.load(address, context.access));
  const { id, name } = watcher.view.members[0]!;
  try {
    if (!ownsSlots(watcher.view, id)) {
      report.ok(`${name} has no slots to hand over.`);
      return true;
    }
    report.step(`Handing over the slots of ${name}`);
    for (let attempts = 0; ;) {
      const successor = await waitForSuccessor(watcher, id, deadline);
      if (successor === null) {
        if (await waitUntilKnown(context, watcher, id, deadline)) break;
        continue;
      }
      if (attempts > 0 && deadline.hasPassed)
        throw new ToolError(`${successor.name} did not take over in ${waitMs / 1000} s. See its log.`);
      if (++attempts > FAILOVER_ATTEMPTS)
        throw new ToolError(
          `${successor.name} did not take over in ${FAILOVER_ATTEMPTS} attempts. See its log.`,
        );
      if (context.dryRun) {
        report.line(`  would fail over to ${successor.name}`);
        return true;
      }
      await attemptFailover(context, watcher, successor).catch((error) => {
        if (!(error instanceof NodeError)) throw error;
        report.warning(error.message);
      });
    }
    report.ok(`${name} has handed over its slots.`);
    return true;
  } finally {
    watcher.view.close();
  }
}

/**
 * Whether the node still owns slots. False as soon as a former replica claims them, even if the node itself
 * has not learned that yet.
 */
function ownsSlots(view: ClusterView, id: string): boolean {
  const { slots, epoch, lines } = view.member(id);
  const [first] = slots;
  // Consider only former replicas. Any other primary got the slot by migration, so the node may still own its
  // other slots.
  const promoted = view.primaries.filter((other) =>
    lines.some((line) => line.id === other.id && line.primaryId === id),
  );
  return first !== undefined && !promoted.some((other) => other.slots.has(first) && other.epoch > epoch);
}

/**
 * Waits until all nodes know the new primary. Until then they redirect clients to the node that is about to stop.
 * False if the slots have returned to that node, as they do when its successor stops too.
 */
async function waitUntilKnown(
  { report }: Context,
  watcher: ClusterWatcher,
  id: string,
  deadline: Deadline,
): Promise<boolean> {
  const hasSlotsAgain = (view: ClusterView): boolean =>
    view.members.some((member) => member.id === id) && ownsSlots(view, id);
  const problem = await watcher.until(
    async (view) => (hasSlotsAgain(view) ? null : unawareNode(view, id)),
    deadline.leftMs,
  );
  if (problem !== null) report.warning(problem);
  return !hasSlotsAgain(watcher.view);
}

function unawareNode({ members }: ClusterView, id: string): string | null {
  const node = members.find(({ lines }) => lines.some((line) => line.id === id && line.slots.count > 0));
  return node === undefined ? null : `${node.name} has not heard of the failover`;
}

/** Null if the node has lost its slots meanwhile. @throws ToolError */
async function waitForSuccessor(
  watcher: ClusterWatcher,
  id: string,
  deadline: Deadline,
): Promise<Member | null> {
  const { name } = watcher.view.member(id);
  const fail = (problem: string): never => {
    throw new ToolError(`${name} keeps its slots: ${problem}.`);
  };
  let successor: Member | null = null;
  let connected = false;
  const look = async (view: ClusterView): Promise<string | null> => {
    successor = null;
    if (!ownsSlots(view, id)) return null;
    const primary = view.member(id);
    if (!primary.lines.some(({ primaryId }) => primaryId === id)) fail('it has no replica');
    const { connected_slaves, master_replid, durable_majority } = await readInfo(
      primary.connection,
      'replication',
    );
    connected = Number(connected_slaves) > 0 && durable_majority !== '0';
    if (durable_majority === '0') return 'it does not reach a majority of the voters';
    successor = await bestReplica(view.replicasOf(id), master_replid);
    if (successor !== null) return null;
    return connected ? 'no replica is in sync' : 'no replica is connected';
  };
  let problem = await watcher.until(look, Math.min(CONNECT_MS, deadline.leftMs));
  if (problem !== null && connected && !deadline.hasPassed)
    problem = await watcher.until(look, deadline.leftMs);
  return problem === null ? successor : fail(problem);
}

/** The in-sync replica with the greatest offset. `history` is the primary's replication ID. */
async function bestReplica(replicas: readonly Member[], history: string | undefined): Promise<Member | null> {
  const states = await Promise.all(
    replicas.map(async (member) => ({ member, info: await readInfo(member.connection, 'replication') })),
  );
  const [best] = states
    .filter(({ info }) => info.master_link_status === 'up' && info.master_replid === history)
    .filter(({ info }) => !(Number(info.replica_failed_commands) > 0) && info.durable_in_sync !== '0')
    .sort((a, b) => Number(b.info.slave_repl_offset) - Number(a.info.slave_repl_offset));
  return best?.member ?? null;
}
