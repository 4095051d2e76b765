/** Reads the controller's state as a group: one shard has all slots and the data, and each witness has an empty shard. */
import {
  holdersOf,
  type Metadata,
  type NodeRecord,
  type ShardRecord,
  voterKey,
} from '../controller/metadata/state.js';

export function dataShard({ shards }: Metadata): ShardRecord | undefined {
  return [...shards.values()].find(({ slots }) => slots.length > 0);
}

export function isWitness(state: Metadata, { shard }: NodeRecord): boolean {
  return state.shards.get(shard)!.slots.length === 0;
}

export function isVoter({ voters }: Metadata, { id, description }: NodeRecord): boolean {
  return voters.includes(voterKey(id, description.file));
}

/** Why no other node would take over from a lost primary even if all were healthy, or null. */
export function whyFailoverIsManual(state: Metadata): string | null {
  const shard = dataShard(state);
  if (state.voters.length < 3) return 'the group has fewer than three voters';
  const others = (shard?.nodes ?? []).filter((id) => id !== shard!.primary);
  return others.some((id) => !state.nodes.get(id)!.description.noFailover)
    ? null
    : 'the group has no replica that may be promoted';
}

const isUsable = ({ health, description }: NodeRecord): boolean => health === 'up' && !description.leaving;

export function usableVoters(state: Metadata): NodeRecord[] {
  return [...state.nodes.values()].filter((node) => isVoter(state, node) && isUsable(node));
}

export function majorityOf({ voters }: Metadata): number {
  return Math.floor(voters.length / 2) + 1;
}

/** A replica could be promoted now. */
export function hasSuccessor(state: Metadata): boolean {
  const { inSync, primary } = dataShard(state)!;
  return inSync.some((id) => {
    const node = state.nodes.get(id)!;
    return id !== primary && isUsable(node) && !node.description.noFailover;
  });
}

/** A node that is down, has no write that others lack, and whose address or name now belongs to another node. */
export function replacedNode(state: Metadata): NodeRecord | undefined {
  const nodes = [...state.nodes.values()];
  const holders = holdersOf(dataShard(state)!);
  const running = nodes.filter(({ health }) => health === 'up');
  return nodes.find(
    (node) =>
      node.health !== 'up' &&
      !holders.includes(node.id) &&
      // A name that several running nodes announce identifies none.
      running.filter((other) => isSamePlace(node, other)).length === 1,
  );
}

function isSamePlace({ description: a }: NodeRecord, { description: b }: NodeRecord): boolean {
  if (a.busPort !== b.busPort) return false;
  const [ours, theirs] = [a.announced, b.announced];
  // Addresses pass between the pods of a StatefulSet, but names do not.
  if (ours.hostname === '' || theirs.hostname === '') return a.ip === b.ip;
  // Behind a NAT, all nodes announce one name with different ports.
  return (
    ours.hostname === theirs.hostname &&
    ours.clientPort === theirs.clientPort &&
    ours.clientTlsPort === theirs.clientTlsPort
  );
}
