/** Failovers and restarts of a cluster with `durable-replication`. */
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import {
  addReplica,
  crash,
  type Member,
  meet,
  nodesOf,
  startCluster,
  startMember,
} from '../../support/cluster.js';
import { startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import type { RespError } from '../../support/resp-client.js';
import { WAIT_MS } from '../../support/timeouts.js';

const DURABLE = ['--durable-replication', 'yes'];
/** A key in the first shard. */
const KEY = '{b}list';

describe('a cluster with durable-replication', () => {
  const members: Member[] = [];
  afterEach(async () => {
    for (const { server } of members.splice(0)) await server.kill();
  });

  const poll = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: WAIT_MS });
  const shows = ({ client }: Member, name: string, value: string | number) =>
    poll(() => infoField(client, name)).toBe(String(value));
  const signal = ({ server }: Member, name: NodeJS.Signals) => process.kill(server.pid, name);
  const holds = ({ client }: Member, items: string[]) =>
    poll(() => client.send('LRANGE', KEY, 0, -1)).toEqual(items);

  async function append({ client }: Member, item: string): Promise<void> {
    // Retry, because CLUSTERDOWN means that the command has not run.
    await poll(() => client.send('RPUSH', KEY, item)).toBeTypeOf('number');
  }

  async function inSync(primary: Member): Promise<void> {
    await shows(primary, 'durable_replication', 'in-force');
    await shows(primary, 'durable_in_sync_replicas', 1);
  }

  /** Returns the first shard, which has a replica. */
  async function start(shards: number, ...options: string[]): Promise<[primary: Member, replica: Member]> {
    members.push(...(await startCluster(shards, 0, options)), await startMember(...options));
    const [primary, replica] = [members[0]!, members.at(-1)!];
    await addReplica(replica, primary);
    for (const member of members) await poll(() => nodesOf(member)).toContain(`slave ${primary.id}`);
    if (options.includes('--durable-replication')) await inSync(primary);
    if (members.length >= 3)
      await poll(() => infoField(primary.client, 'durable_voters')).toMatch(/^\w+,\w+,\w+$/);
    return [primary, replica];
  }

  test('keeps every write through a forced failover, a crash without files and an automatic failover', async () => {
    const [first, second] = await start(3, ...DURABLE);
    await append(first, 'a');
    expect(await second.client.send('CLUSTER', 'FAILOVER', 'FORCE')).toBe('OK');
    await inSync(second);
    await append(second, 'b');
    await crash(second);
    await inSync(first);
    await append(first, 'c');
    signal(first, 'SIGKILL');
    await holds(second, ['a', 'b', 'c']);
  });

  test("reads an unchanged key behind a held write, after the primary's record has changed", async () => {
    const [primary, replica] = await start(1, ...DURABLE, '--cluster-node-timeout', '60000');
    await append(primary, 'a');
    signal(replica, 'SIGSTOP');
    (await primary.server.connect()).send('SET', 'other', 1).catch(() => {});
    await shows(primary, 'durable_held_clients', 1);
    await primary.client.send('CONFIG', 'SET', 'cluster-announce-hostname', 'renamed');
    await poll(() => nodesOf(primary)).toContain('renamed');
    expect(await primary.client.send('LRANGE', KEY, 0, -1)).toEqual(['a']);
    expect(await infoField(primary.client, 'durable_held_clients')).toBe('1');
  });

  test('is switched on while it runs, and is not in force beside a node without it', async () => {
    const [primary, replica] = await start(1);
    await append(primary, 'a');
    await primary.client.send('CONFIG', 'SET', 'durable-replication', 'yes');
    await append(primary, 'b');
    expect(await infoField(primary.client, 'durable_replication')).toBe('not-in-force');
    expect(await infoField(primary.client, 'durable_reason')).toContain(replica.id);
    await primary.server.logged(/durable-replication is not in force/);
    await replica.client.send('CONFIG', 'SET', 'durable-replication', 'yes');
    await inSync(primary);
    expect(await replica.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
    await inSync(replica);
    await holds(replica, ['a', 'b']);
  });

  test('waits for the only complete copy, and serves the remaining data if no such copy has survived', async () => {
    const [primary, replica] = await start(1, ...DURABLE);
    await append(primary, 'a');
    signal(replica, 'SIGSTOP');
    await crash(primary);
    await shows(
      primary,
      'durable_reason',
      `waiting for 127.0.0.1:${replica.server.port}, which may have newer data`,
    );
    expect(((await primary.client.send('GET', KEY)) as RespError).message).toMatch(/^CLUSTERDOWN/);
    expect(((await primary.client.send('FLUSHALL')) as RespError).message).toMatch(/^CLUSTERDOWN/);
    expect(await primary.client.send('PUBLISH', 'news', 'x')).toBe(0);
    await crash(replica);
    await primary.server.logged(/No copy with all acknowledged writes has survived/);
    await append(primary, 'b');
    await inSync(primary);
  });

  test('resumes after every node was killed, from the only complete AOF', async () => {
    const [primary, replica] = await start(1, ...DURABLE, '--appendonly', 'yes', '--appendfsync', 'always');
    await append(primary, 'a');
    signal(replica, 'SIGKILL');
    await append(primary, 'b');
    signal(primary, 'SIGKILL');
    await crash(replica);
    await crash(primary);
    await holds(primary, ['a', 'b']);
    await inSync(primary);
  });

  test('shows its own new port at once, also without a majority', async () => {
    const [primary, replica] = await start(1, ...DURABLE);
    signal(primary, 'SIGSTOP');
    await replica.client.send('CONFIG', 'SET', 'cluster-announce-port', 4321);
    expect(await nodesOf(replica)).toContain(`:4321@${replica.bus} myself`);
  });

  test('drops an import when it leaves the shard of the target', async () => {
    const [target, replica] = await start(2, ...DURABLE);
    const source = members[1]!;
    await poll(() => source.client.send('SET', '{a}key', 'value')).toBe('OK');
    await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
    await source.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', 15495, 15495, 'NODE', target.id);
    const jobs = async ({ client }: Member) => String(await client.send('CLUSTER', 'GETSLOTMIGRATIONS'));
    await poll(() => jobs(source)).toContain('waiting-to-pause');
    expect(await replica.client.send('CLUSTER', 'REPLICATE', 'NO', 'ONE')).toBe('OK');
    await poll(() => jobs(replica)).toContain('state,failed');
  });

  test('hands over to a replica with cluster-replica-no-failover at SHUTDOWN FAILOVER', async () => {
    const [primary, replica] = await start(3, ...DURABLE);
    await replica.client.send('CONFIG', 'SET', 'cluster-replica-no-failover', 'yes');
    await poll(() => nodesOf(primary)).toContain('nofailover');
    await append(primary, 'a');
    await Promise.allSettled([primary.client.send('SHUTDOWN', 'NOSAVE', 'FAILOVER')]);
    await shows(replica, 'role', 'master');
    await holds(replica, ['a']);
  });

  test('keeps the data of a replica that crashes as it joins the in-sync set, if the primary loses its AOF', async () => {
    const options = [...DURABLE, '--appendonly', 'yes', '--appendfsync', 'always'];
    members.push(...(await startCluster(1, 0, options)), await startMember(...options));
    const [primary, replica] = members as [Member, Member];
    await append(primary, 'a');
    await addReplica(replica, primary);
    await primary.server.logged(/is in sync/);
    signal(replica, 'SIGSTOP');
    signal(primary, 'SIGKILL');
    signal(replica, 'SIGKILL');
    await primary.server.exit();
    const recorded = readFileSync(join(replica.server.directory, 'nodes.conf'), 'latin1');
    rmSync(join(primary.server.directory, 'appendonlydir'), { recursive: true });
    await crash(primary);
    await crash(replica);
    expect(recorded).toContain('durability aof-synced');
    await holds(replica, ['a']);
  });

  test.each(['level', 'ahead'])(
    'does not trust files that were used outside the cluster: %s',
    async (lead) => {
      const options = ['--appendonly', 'yes', '--appendfsync', 'always'];
      const [primary, replica] = await start(1, ...DURABLE, ...options);
      await append(primary, 'a');
      signal(replica, 'SIGSTOP');
      if (lead === 'ahead') {
        const aof = join(primary.server.directory, 'appendonlydir', 'appendonly.aof.1.incr.aof');
        primary.client.send('RPUSH', KEY, 'unacknowledged').catch(() => {});
        await expect.poll(() => readFileSync(aof, 'latin1'), { interval: 1 }).toContain('unacknowledged');
      }
      signal(primary, 'SIGKILL');
      signal(replica, 'SIGKILL');
      await primary.server.exit();
      const outside = await startKvasir(['--dir', primary.server.directory, ...options]);
      onTestFinished(() => outside.kill());
      expect(await (await outside.connect()).send('LSET', KEY, 0, 'changed outside')).toBe('OK');
      await outside.kill();
      await crash(primary);
      await crash(replica);
      await holds(replica, ['a']);
      await inSync(replica);
    },
  );

  test.each([
    ['appendonly', 'no'],
    ['appendfsync', 'no'],
    ['no-appendfsync-on-rewrite', 'yes'],
  ])('records CONFIG SET %s %s before the next command', async (name, value) => {
    members.push(
      ...(await startCluster(1, 0, [...DURABLE, '--appendonly', 'yes', '--appendfsync', 'always'])),
    );
    const [{ client, server }] = members as [Member];
    const recorded = async () => readFileSync(join(server.directory, 'nodes.conf'), 'latin1');
    await poll(recorded).toContain('aof-synced');
    client
      .pipeline([['MULTI'], ['CONFIG', 'SET', name, value], ['DEBUG', 'SLEEP', 1000], ['EXEC']])
      .catch(() => {});
    await poll(recorded).not.toContain('aof-synced');
  });

  test('keeps the data of a new replica that takes over before its first AOF is written', async () => {
    members.push(...(await startCluster(3, 0, DURABLE)));
    const slowDisk = [
      '--appendonly',
      'yes',
      '--repl-diskless-load',
      'swapdb',
      '--rdb-key-save-delay',
      '10000000',
    ];
    const [primary, replica] = [members[0]!, await startMember(...DURABLE, ...slowDisk)];
    members.push(replica);
    await append(primary, 'a');
    await addReplica(replica, primary);
    await shows(replica, 'master_link_status', 'up');
    await poll(() => infoField(replica.client, 'durable_voters')).toMatch(/^\w+,\w+,\w+$/);
    signal(primary, 'SIGKILL');
    expect(await replica.client.send('CLUSTER', 'FAILOVER', 'TAKEOVER')).toBe('OK');
    await holds(replica, ['a']);
  });

  test('brings a replica back in sync after a save has failed once', async () => {
    const [primary, replica] = await start(1, ...DURABLE, '--save', '3600 1');
    const [, directory] = (await replica.client.send('CONFIG', 'GET', 'dir')) as string[];
    const obstacle = join(directory!, 'dump.rdb');
    rmSync(obstacle, { force: true });
    mkdirSync(obstacle);
    await poll(() => replica.client.send('BGSAVE')).toMatch(/started/);
    await shows(replica, 'durable_reason', 'this node cannot write its files');
    await shows(primary, 'durable_in_sync_replicas', 0);
    rmSync(obstacle, { recursive: true });
    await inSync(primary);
  });

  test('gives a first copy of keys a higher offset than an empty node has', async () => {
    members.push(...(await startCluster(1, 0, DURABLE)), await startMember(...DURABLE));
    const [primary, replica] = members as [Member, Member];
    await primary.client.send('CONFIG', 'SET', 'repl-ping-replica-period', 3600);
    await append(primary, 'a');
    await addReplica(replica, primary);
    await inSync(primary);
    expect(Number(await infoField(primary.client, 'repl_backlog_first_byte_offset'))).toBeGreaterThan(1);
  });

  test('answers on a new node that has fewer replicas than min-replicas-to-write', async () => {
    members.push(await startMember(...DURABLE, '--min-replicas-to-write', '1'));
    expect(await members[0]!.client.send('FUNCTION', 'LIST')).toEqual([]);
  });

  test('refuses to reset a new target that has only imported keys', async () => {
    const [source] = await start(1, ...DURABLE);
    const target = await startMember(...DURABLE);
    members.push(target);
    await meet(target, source);
    await append(source, 'a');
    const slot = Number(await source.client.send('CLUSTER', 'KEYSLOT', KEY));
    await target.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-FAILOVER', 1);
    await poll(() =>
      source.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', target.id),
    ).toBe('OK');
    await poll(() => target.client.send('CLUSTER', 'COUNTKEYSINSLOT', slot)).toBe(1);
    expect(((await target.client.send('CLUSTER', 'RESET')) as RespError).message).toMatch(/containing keys/);
  });

  test('refuses a flush on the target while the controller decides a handover', async () => {
    members.push(...(await startCluster(3, 0, [...DURABLE, '--cluster-node-timeout', '10000'])));
    await poll(() => infoField(members[0]!.client, 'durable_voters')).toMatch(/^\w+,\w+,\w+$/);
    const leaderId = await infoField(members[0]!.client, 'durable_leader');
    const leader = members.find(({ id }) => id === leaderId)!;
    const [source, target] = members.filter((member) => member !== leader) as [Member, Member];
    const key = ['b', 'c', 'a'][members.indexOf(source)]!;
    const slot = String(await source.client.send('CLUSTER', 'KEYSLOT', key));
    const reaches = ({ client }: Member, state: string) =>
      poll(async () => String(await client.send('CLUSTER', 'GETSLOTMIGRATIONS'))).toContain(state);
    await poll(() => source.client.send('SET', key, 'kept')).toBe('OK');
    await target.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-FAILOVER', 1);
    await source.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', target.id);
    await reaches(source, 'failover-paused');
    signal(leader, 'SIGSTOP');
    signal(source, 'SIGSTOP');
    await target.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-FAILOVER', 0);
    await reaches(target, 'failover-requested');
    for (const flush of [['FLUSHALL'], ['FLUSHDB'], ['CLUSTER', 'FLUSHSLOT', slot]])
      expect(((await target.client.send(...flush)) as RespError).message).toMatch(/^TRYAGAIN/);
    signal(source, 'SIGCONT');
    signal(leader, 'SIGCONT');
    await poll(() => target.client.send('GET', key)).toBe('kept');
    await poll(() => target.client.send('FLUSHALL')).toBe('OK');
  });

  test('moves a slot, and keeps it when the target fails at once', async () => {
    const [target, replica] = await start(3, ...DURABLE);
    const source = members[2]!;
    const slot = Number(await source.client.send('CLUSTER', 'KEYSLOT', 'a'));
    await poll(() => source.client.send('SET', 'a', 'moved')).toBe('OK');
    await source.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', target.id);
    await poll(() => source.client.send('CLUSTER', 'COUNTKEYSINSLOT', slot)).toBe(0);
    signal(target, 'SIGKILL');
    await poll(() => replica.client.send('GET', 'a')).toBe('moved');
  });
});
