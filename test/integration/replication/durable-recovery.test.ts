/** `durable-replication` while a primary takes over, restarts or idles. */
import { afterEach, describe, expect, test } from 'vitest';
import { addReplica, crash, type Member, nodesOf, startCluster, startMember } from '../../support/cluster.js';
import { infoField } from '../../support/replication.js';
import { WAIT_MS } from '../../support/timeouts.js';

/** A key in the first shard. */
const KEY = '{b}key';

describe('a shard with durable-replication', () => {
  const members: Member[] = [];
  afterEach(async () => {
    for (const { server } of members.splice(0)) await server.kill();
  });

  const poll = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: WAIT_MS });
  const shows = ({ client }: Member, name: string, value: string | number) =>
    poll(() => infoField(client, name)).toBe(String(value));
  const signal = ({ server }: Member, name: NodeJS.Signals) => process.kill(server.pid, name);
  const set = ({ client }: Member, value: string) => poll(() => client.send('SET', KEY, value)).toBe('OK');
  const holds = ({ client }: Member, value: string | null) => poll(() => client.send('GET', KEY)).toBe(value);

  async function start(shards: number, ...more: string[]): Promise<[primary: Member, replica: Member]> {
    const options = ['--durable-replication', 'yes', ...more];
    members.push(...(await startCluster(shards, 0, options)), await startMember(...options));
    const [primary, replica] = [members[0]!, members.at(-1)!];
    await addReplica(replica, primary);
    for (const member of members) await poll(() => nodesOf(member)).toContain(`slave ${primary.id}`);
    await shows(primary, 'durable_replication', 'in-force');
    await shows(primary, 'durable_in_sync_replicas', 1);
    await shows(replica, 'durable_in_sync', 1);
    if (members.length >= 3)
      await poll(() => infoField(primary.client, 'durable_voters')).toMatch(/^\w+,\w+,\w+$/);
    return [primary, replica];
  }

  test('commits none of the writes of a new primary that a member lacks', async () => {
    const [first, second] = await start(3, '--cluster-node-timeout', '60000');
    await second.client.send('CONFIG', 'SET', 'cluster-manual-failover-timeout', WAIT_MS);
    await first.client.send('CONFIG', 'SET', 'cluster-manual-failover-timeout', WAIT_MS);
    expect(await second.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
    await shows(second, 'role', 'master');
    await shows(second, 'durable_in_sync_replicas', 1);
    signal(first, 'SIGSTOP');
    const before = Number(await infoField(second.client, 'master_repl_offset'));
    const writes = [];
    for (const count of [1, 2]) {
      writes.push((await second.server.connect()).send('INCR', KEY));
      await shows(second, 'durable_held_clients', count);
    }
    expect(Number(await infoField(second.client, 'durable_commit_offset'))).toBeLessThanOrEqual(before);
    signal(first, 'SIGCONT');
    expect(await Promise.all(writes)).toEqual([1, 2]);
  });

  test('leads without a majority of voters after a takeover', async () => {
    const [first, second] = await start(1, '--cluster-node-timeout', '60000');
    await set(first, 'value');
    signal(first, 'SIGKILL');
    await shows(second, 'durable_majority', 0);
    expect(await infoField(second.client, 'role')).toBe('slave');
    expect(await second.client.send('CLUSTER', 'FAILOVER', 'TAKEOVER')).toBe('OK');
    await holds(second, 'value');
    await shows(second, 'durable_replication', 'in-force');
    await shows(second, 'durable_generation', 1);
  });

  test('counts a replica as in sync only when its AOF has the full sync', async () => {
    const options = ['--durable-replication', 'yes', '--appendonly', 'yes', '--repl-diskless-load', 'swapdb'];
    members.push(...(await startCluster(1, 0, options)), await startMember(...options));
    const [primary, replica] = [members[0]!, members[1]!];
    await set(primary, 'value');
    await primary.client.pipeline(Array.from({ length: 1000 }, (_, i) => ['SET', `${KEY}${i}`, i]));
    await replica.client.send('CONFIG', 'SET', 'rdb-key-save-delay', 3000);
    await addReplica(replica, primary);
    await shows(primary, 'durable_in_sync_replicas', 1);
    expect(await infoField(replica.client, 'aof_rewrite_in_progress')).toBe('0');
  });

  test('keeps the deletion of its last key through a crash of the only copy', async () => {
    const [primary, replica] = await start(1, '--appendonly', 'yes');
    await set(primary, 'deleted');
    await replica.client.send('CONFIG', 'SET', 'primaryauth', 'wrong', 'primaryuser', 'nobody');
    await primary.client.send('CLIENT', 'KILL', 'TYPE', 'replica');
    expect(await primary.client.send('DEL', KEY)).toBe(1);
    await crash(primary);
    await holds(primary, null);
    expect(primary.server.log).not.toMatch(/No copy with all acknowledged writes/);
  });

  test('waits for a member that has been disconnected for repl-backlog-ttl', async () => {
    const [primary, replica] = await start(1, '--repl-backlog-ttl', '1');
    await set(primary, 'old');
    await replica.client.send('CONFIG', 'SET', 'primaryauth', 'wrong', 'primaryuser', 'nobody');
    await primary.client.send('CLIENT', 'KILL', 'TYPE', 'replica');
    const uptime = async () => Number(await infoField(primary.client, 'uptime_in_seconds'));
    const since = await uptime();
    await poll(uptime).toBeGreaterThan(since + 3);
    await set(primary, 'new');
    await shows(replica, 'durable_in_sync', 0);
  });

  test.each(['RESET', 'REPLICATE NO ONE'])(
    'closes the readers that wait on a replica at CLUSTER %s',
    async (how) => {
      const [primary, stalled] = await start(1);
      // Otherwise the write would be committed without the stalled replica.
      await primary.client.send('CONFIG', 'SET', 'durable-replica-max-lag', 0);
      const replica = await startMember('--durable-replication', 'yes');
      members.push(replica);
      await addReplica(replica, primary);
      await shows(primary, 'durable_in_sync_replicas', 2);
      for (const { client } of members) await client.send('CONFIG', 'SET', 'cluster-node-timeout', WAIT_MS);
      const reader = await replica.server.connect();
      await reader.send('READONLY');
      await set(primary, 'committed');
      await poll(() => reader.send('GET', KEY)).toBe('committed');
      signal(stalled, 'SIGSTOP');
      (await primary.server.connect()).send('SET', '{b}other', 'uncommitted').catch(() => {});
      await poll(() => replica.client.send('INFO', 'keyspace')).toContain('keys=2');
      const read = reader.send('GET', '{b}other').catch(() => 'closed');
      await shows(replica, 'durable_held_clients', 1);
      expect(await replica.client.send('CLUSTER', ...how.split(' '))).toBe('OK');
      expect(await read).toBe('closed');
    },
  );
});
