/** Which whole databases a cluster node's shard has. The label `db` is that of `redis_db_keys`. */
import type { Fields } from '../../base/info-text.js';
import { readOwnDatabases } from '../../client/cluster/whole-databases.js';
import type { Connection } from '../../client/connection.js';
import type { Exposition } from './exposition.js';

export async function addWholeDatabases(metrics: Exposition, info: Fields, node: Connection): Promise<void> {
  const databases = await readOwnDatabases(node, info);
  const shard = databases.length === 0 ? null : await node.request(['CLUSTER', 'MYSHARDID']);
  if (typeof shard !== 'string') return;
  const owned = metrics.gauge('kvasir_db_shard_info', "A whole database of this node's shard.");
  for (const db of databases) owned(1, { db: `db${db}`, shard });
}
