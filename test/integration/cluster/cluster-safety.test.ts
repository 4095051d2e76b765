/**
 * Cases that the simulator cannot cover: files at a restart, the core's time limit for accepting writes (the
 * write lease), and real name lookups.
 */

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, test } from 'vitest';
import { crash, type Member, nodesOf, startCluster, up } from '../../support/cluster.js';
import { CLOSED } from '../../support/errors.js';
import { infoField, linked, until } from '../../support/replication.js';

/** A key in the first shard. */
const KEY = 'b';
const SLOT = 3300;

describe('a cluster', { timeout: 120_000 }, () => {
  const members: Member[] = [];
  afterEach(async () => {
    for (const { server } of members.splice(0)) await server.kill();
  });

  async function start(shards: number, replicas: number, ...options: string[]): Promise<Member[]> {
    members.push(...(await startCluster(shards, replicas, ['--cluster-node-timeout', '3000', ...options])));
    for (const { client } of members.slice(shards)) await linked(client);
    const replicasOf = (nodes: string) => nodes.match(/slave/g)?.length ?? 0;
    for (const member of members)
      await expect.poll(() => nodesOf(member).then(replicasOf)).toBe(shards * replicas);
    return members;
  }

  const becomes = ({ client }: Member, role: string) =>
    until(
      role,
      () => infoField(client, 'role'),
      (now) => now === role,
    );

  test('promotes the replica when its primary crashes and restarts with an old snapshot', async () => {
    const [primary, replica] = await start(1, 1);
    await primary!.client.pipeline([['SET', KEY, 'old'], ['SAVE'], ['SET', KEY, 'new'], ['WAIT', 1, 0]]);
    await crash(primary!);
    await becomes(primary!, 'slave');
    await linked(primary!.client);
    await up(members);
    expect(await replica!.client.send('GET', KEY)).toBe('new');
  });

  test('keeps a crashed primary whose AOF has writes that the replica lacks', async () => {
    const [primary, replica] = await start(1, 1, '--appendonly', 'yes');
    await primary!.client.pipeline([
      ['SET', KEY, 'old'],
      ['WAIT', 1, 0],
    ]);
    process.kill(replica!.server.pid, 'SIGSTOP');
    await primary!.client.send('CLIENT', 'KILL', 'TYPE', 'replica');
    // With everysec, a write can wait in memory for a running fsync.
    await primary!.client.pipeline([
      ['SET', KEY, 'new'],
      ['WAITAOF', 1, 0, 0],
    ]);
    await crash(primary!);
    process.kill(replica!.server.pid, 'SIGCONT');
    await up(members);
    expect(await primary!.client.send('GET', KEY)).toBe('new');
  });

  test('promotes a crashed replica that has a journal when its primary has lost its data files', async () => {
    const [primary, replica] = await start(1, 1, '--save', '3600 1000000');
    await primary!.client.pipeline([
      ['SET', KEY, 'kept'],
      ['WAITAOF', 1, 1, 0],
    ]);
    process.kill(primary!.server.pid, 'SIGSTOP');
    await crash(replica!);
    rmSync(join(primary!.server.directory, 'dump.rdb'));
    await crash(primary!);
    await becomes(replica!, 'master');
    await up(members);
    expect(await replica!.client.send('GET', KEY)).toBe('kept');
  });

  test('prefers a crashed replica with a journal to one that stopped cleanly before', async () => {
    const [primary, stale, newest] = await start(1, 2, '--save', '3600 1000000');
    await primary!.client.pipeline([
      ['SET', KEY, 'old'],
      ['WAIT', 2, 0],
    ]);
    process.kill(stale!.server.pid, 'SIGTERM');
    await stale!.server.exit();
    await primary!.client.pipeline([
      ['SET', KEY, 'new'],
      ['WAITAOF', 1, 1, 0],
    ]);
    process.kill(primary!.server.pid, 'SIGSTOP');
    await crash(newest!);
    await crash(stale!);
    rmSync(join(primary!.server.directory, 'dump.rdb'));
    await crash(primary!);
    await becomes(newest!, 'master');
    await up(members);
    expect(await newest!.client.send('GET', KEY)).toBe('new');
  });

  test.each(['yes', 'no'])('stores imported keys before the handover (journal %s)', async (journal) => {
    const [source, target] = await start(2, 0, '--save', '3600 1000000', '--journal', journal);
    await source!.client.send('SET', KEY, 'moved');
    await source!.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', SLOT, SLOT, 'NODE', target!.id);
    await expect.poll(() => target!.client.send('GET', KEY)).toBe('moved');
    await crash(target!);
    await up(members);
    expect(await target!.client.send('GET', KEY)).toBe('moved');
  });

  test('acknowledges no write on a primary that was frozen and replaced', async () => {
    const [primary, , , replica] = await start(3, 1);
    const writer = await primary!.server.connect();
    expect(await writer.send('INCR', KEY)).toBe(1);
    process.kill(primary!.server.pid, 'SIGSTOP');
    await becomes(replica!, 'master');
    const reply = writer.send('INCR', KEY);
    process.kill(primary!.server.pid, 'SIGCONT');
    expect(await reply).toMatchObject({ message: expect.stringMatching(/^(MOVED|CLUSTERDOWN) /) });
  });

  test('does not acknowledge a write that was executed before a freeze', async () => {
    const [primary] = await start(2, 1);
    const writer = await primary!.server.connect();
    await expect(
      writer.pipeline([['MULTI'], ['INCR', KEY], ['DEBUG', 'SLEEP', 3.2], ['EXEC']]),
    ).rejects.toThrow(CLOSED);
    // With two shards, no election succeeds without this primary's vote. So it stays the primary, and accepts
    // the write after a wait.
    await expect.poll(() => primary!.client.send('SET', KEY, 'later')).toBe('OK');
  });

  test('replicates a write that precedes a busy script, and does not acknowledge it late', async () => {
    const [primary, , ...replicas] = await start(2, 1, '--busy-reply-threshold', '50');
    const writer = await primary!.server.connect();
    await writer.pipeline([
      ['SET', KEY, 'old'],
      ['WAIT', 1, 0],
    ]);
    const outcome = writer
      .pipeline([
        ['SET', KEY, 'new'],
        ['EVAL', 'while true do end', 0],
      ])
      .catch(() => 'closed');
    const copies = () =>
      Promise.all(replicas.map(({ client }) => client.pipeline([['READONLY'], ['GET', KEY]])));
    await expect.poll(async () => (await copies()).flat()).toContain('new');
    await sleep(3200);
    await primary!.client.send('SCRIPT', 'KILL');
    expect(await outcome).toBe('closed');
  });

  test('finds its nodes by hostname when all saved addresses are wrong', async () => {
    await start(2, 0, '--cluster-announce-hostname', 'localhost', '--bind', '127.0.0.1');
    for (const member of members) {
      await expect.poll(() => nodesOf(member).then((nodes) => nodes.split(',localhost ').length)).toBe(3);
    }
    for (const { server } of members) process.kill(server.pid, 'SIGKILL');
    for (const { server } of members) {
      await server.exit();
      const path = join(server.directory, 'nodes.conf');
      writeFileSync(path, readFileSync(path, 'latin1').replaceAll('127.0.0.1:', '127.0.0.2:'), 'latin1');
    }
    for (const member of members) await crash(member);
    for (const member of members) await expect.poll(() => nodesOf(member)).not.toContain('127.0.0.2');
    await expect.poll(() => members[0]!.client.send('SET', KEY, 1)).toBe('OK');
  });
});
