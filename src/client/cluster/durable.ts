/** The state of `durable-replication` on the nodes of a cluster, as INFO reports it. */
import { parseInfo } from '../../base/info-text.js';
import { type ControllerState, MIN_VOTERS_FOR_FAILOVER, parseController, votersFor } from './controller.js';
import type { Member } from './view.js';

export interface DurableState {
  /** `off` also for a server that does not have the mode. */
  readonly mode: string;
  /** Why the mode is not in force, or not yet. */
  readonly reason: string | null;
  /** Null on a replica. */
  readonly inSyncReplicas: number | null;
  /** Null on a primary, and until the controller has taken over. */
  readonly inSync: boolean | null;
  /** The mean time for which recent replies were held. */
  readonly addedLatencyUs: number;
  readonly controller: ControllerState | null;
}

export interface DurableNode extends Pick<Member, 'id' | 'name' | 'primaryId'>, DurableState {}

/** `info` is the text of INFO with its replication section. */
export function parseDurableState(info: string): DurableState {
  const fields = parseInfo(info);
  const field = (name: string) => fields[`durable_${name}`] ?? null;
  const [replicas, inSync] = [field('in_sync_replicas'), field('in_sync')];
  return {
    mode: field('replication') ?? 'off',
    reason: field('reason'),
    inSyncReplicas: replicas === null ? null : Number(replicas),
    inSync: inSync === null ? null : inSync === '1',
    addedLatencyUs: Number(field('recent_wait_usec')),
    controller: parseController(fields),
  };
}

/** @throws NodeError */
export function readDurableNodes(members: readonly Member[]): Promise<DurableNode[]> {
  return Promise.all(
    members.map(async ({ id, name, primaryId, connection }) => ({
      id,
      name,
      primaryId,
      ...parseDurableState(String(await connection.ask(['INFO', 'replication']))),
    })),
  );
}

export const hasModeOn = ({ mode }: DurableState): boolean => mode !== 'off';

/** Null if the mode is on for all nodes or for none. */
export function mixedModeProblem(nodes: readonly DurableNode[]): string | null {
  const off = nodes.filter((node) => !hasModeOn(node)).map(({ name }) => name);
  if (off.length === 0 || off.length === nodes.length) return null;
  return (
    `durable-replication is not in force: it is on for ${nodes.length - off.length} of ${nodes.length} nodes, ` +
    `and off or unsupported on ${off.join(' ')}`
  );
}

/** One problem for each node on which durable-replication is on but not in force. */
export function modeProblems(nodes: readonly DurableNode[]): string[] {
  return nodes
    .filter((node) => hasModeOn(node) && node.mode !== 'in-force')
    .map(({ name, reason }) => `durable-replication is not in force on ${name}: ${reason}`);
}

/**
 * Reports replicas that are not in sync. Both the replica and its primary must report it as in sync, because
 * a replica may learn late that it has left the in-sync set, or believe that it has joined before that is
 * confirmed.
 */
export function syncProblems(nodes: readonly DurableNode[]): string[] {
  return nodes.flatMap(({ id, name, inSyncReplicas }) => {
    if (inSyncReplicas === null) return [];
    const replicas = nodes.filter(({ primaryId }) => primaryId === id);
    const excluded = replicas.filter(({ inSync }) => inSync !== true);
    if (excluded.length > 0)
      return excluded.map((replica) => `${replica.name} is not in the in-sync set of ${name}`);
    return inSyncReplicas < replicas.length
      ? [`${name} has ${inSyncReplicas} of ${replicas.length} replicas in sync`]
      : [];
  });
}

/** The reason why the controller does not yet have its leader and all the voters that `nodes` can give it, or null. */
export function awaitedVoters(nodes: readonly DurableNode[]): string | null {
  for (const { name, controller } of nodes) {
    if (controller === null) continue;
    if (controller.leader === null) return `${name} does not reach a majority of the voters`;
    const wanted = Math.min(
      votersFor(nodes.length),
      Math.max(MIN_VOTERS_FOR_FAILOVER, controller.wantedVoters),
    );
    const voters = nodes.filter(({ id }) => controller.voters.includes(id));
    // A change of voters passes through an even number.
    if (voters.length < wanted || controller.voters.length % 2 === 0)
      return `${name} knows ${voters.length} reachable voters, and the controller should have ${wanted}`;
    if (controller.voters.length === 1 && voters[0]!.primaryId !== null)
      return `the only voter is still the replica ${voters[0]!.name}`;
  }
  return null;
}

/**
 * The reason why durable-replication is not yet in force with all voters and all replicas in sync, or null.
 * Also null if a node has it off, since waiting would not help.
 */
export function awaitedDurability(nodes: readonly DurableNode[]): string | null {
  if (!nodes.every(hasModeOn)) return null;
  return modeProblems(nodes)[0] ?? syncProblems(nodes)[0] ?? awaitedVoters(nodes);
}
