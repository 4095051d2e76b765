/** A real replica that syncs under load while it is stalled, disconnected or killed. */
import type { Round } from './round.js';
import { type Server, waitFor } from './server.js';
import { paceSnapshots } from './snapshots.js';
import { assertSameState, readState } from './state.js';
import { type SyncKind, syncParameters } from './sync-capture.js';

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

export async function checkReplica(round: Round, primary: Server, kind: SyncKind): Promise<void> {
  const { random } = round;
  await paceSnapshots(round, primary);
  // The small backlog turns a reconnection into a full sync, the large one into a partial sync.
  await primary.configure({ ...syncParameters(kind), 'repl-backlog-size': random.pick(['1mb', '64mb']) });
  const replica = round.createServer('replica', [
    ...['--replicaof', '127.0.0.1', `${primary.port}`, '--dual-channel-replication-enabled', 'yes'],
    ...['--repl-diskless-load', random.pick(['disabled', 'swapdb', 'flush-before-load'])],
  ]);
  await replica.start();
  const faults: (() => Promise<unknown>)[] = [
    async () => replica.stall(random.int(100, 800)),
    () => primary.call('CLIENT', 'KILL', 'TYPE', 'replica'),
    () => replica.kill().then(() => replica.start()),
  ];
  const linked = async (): Promise<boolean> =>
    (await replica.info('replication')).master_link_status === 'up';
  // The first fault hits during the full sync, the second during command propagation.
  for (const fault of random.shuffle(faults).slice(0, 2)) {
    await round.write(random.int(1, 2));
    await fault();
    await round.write(2);
    await round.writeUntil('the replica to sync', linked, { withoutFlushAll: true });
  }
  await round.write(10);
  await assertReplicaEqual(primary, replica);
  await replica.kill();
}
