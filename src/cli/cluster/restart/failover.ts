/** A coordinated failover, which loses no write. It is never forced. */

import type { Member } from '../../../client/cluster/view.js';
import { readSetting } from '../../../client/info.js';
import type { Context } from '../context.js';
import type { ClusterWatcher } from './watcher.js';

export const FAILOVER_ATTEMPTS = 3;
const DEFAULT_FAILOVER_TIMEOUT_MS = 5000;

/**
 * Returns when the replica has taken over, or when its primary has abandoned the failover. @throws NodeError
 */
export async function attemptFailover(
  { report, waitMs }: Context,
  watcher: ClusterWatcher,
  { id, name, connection }: Member,
): Promise<void> {
  report.line(`  failing over to ${name}`);
  const timeoutMs = Number(
    (await readSetting(connection, 'cluster-manual-failover-timeout')) ?? DEFAULT_FAILOVER_TIMEOUT_MS,
  );
  await connection.ask(['CLUSTER', 'FAILOVER']);
  // The primary resumes writes after twice the timeout.
  await watcher.until(
    async ({ primaries }) =>
      primaries.some((primary) => primary.id === id) ? null : `${name} has not taken over`,
    Math.min(2 * timeoutMs, waitMs),
  );
}
