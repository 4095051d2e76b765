/** The server's judgement of a cluster or group. The shell polls it once for all screens. */
import type { VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { ClusterStatus, GroupStatus, Health, NodeHealth, Problem } from '../http/api/contract.js';
import { call } from './api.js';
import { Badge, Notice } from './components/feedback.js';
import { type Query, useQuery } from './hooks.js';

const GROUP_POLL_MS = 1000;
/** A cluster's status costs a request to each node, so it is read less often while no screen shows it in full. */
const CLUSTER_POLL_MS = { shown: 2000, background: 10_000, off: undefined };

const MAX_NAMED_SOURCES = 3;
const MAX_NAMED_NODES = 10;

const UNKNOWN: Problem = { label: 'unknown', detail: 'The console has no current report.', isDown: false };

/** After a failed request, no node keeps the state that it had. */
function useCurrent<T extends Health>(query: Query<T | null>): Query<T> {
  const { data, error } = query;
  const current = useMemo(() => {
    if (!data || error === undefined) return data ?? undefined;
    return { ...data, outage: null, nodes: data.nodes.map((node) => ({ ...node, problem: UNKNOWN })) };
  }, [data, error]);
  return { ...query, data: current };
}

/** No data outside a group. Such a server is asked only once. */
export function useGroupStatus(): Query<GroupStatus> {
  const load = async (previous: GroupStatus | null | undefined) =>
    previous === null ? null : call('group', {});
  return useCurrent(useQuery(load, [], GROUP_POLL_MS));
}

export function useClusterStatus(need: keyof typeof CLUSTER_POLL_MS): Query<ClusterStatus> {
  const load = async (previous: ClusterStatus | null | undefined) =>
    need === 'off' ? null : call('cluster', { migrations: previous?.migrations !== null });
  return useCurrent(useQuery(load, [], CLUSTER_POLL_MS[need]));
}

/** Such as `primary` or `replica, down`. */
export function describeRole({ role, problem }: Pick<NodeHealth, 'role' | 'problem'>): string {
  return problem === null ? role : `${role}, ${problem.label}`;
}

/** @param healthy the label of a node without a problem. */
export function NodeState({ problem, healthy }: { problem: Problem | null; healthy: string }): VNode {
  if (problem === null) return <Badge tone="good">{healthy}</Badge>;
  return (
    <span title={problem.detail}>
      <Badge tone={problem === UNKNOWN ? 'plain' : problem.isDown ? 'bad' : 'warn'}>{problem.label}</Badge>
    </span>
  );
}

/** Names the nodes that are not healthy. */
export function NodeProblems({ nodes }: Health): VNode | null {
  const troubled = nodes.filter(({ problem }) => problem !== null && problem !== UNKNOWN);
  return troubled.length === 0 ? null : <Notice tone="warn">Not healthy: {listNodes(troubled)}.</Notice>;
}

/** Names the nodes whose data a screen shows. */
export function DataSource({ nodes }: { nodes: readonly NodeHealth[] }): VNode | null {
  if (nodes.length === 0) return null;
  return (
    <p class="muted source">
      Data from {nodes.length > MAX_NAMED_SOURCES ? `all ${nodes.length} primaries` : listNodes(nodes)}
    </p>
  );
}

function listNodes(nodes: readonly NodeHealth[]): string {
  const named = nodes.toSorted((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  const more = nodes.length > MAX_NAMED_NODES ? ` and ${nodes.length - MAX_NAMED_NODES} more` : '';
  return (
    named
      .slice(0, MAX_NAMED_NODES)
      .map((node) => `${node.name} (${describeRole(node)})`)
      .join(', ') + more
  );
}
