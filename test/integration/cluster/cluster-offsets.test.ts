/**
 * Replication offsets decide which node's data a shard keeps. Older or unrelated data must never have a
 * higher or equal offset.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { type Member, meet, nodesOf, startMember, up, waitUntilAllKnown } from '../../support/cluster.js';
import { infoField, linked, until } from '../../support/replication.js';
import { RespError } from '../../support/resp-client.js';

const TIMEOUT_MS = 90_000;
const SAVE_POINTS = ['--save', '3600 1', '--appendonly', 'no'];
/** The key "b" is in this slot. */
const SLOT = 3300;

describe.concurrent('a shard', { timeout: 240_000 }, () => {
  const started: Member[] = [];
  afterAll(async () => {
    for (const { server } of started) await server.kill();
  });

  /** Returns a primary with all slots, its replica, and `empty` primaries without slots. */
  async function shard(options: string[], empty = 0): Promise<[Member, Member, ...Member[]]> {
    const members: Member[] = [];
    for (let i = 0; i < 2 + empty; i++) {
      members.push(await startMember('--cluster-node-timeout', '60000', ...options));
      started.push(members[i]!);
    }
    const [primary, replica, ...others] = members as [Member, Member, ...Member[]];
    await primary.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 16383);
    for (const [i, member] of members.entries()) {
      for (const other of members.slice(0, i)) await meet(member, other);
    }
    await waitUntilAllKnown(members);
    await follow(replica, primary);
    await linked(replica.client);
    await up([primary]);
    return [primary, replica, ...others];
  }

  async function follow(replica: Member, primary: Member): Promise<void> {
    expect(await replica.client.send('CLUSTER', 'REPLICATE', primary.id)).toBe('OK');
    await knowsReplica(primary);
  }

  const knowsReplica = (primary: Member) =>
    until(
      'a known replica',
      () => nodesOf(primary),
      (nodes) => nodes.includes(`slave ${primary.id}`),
      TIMEOUT_MS,
    );

  const logged = ({ server }: Member, line: RegExp) =>
    until(
      `${line}`,
      async () => server.log,
      (log) => line.test(log),
      TIMEOUT_MS,
    );

  async function restart(member: Member, crash: boolean): Promise<void> {
    await member.server.restart({ crash });
    member.client = await member.server.connect();
  }

  /** The value of "b" on the first of the members that serves it. */
  async function served(...members: Member[]): Promise<unknown> {
    const answers = (reply: unknown) => !(reply instanceof RespError);
    const read = () => Promise.all(members.map(({ client }) => client.send('GET', 'b')));
    return (await until('a primary', read, (replies) => replies.some(answers), TIMEOUT_MS)).find(answers);
  }

  async function write({ client }: Member): Promise<void> {
    expect(
      await client.pipeline([
        ['SET', 'b', 'new'],
        ['WAIT', 1, 0],
      ]),
    ).toEqual(['OK', 1]);
  }

  /**
   * Saves a file of expired keys. Loading it deletes them, which advances the offset beyond the one that
   * write() reaches.
   */
  async function saveExpiredKeys({ client }: Member): Promise<void> {
    const sets = Array.from({ length: 100 }, (_, i) => ['SET', `{b}${i}`, 1, 'PX', 1]);
    await client.pipeline([['DEBUG', 'SET-ACTIVE-EXPIRE', 0], ...sets, ['SAVE']]);
  }

  test("is not handed to a restarted replica that has another shard's file", async () => {
    const [first, replica, second] = (await shard(SAVE_POINTS, 1)) as [Member, Member, Member];
    await first.client.pipeline([
      ['SET', 'a', 'x'.repeat(1000)],
      ['WAIT', 1, 0],
    ]);
    await replica.client.send('SAVE');
    await second.client.send('CLUSTER', 'SETSLOT', SLOT, 'IMPORTING', first.id);
    for (const { client } of [second, first])
      await client.send('CLUSTER', 'SETSLOT', SLOT, 'NODE', second.id);
    await up([second]);
    await second.client.pipeline([
      ['CONFIG', 'SET', 'repl-diskless-sync-delay', 1000],
      ['SET', 'b', 'new'],
      ['SAVE'],
    ]);
    await follow(replica, second);
    process.kill(replica.server.pid, 'SIGKILL');
    await restart(second, true);
    await restart(replica, true);
    expect(await served(second, replica)).toBe('new');
  });

  test('is not handed to a replica that was lost before the backlog was freed', async () => {
    const [primary, replica] = await shard(['--repl-backlog-ttl', '1', '--repl-ping-replica-period', '1000']);
    await primary.client.pipeline([
      ['SET', 'b', 'old'],
      ['WAIT', 1, 0],
      ['ACL', 'SETUSER', 'default', '-psync', '-sync'],
      ['CLIENT', 'KILL', 'TYPE', 'replica'],
    ]);
    await logged(primary, /backlog freed/);
    await primary.client.pipeline([['SET', 'b', 'new'], ['SAVE']]);
    // A manual failover starts when the two offsets are equal.
    const offset = async ({ client }: Member) => Number(await infoField(client, 'master_repl_offset'));
    expect(await offset(primary)).toBeGreaterThan(await offset(replica));
    await restart(primary, true);
    expect(await served(primary, replica)).toBe('new');
  });

  test('is handed over by a primary that saves and restarts again before its replica has answered', async () => {
    const [primary, replica] = await shard(SAVE_POINTS);
    await saveExpiredKeys(primary);
    await write(primary);
    process.kill(replica.server.pid, 'SIGSTOP');
    await restart(primary, true);
    await primary.client.send('SAVE');
    await restart(primary, true);
    process.kill(replica.server.pid, 'SIGCONT');
    expect(await served(primary, replica)).toBe('new');
  });

  test('is not handed back to a former primary that has only expired keys since its restart', async () => {
    const [primary, replica] = await shard([...SAVE_POINTS, '--journal', 'no']);
    await saveExpiredKeys(primary);
    await write(primary);
    await replica.client.pipeline([['SAVE'], ['CONFIG', 'SET', 'repl-diskless-sync-delay', 1000]]);
    await restart(primary, true);
    await knowsReplica(replica);
    await restart(replica, true);
    expect(await served(primary, replica)).toBe('new');
  });

  test('is handed over by a primary whose file has a higher offset from before a diskless sync', async () => {
    const [primary, replica] = await shard(['--repl-diskless-load', 'swapdb', ...SAVE_POINTS]);
    await primary.client.pipeline([
      ['ACL', 'SETUSER', 'default', '-psync', '-sync'],
      ['CLIENT', 'KILL', 'TYPE', 'replica'],
      ['SET', 'b', 'x'.repeat(10_000)],
      ['SAVE'],
    ]);
    await replica.client.send('CLUSTER', 'FAILOVER', 'TAKEOVER');
    await knowsReplica(replica);
    await linked(primary.client);
    await primary.client.pipeline([
      ['ACL', 'SETUSER', 'default', '+@all'],
      ['CLUSTER', 'FAILOVER', 'TAKEOVER'],
    ]);
    await knowsReplica(primary);
    await linked(replica.client);
    await write(primary);
    await restart(primary, true);
    expect(await served(primary, replica)).toBe('new');
  });

  test('is handed over by a primary whose file is gone after a clean shutdown', async () => {
    const [primary, replica] = await shard([]);
    await write(primary);
    await primary.client.send('SAVE');
    const [, dir] = (await primary.client.send('CONFIG', 'GET', 'dir')) as string[];
    rmSync(join(dir!, 'dump.rdb'));
    await restart(primary, false);
    expect(await served(primary, replica)).toBe('new');
  });

  test('is handed over by a primary that shut down with an AOF and restarts without it', async () => {
    const [primary, replica] = await shard([]);
    await primary.client.send('CONFIG', 'SET', 'appendonly', 'yes');
    await write(primary);
    await primary.client.send('WAITAOF', 1, 0, 0);
    await restart(primary, false);
    expect(await served(primary, replica)).toBe('new');
  });
});
