/**
 * Checks whether a cluster can lose a node safely: every node is up and agrees with the others, and every
 * replica is in sync.
 */

import { readInfo, servesClients } from '../info.js';
import { findings } from './check.js';
import { awaitedDurability, readDurableNodes } from './durable.js';
import { healthOf } from './nodes-text.js';
import type { ClusterView, Member } from './view.js';

/** The state of one wait for a healthy cluster. Call problem() repeatedly with fresh views. */
export class HealthCheck {
  /**
   * By replication ID, the offset that replicas must reach. It is fixed at the first poll, because writes
   * keep advancing the primary's offset.
   */
  readonly #offsets = new Map<string, number>();
  /** The pairs of nodes that have been seen to talk. In a large cluster, some ping is always on its way. */
  readonly #pairs = new Set<string>();

  /** The first problem, or null. @throws NodeError */
  async problem(view: ClusterView): Promise<string | null> {
    const [absent] = view.absent;
    if (absent !== undefined) return `${absent.name} does not answer: ${absent.reason}`;
    const problem =
      findings(view.members, []).errors[0] ?? this.#busProblem(view.members) ?? roleProblem(view.members);
    if (problem !== null) return problem;
    const problems = await Promise.all([
      ...view.members.map(serviceProblem),
      ...view.primaries.map((primary) => this.#syncProblem(primary, view.replicasOf(primary.id))),
    ]);
    return problems.find((text) => text !== null) ?? awaitedDurability(await readDurableNodes(view.members));
  }

  #busProblem(members: readonly Member[]): string | null {
    let problem: string | null = null;
    for (const { name, lines, runId } of members) {
      const healths = new Map(lines.map((line) => [line.id, healthOf(line)]));
      for (const other of members) {
        const [pair, health = 'down'] = [
          `${name} ${other.name} ${runId} ${other.runId}`,
          healths.get(other.id),
        ];
        if (health === 'up') this.#pairs.add(pair);
        else if (health === 'down') this.#pairs.delete(pair);
        if (!this.#pairs.has(pair)) problem ??= `${name} does not reach ${other.name}`;
      }
    }
    return problem;
  }

  async #syncProblem(primary: Member, replicas: readonly Member[]): Promise<string | null> {
    const ours = await readInfo(primary.connection, 'replication');
    const history = ours.master_replid ?? '';
    if (!this.#offsets.has(history)) this.#offsets.set(history, Number(ours.master_repl_offset));
    for (const { name, connection } of replicas) {
      const info = await readInfo(connection, 'replication');
      if (info.master_link_status !== 'up' || info.master_replid !== history)
        return `${name} has not synchronized with ${primary.name}`;
      if (Number(info.replica_failed_commands) > 0) return `${name} has diverged from ${primary.name}`;
      if (Number(info.slave_repl_offset) < this.#offsets.get(history)!)
        return `${name} lags behind ${primary.name}`;
    }
    const online = Object.values(ours).filter((value) => value.includes('state=online')).length;
    return online < replicas.length ? `${primary.name} is still synchronizing a replica` : null;
  }
}

function roleProblem(members: readonly Member[]): string | null {
  for (const { name, lines } of members) {
    const byId = new Map(lines.map((line) => [line.id, line]));
    for (const other of members) {
      if (byId.get(other.id)?.primaryId !== other.primaryId)
        return `${name} has not learned the role of ${other.name}`;
    }
  }
  const primaries = new Set(members.filter(({ replica }) => !replica).map(({ id }) => id));
  const orphan = members.find(({ replica, primaryId }) => replica && !primaries.has(primaryId ?? ''));
  return orphan === undefined ? null : `${orphan.name} follows a node that is not a primary`;
}

async function serviceProblem({ name, connection }: Member): Promise<string | null> {
  if ((await readInfo(connection, 'persistence')).loading === '1') return `${name} is loading its data`;
  return (await servesClients(connection)) ? null : `${name} reports cluster_state:fail`;
}
