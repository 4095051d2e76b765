/** Compares a replica with its primary. */
import { type Server, waitFor } from './server.js';
import { assertSameState, readState } from './state.js';

export async function waitForReplica(primary: Server, replica: Server): Promise<void> {
  await waitFor(`${replica.name} to catch up`, async () => {
    const [ahead, behind] = [await primary.info('replication'), await replica.info('replication')];
    return (
      behind.master_link_status === 'up' &&
      behind.master_replid === ahead.master_replid &&
      Number(behind.slave_repl_offset) >= Number(ahead.master_repl_offset)
    );
  });
}

export async function assertReplicaEqual(primary: Server, replica: Server): Promise<void> {
  await waitForReplica(primary, replica);
  const [expected, actual] = await Promise.all([readState(primary), readState(replica)]);
  assertSameState('the replica differs from its primary', expected, actual);
}
