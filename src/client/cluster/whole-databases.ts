/** The whole databases of a cluster, as its tools see them. */
import { type Fields, parseInfo } from '../../base/info-text.js';
import {
  type DatabaseLayout,
  largestWholeLayout,
  wholeDatabasesWhere,
  wholeLayoutOf,
} from '../../base/whole-databases.js';
import type { Requester } from '../connection.js';
import type { Move } from './node-state.js';
import { parseNodes } from './nodes-text.js';

/** Null if the cluster has no whole databases. */
export async function readWholeLayout(
  nodes: readonly { readonly connection: Pick<Requester, 'request'> }[],
): Promise<DatabaseLayout | null> {
  const replies = await Promise.all(nodes.map(({ connection }) => connection.request(['INFO', 'cluster'])));
  return largestWholeLayout(replies.map((reply) => parseInfo(`${reply}`)));
}

export function databasesIn(layout: DatabaseLayout | null, { slots }: Pick<Move, 'slots'>): number[] {
  return layout === null ? [] : wholeDatabasesWhere(layout, (slot) => slots.has(slot));
}

/** The whole databases of a node's shard. None if it refuses CLUSTER NODES. */
export async function readOwnDatabases(node: Requester, info: Fields): Promise<number[]> {
  const layout = wholeLayoutOf(info);
  const text = layout && (await node.request(['CLUSTER', 'NODES']));
  if (layout === null || typeof text !== 'string') return [];
  const lines = parseNodes(text);
  const myself = lines.find(({ flags }) => flags.has('myself'));
  const owner = lines.find(({ id }) => id === myself?.primaryId) ?? myself;
  return owner === undefined ? [] : databasesIn(layout, owner);
}
