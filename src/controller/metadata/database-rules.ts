/** The rules for whole databases: all nodes of a cluster must compute the same slot for a key. */
import { type DatabaseLayout, firstDisputedDatabase, hasWholeDatabases } from '../../base/whole-databases.js';
import type { Refusal } from './changes.js';
import { addressOf, type NodeRecord, type Records, type ShardRecord } from './state.js';

/** Undefined: a node of a release without whole databases. */
type Layout = DatabaseLayout | undefined;

/** Why the nodes cannot be in one cluster, or null. `name` is for the node with `theirs`. */
export function refuseLayouts(ours: Layout, theirs: Layout, name: string): Refusal {
  if (ours === undefined || theirs === undefined) {
    if (!hasWholeDatabases(ours ?? theirs)) return null;
    return `${theirs === undefined ? name : 'a node'} has not run a release that knows first-whole-database`;
  }
  const db = firstDisputedDatabase(ours, theirs);
  if (db === null) return null;
  return `${name} has first-whole-database ${theirs.firstWhole}, and so disagrees about database ${db}`;
}

/** A record that was rebuilt from nodes.conf says nothing about databases. */
const isDescribed = ({ process }: NodeRecord): boolean => process !== '';

/** Why the node `id` cannot have these databases beside the other nodes, or null. */
export function refuseDatabases(nodes: Iterable<NodeRecord>, id: string, ours: Layout): Refusal {
  for (const node of nodes) {
    if (node.id === id || !isDescribed(node)) continue;
    const refusal = refuseLayouts(ours, node.description.databases, addressOf(node));
    if (refusal !== null) return refusal;
  }
  return null;
}

/** What stands for all nodes of a cluster. They agree with each other, so that is the layout with the most databases. */
export function layoutOfCluster(nodes: Iterable<NodeRecord>): Layout {
  const layouts = [...nodes].filter(isDescribed).map(({ description }) => description.databases);
  if (layouts.includes(undefined)) return undefined;
  return layouts.reduce((a, b) => (b!.count > a!.count ? b : a), layouts[0]);
}

/** The number of databases that every node of the shard has, as far as that is known. */
export function commonDatabases(nodes: Records<NodeRecord>, shard: ShardRecord): number {
  return Math.min(...shard.nodes.map((id) => nodes.get(id)?.description.databases?.count ?? Infinity));
}

/** A replica with fewer databases would stop its shard from serving the others. */
export function refuseReplica(nodes: Records<NodeRecord>, node: NodeRecord, shard: ShardRecord): Refusal {
  const needed = commonDatabases(nodes, shard);
  const isLacking = (node.description.databases?.count ?? needed) < needed;
  return isLacking && hasWholeDatabases(nodes.get(shard.primary)?.description.databases)
    ? `A replica of this shard needs cluster-databases ${needed}, to hold its whole databases`
    : null;
}
