/** Reports the nodes, migrations and slot load of a cluster. */

import { keyCount, parseInfo } from '../../base/info-text.js';
import { SLOTS } from '../../base/slots.js';
import { largestWholeLayout } from '../../base/whole-databases.js';
import { newestReport } from '../../client/cluster/controller.js';
import { parseDurableState } from '../../client/cluster/durable.js';
import { stateOf } from '../../client/cluster/node-state.js';
import { healthOf, type NodeLine } from '../../client/cluster/nodes-text.js';
import type { Migration } from '../../client/moves/atomic.js';
import { CANCELLED_REASON } from '../../cluster/migration/job.js';
import { ranges } from '../../cluster/view/slot-set.js';
import { toHttpError } from '../errors.js';
import { END_STATES, readMigrations } from '../migrations.js';
import { listOf, recordOf } from '../replies.js';
import { allOf, type Session } from '../session.js';
import type { ClusterNode, MigrationStatus, NodeStatus } from './contract.js';
import { type Answer, clusterOutage, clusterRole, judgeClusterNode } from './health.js';
import type { Endpoint } from './input.js';

const MAX_ENDED_MIGRATIONS = 10;
/** Slot statistics are read in parts, so that no reply takes long to parse. */
const SLOTS_PER_REQUEST = 512;

function describeNode(line: NodeLine): ClusterNode {
  const { id, name, primaryId, slots } = stateOf(line);
  return { id, name, primaryId, myself: line.flags.has('myself'), slots: ranges(slots) };
}

function describeMigration(job: Migration): MigrationStatus {
  const { name, state, message, createdAt } = job;
  return {
    name,
    // A target lists a cancelled move as failed, and its entry can outlast the source's.
    state: state === 'failed' && message.endsWith(CANCELLED_REASON) ? 'cancelled' : state,
    message,
    createdAt,
    from: job.source,
    to: job.target,
    slots: [...job.slotRanges.matchAll(/(\d+)-(\d+)/g)].map(([, first, last]) => [
      Number(first),
      Number(last),
    ]),
    running: !END_STATES.includes(state),
    queuedBytes: job.remaining,
  };
}

interface NodeReport extends Pick<NodeStatus, 'usage' | 'durable'> {
  readonly answer: Answer;
  /** Null if the node refused to list them, and absent if it was not asked. */
  readonly jobs?: Migration[] | null;
}

async function inspect(session: Session, line: NodeLine, withMigrations: boolean): Promise<NodeReport> {
  if (line.flags.has('fail')) return { answer: { kind: 'not-asked' }, usage: null, durable: null };
  try {
    const node = await session.connect(line.id);
    const text = String(
      await node.ask(['INFO', 'memory', 'persistence', 'stats', 'replication', 'cluster', 'keyspace']),
    );
    const info = parseInfo(text);
    const listsJobs = withMigrations && line.primaryId === null && info.loading === '0';
    return {
      answer: { kind: 'info', info },
      usage: {
        keys: keyCount(info),
        memory: Number(info.used_memory),
        requests: Number(info.instantaneous_ops_per_sec),
      },
      durable: parseDurableState(text),
      ...(listsJobs && { jobs: await readMigrations(node) }),
    };
  } catch (error) {
    return { answer: { kind: 'error', error: toHttpError(error) }, usage: null, durable: null };
  }
}

/**
 * Merges the jobs that the source and the target of a migration both list. The source's entry is preferred
 * for its detail, but a source drops the job when it has given away its last slot.
 */
function mergeMigrations(reports: readonly NodeReport[]): MigrationStatus[] {
  const byName = new Map<string, Migration>();
  for (const job of reports.flatMap(({ jobs }) => jobs ?? [])) {
    if (job.source !== '' && (job.operation === 'EXPORT' || !byName.has(job.name))) byName.set(job.name, job);
  }
  const all = [...byName.values()].map(describeMigration).sort((a, b) => b.createdAt - a.createdAt);
  return [
    ...all.filter((job) => job.running),
    ...all.filter((job) => !job.running).slice(0, MAX_ENDED_MIGRATIONS),
  ];
}

export const listNodes: Endpoint<'nodes'> = async (session) => (await session.nodes()).map(describeNode);

export const clusterStatus: Endpoint<'cluster'> = async (session, input) => {
  const withMigrations = input.flag('migrations');
  const lines = await session.nodes();
  const info = parseInfo(String(await session.home.ask(['CLUSTER', 'INFO'])));
  const reports = await allOf(lines.map((line) => inspect(session, line, withMigrations)));
  const refused = reports.some(({ jobs }) => jobs === null) && !reports.some(({ jobs }) => jobs);
  const controller = newestReport(reports.map(({ durable }) => durable?.controller ?? null));
  const nodes = reports.map(({ answer, usage, durable }, i) => {
    const line = lines[i]!;
    const problem = judgeClusterNode(line, answer, controller?.leader !== null);
    return { ...describeNode(line), role: clusterRole(line, problem), problem, usage, durable };
  });
  const owners = nodes.map(({ name, problem }, i) => ({ name, problem, slotCount: lines[i]!.slots.count }));
  const databases = largestWholeLayout(
    reports.flatMap(({ answer }) => (answer.kind === 'info' ? [answer.info] : [])),
  );
  return {
    ...(databases && { databases }),
    outage: clusterOutage(owners, info.cluster_state === 'ok'),
    controller,
    nodes,
    migrations: withMigrations && !refused ? mergeMigrations(reports) : null,
  };
};

export const slotLoad: Endpoint<'slot-load'> = async (session) => {
  const zeros = (): number[] => new Array(SLOTS).fill(0);
  const keys = zeros();
  let cpuUsec: number[] | null = null;
  let networkBytes: number[] | null = null;
  const owners = (await session.nodes()).filter((line) => line.slots.count > 0 && healthOf(line) !== 'down');
  for (const [i, node] of (await allOf(owners.map(({ id }) => session.connect(id)))).entries()) {
    const owned = [...owners[i]!.slots];
    for (let at = 0; at < owned.length; at += SLOTS_PER_REQUEST) {
      const last = owned[at + SLOTS_PER_REQUEST - 1] ?? owned.at(-1)!;
      const reply = await node.ask(['CLUSTER', 'SLOT-STATS', 'SLOTSRANGE', owned[at]!, last]);
      for (const [slot, fields] of listOf(reply).map(listOf)) {
        const stats = recordOf(fields);
        keys[Number(slot)] = Number(stats['key-count']);
        if (stats['cpu-usec'] === undefined) continue;
        cpuUsec ??= zeros();
        networkBytes ??= zeros();
        cpuUsec[Number(slot)] = Number(stats['cpu-usec']);
        networkBytes[Number(slot)] = Number(stats['network-bytes-in']) + Number(stats['network-bytes-out']);
      }
    }
  }
  return { source: owners.map(({ id }) => id).join(), keys, cpuUsec, networkBytes };
};
