/** The group as a Sentinel would see it: a primary, replicas and other Sentinels, each up or down since some time. */
import { monotonicMs } from '../base/clock.js';
import type { NodeRecord } from '../controller/metadata/state.js';
import type { Member } from './member.js';
import { dataShard } from './roster.js';

/** Another data node is two instances: a server and a Sentinel. */
export interface Instance {
  readonly kind: 'master' | 'slave' | 'sentinel';
  readonly node: NodeRecord;
  /** When this node first saw it as that kind. */
  readonly since: number;
  /** Null while it is up. A replica from which clients should not read counts as down. */
  readonly downSince: number | null;
}

export function findInstance(
  instances: readonly Instance[],
  kind: Instance['kind'],
  id: string,
): Instance | undefined {
  return instances.find((one) => one.kind === kind && one.node.id === id);
}

/** Clients that ask for replicas are told to read from it. */
export function isUsableReplica({ kind, node, downSince }: Instance): boolean {
  return kind === 'slave' && downSince === null && !node.description.unlisted;
}

/** The first instance is the primary, or the last one if there is none now. Times carry over from `before`. */
export function watch(member: Member, before: readonly Instance[]): Instance[] {
  const { session, store } = member.node;
  const { nodes, primary } = dataShard(store.state)!;
  const now = monotonicMs();
  const instance = (kind: Instance['kind'], id: string, isUsable: boolean): Instance => {
    const node = store.state.nodes.get(id)!;
    const last = findInstance(before, kind, id);
    const isUp = isUsable && member.reachability.healthOf(node) === 'up';
    return { kind, node, since: last?.since ?? now, downSince: isUp ? null : (last?.downSince ?? now) };
  };
  const isInformed = member.announcedPrimary !== null || session.isInformed;
  return [
    instance('master', primary, isInformed && !member.isPrimarySilent),
    ...nodes.filter((id) => id !== primary).map((id) => instance('slave', id, member.readers.has(id))),
    ...[...store.state.nodes.keys()]
      .filter((id) => id !== store.id)
      .map((id) => instance('sentinel', id, true)),
  ];
}
