/**
 * Atomic slot migrations that the target refuses, or that are interrupted after the source has allowed the
 * target to take the slots (the grant).
 */
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, test } from 'vitest';
import { type Member, nodesOf, startCluster } from '../../support/cluster.js';
import { infoField, linked, until } from '../../support/replication.js';
import { RespError } from '../../support/resp-client.js';
import { jobReaches, SLOT, startMigration } from '../../support/slot-migration.js';

let members: Member[] = [];
afterEach(async () => {
  for (const { server } of members.splice(0)) await server.kill();
});

async function start(primaries: number, replicas = 0): Promise<[Member, Member]> {
  members = await startCluster(primaries, replicas);
  // A grant expires after the node timeout at the latest.
  for (const { client } of members) await client.send('CONFIG', 'SET', 'cluster-node-timeout', 15_000);
  expect(await members[0]!.client.send('SET', 'b', 'old')).toBe('OK');
  return [members[0]!, members[1]!];
}

const holdTakeover = ({ client }: Member, on: number) =>
  client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-FAILOVER', on);

async function grant(source: Member, target: Member): Promise<void> {
  await holdTakeover(target, 1);
  await startMigration(source, target);
  await jobReaches(target, /^failover-granted/);
}

const blocked = ({ client }: Member, count: number) =>
  until(
    'blocked clients',
    () => infoField(client, 'blocked_clients'),
    (now) => now === `${count}`,
  );

test("the target's replica has the imported keys before the source gives them up", async () => {
  const [source, target] = await start(2, 1);
  const replica = members[3]!;
  await linked(replica.client);
  await target.client.send('SET', 'a', 1);
  expect(await target.client.send('WAIT', 1, 0)).toBe(1);
  await source.client.send('SETRANGE', 'b', 40_000_000, 'x');
  const sleep = replica.client.send('DEBUG', 'SLEEP', 0.7);
  await startMigration(source, target);
  await jobReaches(source, /^success/);
  const acknowledged = /offset=(\d+)/.exec(`${await infoField(target.client, 'slave0')}`)![1];
  expect(Number(acknowledged)).toBeGreaterThan(40_000_000);
  await sleep;
});

describe('after the grant', () => {
  test.each(['FORCE', 'TAKEOVER'])(
    'a replica promoted by %s serves the slot only once that is safe',
    async (how) => {
      const [source, target] = await start(2, 1);
      const replica = members[2]!;
      await linked(replica.client);
      for (const member of [source, target]) {
        await until(
          'the replica',
          () => nodesOf(member),
          (nodes) => nodes.includes(`slave ${source.id}`),
        );
      }
      expect(await source.client.send('WAIT', 1, 0)).toBe(1);
      await replica.client.send('CONFIG', 'SET', 'cluster-manual-failover-timeout', 2000);
      await grant(source, target);
      await replica.client.send('CLUSTER', 'FAILOVER', how);
      await until(
        'promotion',
        () => infoField(replica.client, 'role'),
        (role) => role === 'master',
      );
      expect(await replica.client.send('SET', 'b', 'new')).toEqual(
        new RespError('CLUSTERDOWN Hash slot not served'),
      );
      await jobReaches(target, /^failed/);
      await until(
        'the slot',
        () => replica.client.send('GET', 'b'),
        (value) => value === 'old',
      );
    },
  );

  test('the source deletes no key before nodes.conf has the new owner', async () => {
    const [source, target] = await start(2);
    const { client, server } = source;
    await client.send('CONFIG', 'SET', 'appendonly', 'yes', 'appendfsync', 'always');
    await server.logged(/Background AOF rewrite finished successfully/);
    await client.send('SET', 'b', 'logged');
    await grant(source, target);
    const [, dir] = (await client.send('CONFIG', 'GET', 'dir')) as [string, string];
    rmSync(join(dir, 'nodes.conf'));
    mkdirSync(join(dir, 'nodes.conf'));
    await holdTakeover(target, 0);
    await server.logged(/can't update cluster config file/);
    const folder = join(dir, 'appendonlydir');
    const increments = readdirSync(folder).filter((name) => name.endsWith('.incr.aof'));
    const aof = increments.map((name) => readFileSync(join(folder, name), 'latin1')).join('');
    expect(aof).toContain('logged');
    expect(aof).not.toMatch(/DEL|UNLINK/);
  });

  test('a redirected writer finds the migration finished', async () => {
    const [source, target] = await start(2);
    await grant(source, target);
    const replies = (await source.server.connect()).pipeline([
      ['SET', 'b', 'new'],
      ['CLUSTER', 'SETSLOT', SLOT, 'IMPORTING', target.id],
    ]);
    await blocked(source, 1);
    await holdTakeover(target, 0);
    expect(await replies).toMatchObject([{ message: expect.stringMatching(/^MOVED/) }, 'OK']);
  });

  test('a cancellation keeps writers waiting until the target has answered', async () => {
    const [source, target] = await start(2);
    await grant(source, target);
    process.kill(target.server.pid, 'SIGSTOP');
    expect(await source.client.send('CLUSTER', 'CANCELSLOTMIGRATIONS')).toBe('OK');
    await source.client.send('CLIENT', 'KILL', 'FLAGS', 'E');
    await source.client.send('CLIENT', 'UNPAUSE');
    const write = (await source.server.connect()).send('SET', 'b', 'new');
    await blocked(source, 1);
    process.kill(target.server.pid, 'SIGCONT');
    expect(await write).toBe('OK');
    await jobReaches(source, /^cancelled/);
    await jobReaches(target, /^failed .*cancelled/);
    expect(await source.client.send('GET', 'b')).toBe('new');
  });

  test('writes that do not name the slot wait as well', async () => {
    const [source, target] = await start(2);
    await grant(source, target);
    const script = "return redis.call('SET', 'b', 'new')";
    const writes = [];
    // The key f is in another slot of the source.
    for (const command of [['EVAL', script, 0], ['EVAL', script, 1, 'f'], ['FLUSHALL']]) {
      writes.push((await source.server.connect()).send(...command));
    }
    await blocked(source, 3);
    await holdTakeover(target, 0);
    expect(await Promise.all(writes)).toEqual([expect.any(RespError), expect.any(RespError), 'OK']);
    expect(await target.client.send('GET', 'b')).toBe('old');
  });
});

test('an import that the target refuses fails on both sides with the cause', async () => {
  const [source, target] = await start(2);
  await source.client.send('SET', '{b}large', 'x'.repeat(2 << 20));
  await source.client.send('CONFIG', 'SET', 'primaryuser', 'mover', 'primaryauth', 'secret');
  const allow = (...rules: string[]) =>
    target.client.send(
      'ACL',
      'SETUSER',
      'mover',
      'reset',
      'on',
      '>secret',
      '+cluster|syncslots',
      '+select',
      ...rules,
    );
  const fails = async (cause: RegExp) => {
    await startMigration(source, target);
    for (const node of [source, target]) await jobReaches(node, new RegExp(`^failed .*${cause.source}`));
    expect(await source.client.send('GET', 'b')).toBe('old');
    expect(await target.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBe(0);
  };
  await allow('~*');
  await fails(/'set' failed with: NOPERM .* to run/);
  await allow('+@write', '~b');
  await fails(/NOPERM .* key/);
  await allow('+@write', '~*');
  await target.client.send('CONFIG', 'SET', 'maxmemory', 1);
  await fails(/OOM/);
  await target.client.send('CONFIG', 'SET', 'maxmemory', 0, 'min-replicas-to-write', 1);
  await fails(/NOREPLICAS/);

  await target.client.send('CONFIG', 'SET', 'min-replicas-to-write', 0);
  await target.client.send('CONFIG', 'SET', 'proto-max-bulk-len', '1mb', 'client-query-buffer-limit', '1mb');
  await startMigration(source, target);
  await jobReaches(source, /^success/);
  expect(await target.client.send('STRLEN', '{b}large')).toBe(2 << 20);
});

test('CLUSTER FLUSHSLOT on either side fails the migration of that slot', async () => {
  const [source, target] = await start(2);
  await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
  for (const [flushed, value] of [
    [target, 'old'],
    [source, null],
  ] as const) {
    await startMigration(source, target);
    await flushed.client.send('CLUSTER', 'FLUSHSLOT', SLOT + 1);
    await jobReaches(source, /^waiting-to-pause/);
    await flushed.client.send('CLUSTER', 'FLUSHSLOT', SLOT);
    for (const node of [source, target]) await jobReaches(node, /^failed .*Data was flushed/);
    expect(await source.client.send('GET', 'b')).toBe(value);
  }
});
